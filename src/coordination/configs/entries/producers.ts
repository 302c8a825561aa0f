/** The broker configs of producers and transactions. */
import { key } from './entry.ts'

export const producerEntries = {
  'producer.id.expiration.check.interval.ms': key.int({
    doc: 'Time between checks for expired producer ids.',
    default: 600_000,
    min: 1,
    internal: true,
  }),
  'producer.id.expiration.ms': key.int({
    doc: 'Time a partition remembers an inactive idempotent producer.',
    default: 86_400_000,
    min: 1,
    update: 'cluster-wide',
  }),
  'producer.retry.window.ms': key.int({
    doc: 'Time for which a partition remembers an inactive producer even if the node [has too many](resource-limits.md#producer-state).',
    default: 300_000,
    min: 1,
  }),
  'producer.state.entries.max': key.int({
    doc: 'Producers that a node remembers, counted once per partition. With `0`, it [follows the heap](resource-limits.md#producer-state).',
    default: 0,
    min: 0,
  }),
  'schema.registry.topic': key.string({
    doc: "The registry's topic, from which schema validation reads the ids.",
    default: '_schemas',
    valid: 'non-empty string',
    update: 'cluster-wide',
    internal: true,
  }),
  'transaction.max.timeout.ms': key.int({
    doc: 'Longest transaction timeout that a producer may request.',
    default: 900_000,
    min: 1,
  }),
  'transaction.partition.verification.enable': key.boolean({
    doc: 'Rejects transactional batches outside an open transaction.',
    default: true,
    update: 'cluster-wide',
  }),
  'transaction.remove.expired.transaction.cleanup.interval.ms': key.int({
    doc: 'Time between checks for expired transactional ids.',
    default: 3_600_000,
    min: 1,
  }),
  'transaction.state.log.min.isr': key.int({
    doc: '`min.insync.replicas` with which `__transaction_state` is created. The default applies from three replicas.',
    default: 2,
    min: 1,
  }),
  'transaction.state.log.num.partitions': key.int({
    doc: 'Partition count with which `__transaction_state` is created.',
    default: 50,
    min: 1,
  }),
  'transaction.state.log.replication.factor': key.int({
    doc: 'Replica count with which `__transaction_state` is created.',
    default: 3,
    min: 1,
    kafkaType: 'SHORT',
  }),
  'transaction.state.log.segment.bytes': key.int({
    doc: 'Segment size of `__transaction_state`.',
    default: 104_857_600,
    min: 1,
  }),
  'transactional.id.expiration.ms': key.int({
    doc: 'Time the coordinator remembers an idle transactional id.',
    default: 604_800_000,
    min: 1,
  }),
}
