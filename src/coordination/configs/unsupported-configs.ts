/**
 * What happens to a config that Sluice does not apply. One that locates data, defines the cluster or protects it is
 * refused. Any other is accepted and logged, so that files and tools written for Kafka keep working.
 */
import { errorCode } from '../../protocol/errors.ts'
import { isKnownAssignor } from '../groups/consumer/assignors/index.ts'
import type { Problem } from '../problem.ts'
import {
  brokerDefinition,
  type ConfigDefinition,
  topicDefinitions,
  withoutListenerPrefix,
} from './definition.ts'
import {
  isReconfigurableTlsConfig,
  isSupportedBrokerConfig,
  supportedTopicConfigs,
} from './supported-configs.ts'

/** Configs that are refused unless they are empty or at their default, with the consequence of ignoring them. */
export const refusedConfigs: ReadonlyMap<string, string> = new Map([
  ['alter.config.policy.class.name', 'config changes would not be checked'],
  ['client.quota.callback.class', 'clients would not be throttled'],
  ['create.topic.policy.class.name', 'new topics would not be checked'],
  ['max.connections.per.ip.overrides', 'the limits for these addresses would not be enforced'],
  ['remote.log.storage.manager.class.name', "the records that Kafka's plugin has tiered would be unreadable"],
])

/** Tuning for thread pools, buffers, polling and coordinators that Sluice does not have. Most sample files contain some. */
const IRRELEVANT =
  /\.threads(\.|$)|\.buffer\.|\.purgatory\.|^(transaction\.abort\.timed\.out|add\.partitions\.to\.txn|share\.coordinator\.append|confluent\.support)\./

/** Kafka reconfigures these at run time (KIP-226). Sluice reads them from the static configuration or not at all. */
const NOT_RECONFIGURABLE =
  /(^|\.)(ssl|sasl)\.|^(listeners$|listener\.security\.|principal\.builder\.|config\.providers|java\.security\.)/

/** Ignoring these cannot weaken a broker that has no Kerberos. */
const KERBEROS = /(^|\.)sasl\.kerberos\./

const BUILT_IN_SELECTOR = /^$|(^|\.)RackAwareReplicaSelector$/

/** Configs whose misspelling would start a node on other data, in another cluster, or unprotected. */
const CRITICAL: readonly string[] = [
  'authorizer.class.name',
  'backup.enable',
  'backup.key.file',
  'cluster.id',
  'controller.quorum.bootstrap.servers',
  'controller.quorum.voters',
  'listener.security.protocol.map',
  'listeners',
  'log.dir',
  'log.dirs',
  'metadata.log.dir',
  'node.id',
  'process.roles',
]

function isDefault(definition: ConfigDefinition | undefined, value: string): boolean {
  return value.trim() === '' || value.trim().toLowerCase() === definition?.default
}

function rejectionReason(name: string, value: string): string | null {
  const base = withoutListenerPrefix(name)
  const consequence =
    base === 'max.connections'
      ? 'the limit for this listener would not be enforced'
      : refusedConfigs.get(base ?? name)
  if (consequence === undefined || isDefault(brokerDefinition(name), value)) return null
  return `${name} is not supported: ${consequence}`
}

/** Recognizes other letter cases, separators and quotes, and an environment variable pasted into a file. */
function intendedCriticalConfig(name: string): string | undefined {
  const letters = (text: string): string => text.toLowerCase().replace(/^kafka_(cfg_)?|[-_."'“”]/g, '')
  return CRITICAL.find((critical) => letters(critical) === letters(name))
}

export function unsupportedStaticProblems(statics: ReadonlyMap<string, string>): string[] {
  const problems: string[] = []
  for (const [name, value] of statics) {
    const reason = rejectionReason(name, value)
    if (reason !== null) problems.push(`${reason}; remove it to start anyway`)
    const intended = intendedCriticalConfig(name)
    if (intended !== undefined && !statics.has(intended))
      problems.push(`${name} is unknown; write ${intended}`)
  }
  const hasQuorum =
    statics.get('controller.quorum.voters') || statics.get('controller.quorum.bootstrap.servers')
  if (statics.get('zookeeper.connect') && !hasQuorum)
    problems.push(
      'zookeeper.connect is not supported: this node would form its own cluster; set controller.quorum.voters, or remove it to run a single node',
    )
  return problems
}

function dynamicRejectionReason(name: string, value: string): string | null {
  if (isReconfigurableTlsConfig(name) || KERBEROS.test(name)) return null
  if (!NOT_RECONFIGURABLE.test(name)) return rejectionReason(name, value)
  return isSupportedBrokerConfig(name)
    ? `${name} is not applied dynamically: set it in the static configuration and restart the node`
    : `${name} is not supported`
}

/** Deleting a config (a null value) is always allowed, so that stored ones can be cleaned up. */
export function unsupportedDynamicProblem(
  changes: Iterable<readonly [string, string | null]>,
): Problem | undefined {
  for (const [name, value] of changes) {
    const errorMessage = value === null ? null : dynamicRejectionReason(name, value)
    if (errorMessage !== null) return { errorCode: errorCode.INVALID_CONFIG, errorMessage }
  }
  return undefined
}

export function isIrrelevantConfig(name: string): boolean {
  return IRRELEVANT.test(name)
}

/** Null if the config is applied. */
export function brokerConfigWarning(name: string, value: string): string | null {
  if (name === 'replica.selector.class' && !BUILT_IN_SELECTOR.test(value.trim()))
    return `${name} supports only RackAwareReplicaSelector; consumers fetch from leaders`
  if (name === 'group.consumer.assignors' && !value.split(',').every(isKnownAssignor))
    return `${name} supports only uniform and range; other assignors are skipped`
  if (isSupportedBrokerConfig(name)) return null
  return `${name} is ${brokerDefinition(name) === undefined ? 'unknown' : 'not supported'} and has no effect`
}

/** Includes configs that are refused today, because Kafka or an earlier version may have stored them. */
export function dynamicBrokerConfigWarning(name: string, value: string): string | null {
  return dynamicRejectionReason(name, value) ?? brokerConfigWarning(name, value)
}

export function topicConfigWarning(name: string, value: string): string | null {
  if (supportedTopicConfigs.has(name) || isDefault(topicDefinitions.get(name), value)) return null
  return `${name} is not supported and has no effect`
}
