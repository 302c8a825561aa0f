/** The checks of the production checklist that read the metadata: topics, hosts and backups. */
import { isLoopback } from '../../common/address.ts'
import { sharesHost } from '../../common/hosts.ts'
import { listTopics, MIN_ISR_CONFIG, type TopicReplication } from '../../common/reports/restart-impact.ts'
import { backupStatus, backupWarnings } from '../../coordination/backup/backup-status.ts'
import { configResourceType } from '../../coordination/configs/definition.ts'
import { relaxesFlushing } from '../../coordination/configs/flush-policy.ts'
import { DEFAULT_REPLICAS } from '../../coordination/metadata/config-layers.ts'
import { hostWarnings } from '../../coordination/metadata/describe/host-warnings.ts'
import { hostCount, hostsOf } from '../../coordination/metadata/hosts.ts'
import { configsOf, type MetadataImage } from '../../coordination/metadata/image/image.ts'
import { targetReplicas } from '../../coordination/metadata/partitions/reassignment.ts'
import { bucketWarnings } from '../../coordination/object-store/bucket-status.ts'
import { tierWarnings } from '../../coordination/tiering/tier-state.ts'
import type { Findings } from '../../protocol/extensions/check-node.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Settings } from '../config/settings.ts'

interface TopicFacts extends TopicReplication {
  /** These two count only a topic's own configs. The broker's defaults have their own findings. */
  readonly allowsUnclean: boolean
  readonly skipsSyncs: boolean
}

function listTopicFacts(image: MetadataImage, settings: Settings): TopicFacts[] {
  const defaults = settings.leaderSettings('')
  return [...image.topics.values()].map(({ name, partitions }) => {
    const own = configsOf(image, { type: configResourceType.topic, name })
    const { insyncReplicasMin, allowsUnclean } = own.size === 0 ? defaults : settings.leaderSettings(name)
    let replicationFactor = Number.POSITIVE_INFINITY
    for (const partition of partitions.values())
      replicationFactor = Math.min(replicationFactor, targetReplicas(partition).length)
    return {
      name,
      replicationFactor,
      minIsr: insyncReplicasMin,
      allowsUnclean: own.has('unclean.leader.election.enable') && allowsUnclean === true,
      skipsSyncs: (own.has('flush.messages') || own.has('flush.ms')) && relaxesFlushing(own, settings.layers),
    }
  })
}

/** A topic that the caller may not see is counted, but not named. */
export function checkTopics(
  findings: Findings,
  image: MetadataImage,
  settings: Settings,
  isVisible: (topic: string) => boolean,
): void {
  const topics = listTopicFacts(image, settings)
  const report = (isAffected: (topic: TopicFacts) => boolean, add: (names: string) => void): void => {
    const names = topics.filter(isAffected).map(({ name }) => name)
    if (names.length > 0) add(listTopics(names.filter(isVisible), names.length))
  }
  const alter = (flags: string): string => `For each: sluice topic alter TOPIC ${flags}`
  const requireTwo = `--set ${MIN_ISR_CONFIG}=2`
  const hasHosts = hostCount(image) >= DEFAULT_REPLICAS
  const replicate = hasHosts
    ? alter(`--replication-factor ${DEFAULT_REPLICAS} --execute`)
    : `Run brokers on ${DEFAULT_REPLICAS} hosts. Topics with the default factor then get their replicas.`
  // With two replicas, a min ISR of 2 would stop writes at every restart. More than three replicas must stay.
  const minIsrRemedies = [
    {
      applies: (factor: number) => factor === 2,
      remedy: hasHosts ? `${replicate} && sluice topic alter TOPIC ${requireTwo}` : replicate,
    },
    { applies: (factor: number) => factor > 2, remedy: alter(requireTwo) },
  ]

  report(
    ({ replicationFactor }) => replicationFactor === 1,
    (names) => findings.error('replication', `A lost disk loses the only replica of ${names}.`, replicate),
  )
  report(
    ({ replicationFactor }) => replicationFactor === 2,
    (names) => findings.warning('replication', `There are only two replicas of ${names}.`, replicate),
  )
  for (const { applies, remedy } of minIsrRemedies) {
    report(
      ({ replicationFactor, minIsr }) => applies(replicationFactor) && minIsr === 1,
      (names) =>
        findings.warning('min-isr', `One replica alone can acknowledge a write to ${names}.`, remedy),
    )
    report(
      ({ replicationFactor, minIsr }) => applies(replicationFactor) && minIsr >= replicationFactor,
      (names) =>
        findings.error(
          'min-isr',
          `Writes with acks=all to ${names} stop whenever a replica restarts.`,
          remedy,
        ),
    )
  }
  report(
    ({ allowsUnclean }) => allowsUnclean,
    (names) =>
      findings.error(
        'durability',
        `An unclean election can discard acknowledged records of ${names}.`,
        alter('--unset unclean.leader.election.enable'),
      ),
  )
  report(
    ({ skipsSyncs }) => skipsSyncs,
    (names) =>
      findings.warning(
        'durability',
        `Records of ${names} are acknowledged before they are synced.`,
        alter('--unset flush.messages --unset flush.ms'),
      ),
  )
}

/**
 * Brokers run on one machine if they replicate at one address, or if they advertise loopback with different ports, as containers do.
 * An equal address of another listener proves nothing: it may be a load balancer's.
 */
function findUndeclaredNeighbours(image: MetadataImage, { interBrokerListener }: BrokerConfig): number[][] {
  const endpoints = [...image.brokers.values()].flatMap(({ id, endPoints }) =>
    endPoints
      .filter(({ name, host }) => name === interBrokerListener || isLoopback(host))
      .map((endpoint) => ({ ...endpoint, id })),
  )
  return [...Map.groupBy(endpoints, ({ name, host }) => `${name} ${host}`).values()].map((group) =>
    group
      .filter((one) =>
        group.some((other) => other.port !== one.port && !sharesHost(hostsOf(image), one.id, [other.id])),
      )
      .map(({ id }) => id),
  )
}

/** The number of hosts that the cluster would have if the neighbours declared theirs. */
function countMachines(image: MetadataImage, neighbours: readonly (readonly number[])[]): number {
  const machines = new Map([...image.brokers.keys()].map((id) => [id, hostsOf(image).get(id) ?? id]))
  for (const group of neighbours) {
    const merged = group.map((id) => machines.get(id))
    for (const [id, machine] of machines) if (merged.includes(machine)) machines.set(id, merged[0] ?? id)
  }
  return new Set(machines.values()).size
}

export function checkHosts(
  findings: Findings,
  image: MetadataImage,
  config: BrokerConfig,
  voters: readonly number[],
): void {
  const remedy = `Spread the voters and each partition's replicas over ${DEFAULT_REPLICAS} machines. See docs/operate/hosts.md.`
  const undeclare =
    image.brokers.size < DEFAULT_REPLICAS
      ? ''
      : ' Separate nodes that must share a machine, as in Compose, replicate only if you remove their broker.host.id.'
  if (hostCount(image) < DEFAULT_REPLICAS)
    findings.error('hosts', `The brokers run on fewer than ${DEFAULT_REPLICAS} hosts.`, remedy + undeclare)
  for (const warning of hostWarnings(image, voters)) findings.error('hosts', warning, remedy)

  const neighbours = findUndeclaredNeighbours(image, config)
  const ids = [...new Set(neighbours.flat())].sort((a, b) => a - b)
  if (ids.length === 0) return
  // A host holds one replica of a partition, so declaring too few hosts would turn replication off.
  findings.error(
    'hosts',
    `Brokers ${ids.join(', ')} share a machine, but hold replicas as if each had its own.`,
    countMachines(image, neighbours) >= DEFAULT_REPLICAS
      ? 'Move them apart, or give the brokers of a machine the same broker.host.id.'
      : `Only ${DEFAULT_REPLICAS} machines protect against the loss of one. With fewer, keep the replicas, which protect against crashes and restarts, and run: sluice doctor --skip hosts`,
  )
}

export function checkBucket(
  findings: Findings,
  image: MetadataImage,
  config: BrokerConfig,
  nowMs: number,
): void {
  for (const warning of backupWarnings(image, backupStatus(image, config, nowMs)))
    findings.error(
      'backups',
      warning,
      'Remove the cause, and run sluice backup create. For damaged points, follow sluice bucket status.',
    )
  for (const warning of [...tierWarnings(image), ...bucketWarnings(image)])
    findings.error('backups', warning, 'See sluice bucket status, and docs/operate/bucket.md.')
}
