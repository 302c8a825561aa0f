/**
 * Logs the committed changes of brokers, topics, configs and leaders. Only the active controller calls it, so each
 * change appears once in a cluster's logs. Partition leaders log ISR changes, and the audit log names the client.
 */

import { escapeControls } from '../../common/escape-controls.ts'
import { partitionName } from '../../common/partitions.ts'
import { listTopics } from '../../common/reports/restart-impact.ts'
import { brokerDefinition, configResourceType } from '../../coordination/configs/definition.ts'
import { impairmentsOf, replicaImpairment } from '../../coordination/health/impairments.ts'
import type { BrokerChange, MetadataDelta, PartitionChange } from '../../coordination/metadata/image/delta.ts'
import {
  type ConfigResource,
  configsOf,
  type MetadataImage,
  type PartitionImage,
} from '../../coordination/metadata/image/image.ts'
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { Log } from '../../runtime/log.ts'
import { electionOutcome } from '../controller/controller-metrics.ts'
import { burstLimitedLog } from './burst-limited-log.ts'

/** Other types are not configs that a user sets, such as the balancer's marks. */
const RESOURCE_TYPES: ReadonlyMap<number, string> = new Map([
  [configResourceType.topic, 'topic'],
  [configResourceType.broker, 'broker'],
  [configResourceType.group, 'group'],
  [configResourceType.clientMetrics, 'client metrics subscription'],
])

/** Clients choose these texts, so they must not break the line or reach a terminal as commands. */
function quote(text: string): string {
  const { auditFieldCharactersMax: lengthMax } = limits
  return escapeControls(JSON.stringify(text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text))
}

/** As in DescribeConfigs, a broker config without a definition counts as a secret. */
function shownValue({ type }: ConfigResource, name: string, value: string | undefined): string {
  if (value === undefined) return 'the default'
  const isSecret = type === configResourceType.broker && brokerDefinition(name)?.sensitive !== false
  return isSecret ? 'a hidden value' : quote(value)
}

function brokerEvent({ before, after }: BrokerChange): string | null {
  if (after === undefined) return 'was unregistered'
  if (before?.epoch !== after.epoch) return `registered with epoch ${after.epoch}`
  if (before.fenced && !after.fenced) return 'is unfenced: it has caught up with the metadata log'
  // The controller logs the reason when it fences a broker that has failed.
  if (!before.fenced && after.fenced) return before.inControlledShutdown ? 'has shut down' : null
  return !before.inControlledShutdown && after.inControlledShutdown ? 'began a controlled shutdown' : null
}

function leaderChangeReason(image: MetadataImage, before: PartitionImage, after: PartitionImage): string {
  const previous = before.leader
  if (previous < 0) return 'a replica became available'
  if (!after.replicas.includes(previous)) return `replica ${previous} was reassigned`
  const broker = image.brokers.get(previous)
  if (broker === undefined) return `broker ${previous} was unregistered`
  const impairment = replicaImpairment(impairmentsOf(image), after, previous)
  if (impairment !== undefined) return `broker ${previous} is impaired: ${impairment.message}`
  if (broker.inControlledShutdown) return `broker ${previous} is shutting down`
  if (broker.fenced) return `broker ${previous} is fenced`
  if (!after.isr.includes(previous)) return `broker ${previous} resigned or restarted`
  return after.leader === after.replicas[0] ? 'preferred leader election' : 'the leadership was transferred'
}

export class MetadataChangeLog {
  readonly #brokers: Log
  readonly #topics: Log
  readonly #configs: Log
  readonly #leaders: Log
  /** Has its own limit, so that ordinary elections cannot crowd these out. */
  readonly #outages: Log

  constructor(clock: Clock, log: Log) {
    this.#brokers = burstLimitedLog(clock, log, 'broker changes')
    this.#topics = burstLimitedLog(clock, log, 'topic changes')
    this.#configs = burstLimitedLog(clock, log, 'config changes')
    this.#leaders = burstLimitedLog(clock, log, 'leader changes')
    this.#outages = burstLimitedLog(clock, log, 'offline partitions and unclean elections')
  }

  onCommitted(before: MetadataImage, after: MetadataImage, delta: MetadataDelta): void {
    for (const change of delta.brokersChanged) {
      const event = brokerEvent(change)
      if (event !== null) this.#brokers.info(`Broker ${change.id} ${event}`, { brokerId: change.id })
    }
    this.#logTopics(before, after, delta)
    for (const resource of delta.configsChanged) this.#logConfigs(before, after, resource)
    for (const change of delta.partitionsChanged) {
      this.#logReassignment(change)
      this.#logLeader(after, change)
    }
    this.#logOffline(after, delta.partitionsChanged)
  }

  #logTopics(before: MetadataImage, after: MetadataImage, delta: MetadataDelta): void {
    for (const { name: topic, id: topicId } of delta.topicsDeleted)
      this.#topics.info(`Deleted topic ${topic}`, { topic, topicId })
    for (const { name: topic, id: topicId, partitions } of delta.topicsCreated) {
      const shape = `partitions ${partitions.size}, replication factor ${partitions.get(0)?.replicas.length}`
      this.#topics.info(`Created topic ${topic}: ${shape}`, { topic, topicId })
    }
    const added = delta.partitionsChanged.filter((change) => change.before === undefined)
    for (const topicId of new Set(added.map((change) => change.topicId))) {
      const was = before.topics.get(topicId)
      const count = after.topics.get(topicId)?.partitions.size
      if (was === undefined) continue
      this.#topics.info(
        `Raised the partition count of topic ${was.name} from ${was.partitions.size} to ${count}`,
        {
          topic: was.name,
        },
      )
    }
  }

  #logConfigs(before: MetadataImage, after: MetadataImage, resource: ConfigResource): void {
    const type = RESOURCE_TYPES.get(resource.type)
    if (type === undefined || (type === 'topic' && !after.topicIds.has(resource.name))) return
    const subject = resource.name === '' ? 'all brokers' : `${type} ${quote(resource.name)}`
    const was = configsOf(before, resource)
    const is = configsOf(after, resource)
    for (const name of new Set([...was.keys(), ...is.keys()])) {
      if (was.get(name) === is.get(name)) continue
      const [from, to] = [was, is].map((values) => shownValue(resource, name, values.get(name)))
      this.#configs.info(`Changed config ${quote(name)} of ${subject} from ${from} to ${to}`)
    }
  }

  #logReassignment({ topicName: topic, partition, before, after }: PartitionChange): void {
    if (before === undefined || after === undefined || before.replicas.join() === after.replicas.join())
      return
    const isPending = after.addingReplicas.length + after.removingReplicas.length > 0
    this.#topics.info(
      `Changed the replicas of ${topic}-${partition} from [${before.replicas}] to [${after.replicas}]: a reassignment ${isPending ? 'began' : 'ended'}`,
      { topic, partition },
    )
  }

  #logLeader(image: MetadataImage, change: PartitionChange): void {
    const { topicName: topic, partition, before, after } = change
    if (before === undefined || after === undefined || before.leader === after.leader) return
    const name = partitionName({ topic, partition })
    const fields = { topic, partition, leaderEpoch: after.leaderEpoch }
    const reason = leaderChangeReason(image, before, after)
    const elected = `Changed the leader of ${name} from ${before.leader < 0 ? 'none' : before.leader} to ${after.leader}`
    const outcome = electionOutcome(change)
    if (outcome === 'unclean')
      this.#outages.warn(`${elected} in an unclean election, which may lose records: ${reason}`, fields)
    else if (outcome !== null) this.#leaders.info(`${elected}: ${reason}`, fields)
  }

  /** A broker that stops takes all of its unreplicated partitions offline at once. They share one line. */
  #logOffline(image: MetadataImage, changes: readonly PartitionChange[]): void {
    const outages = changes.flatMap(({ topicName: topic, partition, before, after }) =>
      before !== undefined && after !== undefined && before.leader >= 0 && after.leader < 0
        ? [
            {
              topic,
              partition,
              leaderEpoch: after.leaderEpoch,
              reason: leaderChangeReason(image, before, after),
            },
          ]
        : [],
    )
    for (const [reason, group] of Map.groupBy(outages, (outage) => outage.reason)) {
      const { topic, partition, leaderEpoch } = group[0] as (typeof outages)[number]
      const topics = listTopics([...new Set(group.map((outage) => outage.topic))])
      const total = group.length > 1 ? `. This applies to ${group.length} partitions of ${topics}` : ''
      this.#outages.warn(
        `Partition ${topic}-${partition} is offline: ${reason}, and no eligible replica is active${total}`,
        { topic, partition, leaderEpoch, partitionCount: group.length },
      )
    }
  }
}
