/** The registry's configs, under Confluent's names. */
import { defineConfig, key } from '../../common/config/keys.ts'
import type { ServiceConfig } from '../common/config.ts'
import { COMPATIBILITY_LEVELS } from './settings.ts'

export const REGISTRY_CONFIG = defineConfig(
  {
    'kafkastore.topic': key.string({
      doc: 'Stores the schemas. It must have one partition and `cleanup.policy=compact`. It is created if it is missing.',
      default: '_schemas',
    }),
    'kafkastore.topic.replication.factor': key.long({
      doc: 'For creating that topic. It is lowered to the number of brokers.',
      default: 3,
      min: 1,
    }),
    'kafkastore.init.timeout.ms': key.long({
      doc: 'The time limit for reaching the cluster, and again for loading the topic.',
      default: 60_000,
      min: 1,
    }),
    // Longer than a failover, so that a write survives one.
    'kafkastore.timeout.ms': key.long({
      doc: 'The time limit of a write, including the wait for a leader.',
      default: 15_000,
      min: 1,
    }),
    'schema.registry.group.id': key.string({
      doc: 'The instances with the same id elect one leader.',
      default: 'schema-registry',
    }),
    'kafkagroup.session.timeout.ms': key.long({
      doc: 'How long a dead leader blocks writes.',
      default: 6_000,
      min: 1,
    }),
    'leader.eligibility': key.boolean({
      doc: 'Whether this instance may become the leader.',
      default: true,
      aliases: ['master.eligibility'],
    }),
    'schema.compatibility.level': key.choice(COMPATIBILITY_LEVELS, {
      doc: 'Applies until `PUT /config` sets a level.',
      default: 'BACKWARD',
      aliases: ['avro.compatibility.level'],
    }),
    'schema.validate.new.schemas': key.boolean({
      doc: 'Applies until `PUT /config` sets `validateNewSchemas`.',
      default: true,
    }),
    'mode.mutability': key.boolean({ doc: 'Whether `/mode` accepts changes.', default: true }),
  },
  {
    families: {
      'kafkastore.security.protocol, kafkastore.ssl.*, kafkastore.sasl.*':
        "Kafka's client configs, for the cluster.",
    },
  },
)

export function registryOptionsOf(config: ServiceConfig) {
  const own = config.getAll(REGISTRY_CONFIG)
  return {
    topic: own['kafkastore.topic'],
    replicationFactor: own['kafkastore.topic.replication.factor'],
    startTimeoutMs: own['kafkastore.init.timeout.ms'],
    writeTimeoutMs: own['kafkastore.timeout.ms'],
    groupId: own['schema.registry.group.id'],
    sessionTimeoutMs: own['kafkagroup.session.timeout.ms'],
    isEligible: own['leader.eligibility'],
    defaultLevel: own['schema.compatibility.level'],
    validatesNewSchemas: own['schema.validate.new.schemas'],
    isModeMutable: own['mode.mutability'],
  }
}
