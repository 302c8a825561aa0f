/** The share partitions that this broker has open, and the configs of their groups. */
import { type ShareConfigs, shareConfigs } from '../../coordination/groups/share/share-configs.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { type SharePartitionId, sharePartitionKey } from '../../coordination/share/coordinator/state.ts'
import type { ReadBacklogResponse } from '../../protocol/extensions/groups/group-lag.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { Settings } from '../config/settings.ts'
import type { Partition } from '../partitions/partition.ts'
import { type DeadLetterServices, DeadLetterWriter } from './dead-letter-writer.ts'
import { ReadAheadCache } from './read-ahead.ts'
import { NOT_LEADER, ShareLeader, type ShareLeaderServices } from './share-leader.ts'
import { ShareMetrics } from './share-metrics.ts'

type Services = DeadLetterServices & {
  readonly world: ShareLeaderServices['world']
  readonly settings: Pick<Settings, 'layers'>
  readonly shares: Pick<ShareLeaderServices, 'persister'>
}

/** Longer than the creation of a dead letter topic, or an election in it. */
const LASTING_FAILURE_MS = 10_000

export class ShareLeaders {
  readonly #services: () => Services
  readonly #metrics: ShareMetrics
  readonly #deadLetters: DeadLetterWriter
  readonly #leaders = new Map<string, ShareLeader>()
  /** Holds only groups with an open share partition, so that requests cannot fill it. */
  readonly #configs = new Map<string, ShareConfigs>()
  #configsImage: MetadataImage['configs'] | null = null
  #readAhead: ReadAheadCache | null = null

  constructor(
    services: () => Services,
    metrics: MetricsRegistry,
    createDeadLetterTopic: (name: string) => Promise<number>,
  ) {
    this.#services = services
    this.#metrics = new ShareMetrics(metrics)
    this.#deadLetters = new DeadLetterWriter(services, this.#metrics, createDeadLetterTopic)
    metrics.gauge('sluice_share_partitions', 'Open share partitions.', () => this.#leaders.size)
    metrics.gauge(
      'sluice_share_in_flight_records',
      'Offsets between the start and end offsets of the open share partitions.',
      () =>
        [...this.#leaders.values()].reduce(
          (sum, { state }) => sum + (state === null ? 0 : state.endOffset - state.startOffset),
          0,
        ),
    )
  }

  get(id: SharePartitionId): ShareLeader | undefined {
    return this.#leaders.get(sharePartitionKey(id))
  }

  /** This broker must lead `partition`. The caller must retain the result. */
  open(id: SharePartitionId, partition: Partition): ShareLeader {
    const known = this.get(id)
    if (known !== undefined) return known
    const { world, shares } = this.#services()
    this.#readAhead ??= new ReadAheadCache(world.clock)
    const leader = new ShareLeader(id, partition, {
      world,
      persister: shares.persister,
      deadLetters: this.#deadLetters,
      metrics: this.#metrics,
      readAhead: this.#readAhead,
      configsOf: (groupId) => this.#cachedConfigsOf(groupId),
      onClosed: () => {
        this.#leaders.delete(sharePartitionKey(id))
        this.#configs.delete(id.groupId)
      },
    })
    this.#leaders.set(sharePartitionKey(id), leader)
    return leader
  }

  configsOf(groupId: string): ShareConfigs {
    const { quorum, settings } = this.#services()
    if (this.#configsImage !== quorum.image.configs) this.#configs.clear()
    this.#configsImage = quorum.image.configs
    return this.#configs.get(groupId) ?? shareConfigs(quorum.image, settings.layers, groupId)
  }

  /** The share partitions whose dead letters keep failing. */
  deadLetterProblems(): ReadBacklogResponse['deadLetterProblems'] {
    const nowMs = this.#services().world.clock.monotonicMs()
    return [...this.#leaders.values()].flatMap((leader) => {
      const failure = this.#deadLetters.failureOf(leader)
      if (failure === null || nowMs - failure.sinceMs < LASTING_FAILURE_MS) return []
      const { id, partition } = leader
      return {
        groupId: id.groupId,
        topic: partition.topic,
        partition: partition.index,
        reason: failure.reason,
      }
    })
  }

  follow(image: MetadataImage): void {
    this.#deadLetters.follow(image)
  }

  close(): void {
    for (const leader of this.#leaders.values()) leader.close(NOT_LEADER)
    this.#deadLetters.close()
  }

  #cachedConfigsOf(groupId: string): ShareConfigs {
    const configs = this.configsOf(groupId)
    this.#configs.set(groupId, configs)
    return configs
  }
}
