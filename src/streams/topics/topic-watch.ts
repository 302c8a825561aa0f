/** Checks a running application's topics: that they are still those that it started with, where they end, and what they accept. */

import { AdminError, Client, type TopicDetails, type TopicPartition } from '../../client/index.ts'
import { Admin, type Cluster, Condition, existingOnly, partitionName } from '../../client/internal.ts'
import { bestEffort, messageOf } from '../../common/errors.ts'
import { replicationFactorMax } from '../../common/hosts.ts'
import type { StreamsConfig } from '../runtime/options.ts'
import type { Status } from '../runtime/status.ts'
import { isInternal, topicOf } from '../topology/graph.ts'
import type { KeyedGroup } from '../topology/rerouting.ts'
import { holdsResults } from '../topology/time-paths.ts'
import type { Topology } from '../topology/topology.ts'
import { fetchOffsets, isGone, type TopicCatalog } from './catalog.ts'
import { droppedTopicOf } from './dropped-records.ts'
import { changelogOf } from './internal-topics.ts'
import { recordCommits } from './lost-offsets.ts'
import { manifestTopicOf, readManifest } from './manifest.ts'
import { isRerouted } from './placement.ts'
import { WriteLimits } from './write-limits.ts'

export interface WatchParts {
  readonly cluster: Cluster
  readonly topology: Topology
  readonly config: StreamsConfig
  readonly catalog: TopicCatalog
  readonly guarded: readonly KeyedGroup[]
  readonly status: Status
  /** The input partitions of this instance. */
  assigned(): readonly TopicPartition[]
  /** The catalog is out of date. */
  onChanged(): void
}

const CHECK_INTERVAL_MS = 5_000
const CHECK_TIMEOUT_MS = 5_000
/** Configs and replicas change rarely, and take larger responses. */
const CHECKS_PER_FULL_CHECK = 3
const REPLICAS_WANTED = 3
const ONCE = { retryMs: 0 } as const

export class TopicWatch {
  readonly limits: WriteLimits
  /** Why the last check failed. */
  failure: string | null = null
  /** The stores whose changelogs have lost their first records. */
  readonly incompleteStores = new Set<string>()
  readonly #parts: WatchParts
  readonly #admin: Admin
  readonly #lifetime: Condition
  /** By changelog. */
  readonly #stores: ReadonlyMap<string, string>
  readonly #internal: readonly string[]
  /** These have no limits until the broker has refused a record. */
  readonly #unreadableConfigs = new Set<string>()
  readonly #endOffsets = new Map<string, number>()
  /** Fetched before the last stable offsets, if the topology holds results back. */
  #highWatermarks: ReadonlyMap<string, number> = new Map()
  /** The inputs that the manifest does not know to have offsets, and whether they have by now. */
  readonly #newInputs = new Map<string, boolean>()
  #topics: ReadonlyMap<string, TopicDetails> = new Map()
  #hasChanged = false

  constructor(parts: WatchParts) {
    const { cluster, topology, config, catalog } = parts
    const { applicationId } = config
    const stores = topology.subTopologies.flatMap((subTopology) => subTopology.stores)
    const repartitions = [...topology.graph.sources.keys()].filter(isInternal)
    this.#parts = parts
    this.#admin = new Admin(cluster)
    this.#lifetime = new Condition(cluster.world.clock)
    this.#stores = new Map(stores.map(({ name }) => [changelogOf(applicationId, name), name]))
    this.#internal = [
      ...this.#stores.keys(),
      ...repartitions.map((name) => topicOf(applicationId, name)),
      ...[droppedTopicOf(applicationId)].filter((name) => catalog.has(name)),
    ]

    for (const name of topology.graph.sources.keys())
      if (!isInternal(name) && !catalog.get(name)?.hasOffsets) this.#newInputs.set(name, false)

    this.limits = new WriteLimits(config, cluster.world.clock)
    const sinks = topology.graph.nodes.flatMap((node) => node.sinks.map(({ topic }) => topic))
    const deadLetter = typeof config.onError === 'object' ? config.onError.deadLetter : null
    for (const name of catalog.keys())
      if (this.#internal.includes(name) || sinks.includes(name) || name === deadLetter) this.limits.of(name)
  }

  /** The last stable offset at the last check. It is known even if the partition is paused, or its fetches hang. */
  endOffsetOf(partition: TopicPartition): number | undefined {
    return this.#endOffsets.get(partitionName(partition))
  }

  /** Whether a transaction that starts at `offset` was open at the last check. */
  hasTransactionAt(partition: TopicPartition, offset: number): boolean {
    const name = partitionName(partition)
    return this.#endOffsets.get(name) === offset && (this.#highWatermarks.get(name) ?? 0) > offset
  }

  /** Why the partition could not be read at the last check. */
  obstacleOf({ topic, partition }: TopicPartition): string | null {
    const leader = this.#topics.get(topic)?.partitions[partition]?.leader
    return leader === null ? `${topic}-${partition} has no leader` : null
  }

  /** Call it before any record is processed, so that the limits are known. */
  start(): Promise<void> {
    return this.#check(true)
  }

  /** Resolves after `close`. */
  async run(): Promise<void> {
    for (let count = 1; !this.#lifetime.isClosed; count++) {
      await this.#lifetime.wait(CHECK_INTERVAL_MS)
      if (!this.#lifetime.isClosed) await this.#check(count % CHECKS_PER_FULL_CHECK === 0)
      // After a failure, the next check or the next start records them.
      if (!this.#lifetime.isClosed)
        await bestEffort(this.#lifetime.race(this.#recordCommits(), CHECK_TIMEOUT_MS))
    }
  }

  onCommitted(topic: string): void {
    if (this.#newInputs.get(topic) !== false) return
    this.#newInputs.set(topic, true)
    this.checkSoon()
  }

  checkSoon(): void {
    this.#lifetime.notify()
  }

  async close(): Promise<void> {
    this.#lifetime.close()
  }

  async #check(isFull: boolean): Promise<void> {
    try {
      await this.#lifetime.race(this.#fetchAll(isFull), CHECK_TIMEOUT_MS)
      this.failure = null
    } catch (error) {
      this.failure = messageOf(error)
    }
  }

  async #fetchAll(isFull: boolean): Promise<void> {
    const { cluster, topology, catalog, assigned } = this.#parts
    const found = await existingOnly(this.#admin.describeTopics([...catalog.keys()], ONCE))
    const topics = new Map(found.map((details) => [details.name, details]))
    this.#topics = topics
    await this.#checkIdentities(topics)
    await this.#checkRerouting()
    if (isFull) await Promise.all([this.#fetchLimits(), this.#checkReplicas(topics)])

    if (topology.subTopologies.some(holdsResults))
      this.#highWatermarks = await fetchOffsets(cluster, assigned(), 'latest')
    const ends = await fetchOffsets(cluster, assigned(), 'latest', { isolation: 'read_committed' })
    for (const [name, offset] of ends) this.#endOffsets.set(name, offset)
    if (isFull) await this.#checkChangelogStarts(topics)
  }

  async #checkIdentities(topics: ReadonlyMap<string, TopicDetails>): Promise<void> {
    const { cluster, catalog, status, onChanged } = this.#parts
    const changes = new Map<string, string>()
    for (const [name, { id, partitionCount }] of catalog) {
      const details = topics.get(name)
      if (details === undefined) {
        if (this.#internal.includes(name) && (await isGone(cluster, name))) changes.set(name, 'was deleted')
      } else if (details.topicId !== id) changes.set(name, 'was deleted and created again')
      else if (details.partitions.length > partitionCount)
        changes.set(name, `has grown from ${partitionCount} to ${details.partitions.length} partitions`)
    }

    if (changes.size === 0 || this.#hasChanged || this.#lifetime.isClosed) return
    this.#hasChanged = true
    for (const [topic, change] of changes)
      status.warn({ kind: 'topic-changed', topic, message: `Topic ${topic} ${change}` })
    onChanged()
  }

  /** Another instance may have met a misplaced key. Once that one leads the group, this one gets no tasks for its topology. */
  async #checkRerouting(): Promise<void> {
    const { cluster, config, guarded, assigned, onChanged } = this.#parts
    if (guarded.length === 0 || assigned().length > 0) return
    const client = Client.untraced(cluster)
    const manifest = await readManifest(client, config.applicationId).finally(() => client.close())
    if (this.#hasChanged || this.#lifetime.isClosed || !guarded.some((group) => isRerouted(manifest, group)))
      return
    this.#hasChanged = true
    onChanged()
  }

  async #recordCommits(): Promise<void> {
    const { cluster, config } = this.#parts
    const topics = [...this.#newInputs].flatMap(([topic, isCommitted]) => (isCommitted ? topic : []))
    if (topics.length === 0 || this.#hasChanged) return
    await recordCommits(cluster, config.applicationId, topics)
    for (const topic of topics) this.#newInputs.delete(topic)
  }

  async #fetchLimits(): Promise<void> {
    const names = this.limits.topics.filter((name) => !this.#unreadableConfigs.has(name))
    const resources = names.map((name) => ({ type: 'topic', name }) as const)
    const described = await this.#admin.describeConfigs(resources, ONCE).catch((error: unknown) => {
      if (!(error instanceof AdminError)) throw error
      const { failed, succeeded } = error as AdminError<{ name: string }, never>
      for (const { item, error: cause } of failed)
        if (cause.code === 'TOPIC_AUTHORIZATION_FAILED') this.#unreadableConfigs.add(item.name)
      return succeeded.map(({ value }) => value)
    })

    for (const { name, configs } of described) {
      const messageBytesMax = Number(configs['max.message.bytes']?.value ?? Number.POSITIVE_INFINITY)
      const isCompacted = configs['cleanup.policy']?.value?.includes('compact') ?? false
      this.limits.of(name).configure(messageBytesMax, isCompacted)
    }
  }

  async #checkReplicas(topics: ReadonlyMap<string, TopicDetails>): Promise<void> {
    const { config, status } = this.#parts
    const { brokers } = await this.#admin.describeCluster()
    const wanted = config.wantedReplicas ?? config.replicationFactor ?? REPLICAS_WANTED
    const possible = Math.min(wanted, replicationFactorMax(brokers))
    for (const topic of [...this.#internal, manifestTopicOf(config.applicationId)]) {
      const count = Math.min(...(topics.get(topic)?.partitions.map(({ replicas }) => replicas.length) ?? []))
      if (count >= possible) continue
      const message = `Internal topic ${topic} has replication factor ${count}, although the cluster has ${brokers.length} brokers. Run: sluice topic alter ${topic} --replication-factor ${possible} --execute`
      status.warnOnce({ kind: 'durability', topic, message })
    }
  }

  /** Compaction leaves a log's first offset alone. */
  async #checkChangelogStarts(topics: ReadonlyMap<string, TopicDetails>): Promise<void> {
    const { cluster, status } = this.#parts
    const partitions = [...this.#stores.keys()].flatMap(
      (topic) => topics.get(topic)?.partitions.map(({ partition }) => ({ topic, partition })) ?? [],
    )
    const starts = await fetchOffsets(cluster, partitions, 'earliest')
    for (const { topic } of partitions.filter((partition) => starts.get(partitionName(partition)))) {
      this.incompleteStores.add(this.#stores.get(topic) as string)
      const message = `Changelog ${topic} has lost its first records, so the local state may be the last copy. Keep the state directory, and set the topic's cleanup.policy to compact.`
      status.warnOnce({ kind: 'durability', topic, message })
    }
  }
}
