/**
 * One run of a node: opens its storage, joins the metadata quorum and, if it is a broker, registers and serves clients.
 *
 * Clients are admitted only when everything they may request is ready. A shutdown transfers leadership, completes pending
 * requests and writes the clean shutdown marker. All I/O goes through `world`.
 */
import type { MetadataDelta } from '../../coordination/metadata/delta.ts'
import { isEmptyDelta } from '../../coordination/metadata/delta.ts'
import type { MetadataImage } from '../../coordination/metadata/image.ts'
import { limits } from '../../runtime/limits.ts'
import { MetricsRegistry } from '../../runtime/metrics.ts'
import type { Listener } from '../../runtime/network.ts'
import type { World } from '../../runtime/world.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { cordonedAmong } from '../config/cordoned-directories.ts'
import type { Endpoint } from '../config/endpoints.ts'
import { Settings } from '../config/settings.ts'
import { ClusterCounts } from '../controller/cluster-counts.ts'
import { ControllerMetrics } from '../controller/controller-metrics.ts'
import type { Handler } from '../handlers/common/handler.ts'
import { handlers } from '../handlers/index.ts'
import { Listeners } from '../network/listeners.ts'
import type { RejoinRequired } from '../quorum/history-guard.ts'
import { deletedMeanwhile } from '../quorum/log/deleted-topics.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'
import { RaftMetrics } from '../quorum/raft-metrics.ts'
import { Dispatcher } from '../requests/dispatcher.ts'
import { assembleParts, type BrokerParts } from './assembly.ts'
import { resolveBootstrapServers } from './bootstrap-servers.ts'
import { BrokerLifecycle } from './broker-lifecycle.ts'
import { type BrokerStorage, openStorage } from './broker-storage.ts'
import { deltaSlices } from './delta-slices.ts'
import { checkDirectories } from './directory-check.ts'
import { openNodeQuorum } from './node-quorum.ts'
import { serveObservability } from './observability.ts'
import { checkRejoin } from './rejoin-check.ts'

/** How long a stop waits for requests under way. */
const STOP_GRACE_MS = 5_000
/** How long a stop waits until others lead what this broker led. */
const LEAVE_MS = 5_000
/** How long a start waits for groups to be read; later ones are read while others are served. */
const GROUP_LOAD_MS_MAX = 1_000
const QUORUM_WARNING_INTERVAL_MS = 5_000

/** Hooks for tests and the simulator. */
export interface BrokerOptions {
  /** Replaces the request handlers, for the same APIs. */
  readonly handlers?: readonly Handler[]
  /** Receives each metadata change before the node applies it. */
  readonly followed?: (image: MetadataImage, delta: MetadataDelta) => void
  /** Receives the quorum leader whenever it changes; -1 if there is none. */
  readonly leaderKnown?: (leaderId: number, leaderEpoch: number) => void
}

export class Node {
  /** Gains its voters during startup if only bootstrap servers are configured. */
  #config: BrokerConfig
  readonly #rejoin: RejoinRequired | null
  readonly #world: World
  readonly #options: BrokerOptions
  readonly #metrics = new MetricsRegistry()
  readonly #settings: Settings
  #openingStorage: Promise<BrokerStorage> | null = null
  #openingQuorum: Promise<ClusterQuorum> | null = null
  #storage: BrokerStorage | null = null
  #quorum: ClusterQuorum | null = null
  #parts: BrokerParts | null = null
  #lifecycle: BrokerLifecycle | null = null
  #listeners: Listeners | null = null
  #observability: Listener | null = null
  #failed: (error: Error) => void = () => {}
  #ready = false
  #stopped: Promise<void> | null = null

  constructor(config: BrokerConfig, world: World, options: BrokerOptions, rejoin: RejoinRequired | null) {
    this.#config = config
    this.#rejoin = rejoin
    this.#world = world
    this.#options = options
    this.#settings = new Settings(config.nodeId, config.statics)
  }

  get endpoints(): readonly Endpoint[] {
    return this.#listeners?.opened ?? []
  }

  async start(): Promise<void> {
    try {
      // A quorum failure would leave the start waiting for a controller.
      const failure = new Promise<never>((_, reject) => this.onFailed(reject))
      await Promise.race([this.#start(), failure])
    } catch (error) {
      // A port that was taken must not cost the logs the marker of their last clean stop.
      await this.stop().catch((reason: unknown) =>
        this.#world.log.warn('a node that did not start has not let go in order', { reason: String(reason) }),
      )
      throw error
    }
  }

  async #openStorage(): Promise<BrokerStorage> {
    const config = this.#config
    if (config.observability !== null)
      this.#observability = await serveObservability(
        this.#world.network,
        config.observability,
        this.#metrics,
        () => this.#ready,
      )
    const { disk } = this.#world
    const stored = checkDirectories(disk, config)
    if (this.#rejoin !== null) checkRejoin(disk, stored, config.nodeId, this.#rejoin)
    const needsVoters =
      this.#rejoin !== null || stored.directories.every(({ metadataLog }) => metadataLog !== 'present')
    this.#config = await resolveBootstrapServers(config, this.#world, needsVoters, () =>
      this.#goOnUnlessStopped(),
    )
    this.#storage = await openStorage(this.#config, this.#settings, this.#world, stored, this.#rejoin)
    return this.#storage
  }

  async #openQuorum(storage: BrokerStorage): Promise<ClusterQuorum> {
    const quorum = await openNodeQuorum(
      this.#config,
      this.#settings,
      storage,
      this.#world,
      this.#rejoin !== null,
    )
    this.#quorum = quorum
    if (quorum.failure !== null) throw quorum.failure
    quorum.onFailed((error) => this.#failed(error))
    return quorum
  }

  /** After each wait of a start: what is opened behind the back of a stop is closed by nobody. */
  #goOnUnlessStopped(): void {
    if (this.#stopped !== null) throw new Error('the node was stopped while it started')
  }

  async #start(): Promise<void> {
    this.#openingStorage = this.#openStorage()
    const storage = await this.#openingStorage
    const config = this.#config
    this.#goOnUnlessStopped()
    this.#openingQuorum = this.#openQuorum(storage)
    const quorum = await this.#openingQuorum
    this.#goOnUnlessStopped()
    const raftMetrics = new RaftMetrics(this.#metrics, quorum, this.#world.clock)
    const { leaderKnown } = this.#options
    if (leaderKnown !== undefined) quorum.onLeaderKnown(leaderKnown)
    const parts = assembleParts(
      { config, world: this.#world, metrics: this.#metrics, settings: this.#settings, storage, quorum },
      () => this.#lifecycle?.epoch ?? -1n,
    )
    this.#parts = parts
    // What was deleted while this node was away must not be opened again, so nothing is before it has caught up.
    await this.#catchUp(quorum)
    this.#goOnUnlessStopped()
    if (quorum.history !== null) storage.bindTo(quorum.history)
    this.#countCluster(quorum, () => raftMetrics.lagMs)
    const deleted = await deletedMeanwhile(storage.manager, storage.metadata.log, quorum, this.#world.log)
    this.#goOnUnlessStopped()
    storage.logs.deleteTopics(deleted)
    await quorum.follow((image, delta) => this.#follow(parts, image, delta))
    this.#goOnUnlessStopped()
    const { partitions } = parts.services
    storage.logs.removeUnassigned(partitions)
    parts.services.moves.resume()
    if (config.quorum.roles.includes('broker')) await this.#serve(parts, storage, quorum)
    storage.startMaintenance()
    this.#ready = true
    this.#world.log.info('broker started', {
      nodeId: config.nodeId,
      clusterId: storage.clusterId,
      partitions: partitions.count,
    })
  }

  async #catchUp(quorum: ClusterQuorum): Promise<void> {
    const { clock, log } = this.#world
    const warn = (): void => {
      const voters = quorum.status.voters.map(({ id }) => id).join(', ')
      if (quorum.status.leaderId < 0)
        log.warn(
          `Waiting for a controller quorum: a majority of the voters ${voters} must run with their data. If that majority is lost, run \`sluice recover\` on a surviving voter.`,
        )
      timer = clock.schedule(QUORUM_WARNING_INTERVAL_MS, warn)
    }
    let timer = clock.schedule(QUORUM_WARNING_INTERVAL_MS, warn)
    await quorum.whenCaughtUp().finally(() => timer.cancel())
  }

  onFailed(listener: (error: Error) => void): void {
    this.#failed = listener
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  async #follow(parts: BrokerParts, image: MetadataImage, delta: MetadataDelta): Promise<void> {
    if (isEmptyDelta(delta)) return
    this.#options.followed?.(image, delta)
    this.#settings.follow(image)
    if (delta.configsChanged.length > 0) this.#lifecycle?.beatSoon()
    const { partitions } = parts.services
    // At the start the logs are open already, and nobody relies on this node yet.
    const slices = partitions.image === null ? [delta] : deltaSlices(delta, limits.newPartitionsAtOnce)
    for (const slice of slices) {
      partitions.follow(image, slice)
      // Everything else that waits has its turn.
      if (slice.partitionsChanged.length < delta.partitionsChanged.length) await this.#pause(0)
    }
    // Before it is registered it leads only what its last life led. In that epoch others may have records that it has lost, and
    // what a coordinator wrote at their offsets would never be told from them.
    if ((this.#lifecycle?.epoch ?? -1n) >= 0n)
      parts.services.groups.follow(
        image,
        delta.topicsDeleted.map((topic) => topic.name),
      )
    parts.services.leaderDoubts.onMetadataChanged()
    if (image.brokers.get(this.#config.nodeId)?.inControlledShutdown) this.#listeners?.resumeProduce()
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.#world.clock.schedule(ms, resolve))
  }

  /** Waits until that has come to its end, well or not, but no longer than `ms`. */
  async #within(ms: number, work: Promise<unknown> | null): Promise<void> {
    const late = Promise.withResolvers<void>()
    const timer = this.#world.clock.schedule(ms, late.resolve)
    await Promise.race([work, late.promise]).catch(() => {})
    timer.cancel()
  }

  #countCluster(quorum: ClusterQuorum, lagMs: () => number): void {
    const counts = new ClusterCounts(this.#config.nodeId, () => quorum.image)
    const { roles } = this.#config.quorum
    if (roles.includes('controller')) new ControllerMetrics(this.#metrics, quorum, counts, lagMs)
    if (roles.includes('broker'))
      this.#metrics.gauge(
        'kafka_server_replicamanager_reassigningpartitions',
        'Led partitions whose replicas are being moved.',
        () => counts.counts.reassigningHere,
      )
  }

  /** Opens the doors, joins the cluster, and lets clients in once it is a member. */
  async #serve(parts: BrokerParts, storage: BrokerStorage, quorum: ClusterQuorum): Promise<void> {
    const { services } = parts
    const dispatcher = new Dispatcher(services, this.#options.handlers ?? handlers)
    const listeners = new Listeners(this.#world, this.#metrics, this.#connectionBounds(), dispatcher)
    this.#listeners = listeners
    const opened = await listeners.open(this.#config.listeners)
    this.#goOnUnlessStopped()
    const lifecycle = new BrokerLifecycle({
      config: this.#config,
      quorum,
      controller: services.controller,
      lease: services.controllerLease,
      world: this.#world,
      opened,
      directoryIds: storage.directoryIds,
      previousBrokerEpoch: storage.previousBrokerEpoch,
      cordonedDirectoryIds: () => this.#cordonedDirectoryIds(storage),
      heartbeatIntervalMs: () => this.#settings.number('broker.heartbeat.interval.ms'),
    })
    this.#lifecycle = lifecycle
    quorum.onLeaderKnown(() => lifecycle.beatSoon())
    await lifecycle.join()
    this.#goOnUnlessStopped()
    // Group clients would be told to come back; a short wait at the start spares them that.
    await services.groups.whenLoaded(GROUP_LOAD_MS_MAX)
    this.#goOnUnlessStopped()
    listeners.admit()
  }

  #cordonedDirectoryIds({ manager }: BrokerStorage): readonly string[] {
    const paths = manager.directories.map(({ path }) => path)
    const cordoned = cordonedAmong(this.#settings.list('cordoned.log.dirs'), paths)
    return manager.directories.flatMap(({ path, properties }) =>
      properties !== null && cordoned.includes(path) ? [properties.directoryId] : [],
    )
  }

  async #stop(): Promise<void> {
    this.#ready = false
    // Logs that are just being opened were stopped in order, or are being mended: either would be for nothing.
    await this.#openingStorage?.catch(() => {})
    // The log of the quorum may have to wait for room on the disk, for as long as there is none.
    await this.#within(STOP_GRACE_MS, this.#openingQuorum)
    if (this.#hasCompany() && this.#quorum?.failure === null) {
      // What it took now, others could have before its successor does, and would have to cut off again first of all.
      this.#listeners?.pauseProduce(limits.shutdownProduceDelayMs)
      await this.#lifecycle?.leave(LEAVE_MS)
      this.#listeners?.resumeProduce()
      // Clients that have just been turned away ask who leads now, and many ask here.
      await this.#pause(limits.shutdownLingerMs)
    }
    this.#lifecycle?.end()
    await this.#listeners?.close(STOP_GRACE_MS)
    this.#parts?.close()
    await this.#quorum?.stop()
    await this.#storage?.close(this.#lifecycle?.epoch ?? -1n)
    await this.#observability?.close()
    this.#world.log.info('broker stopped', { nodeId: this.#config.nodeId })
  }

  /** Whether there is anybody who could take over what this broker leads. */
  #hasCompany(): boolean {
    const brokers = this.#quorum?.image.brokers.values() ?? []
    return [...brokers].some(({ id, fenced }) => id !== this.#config.nodeId && !fenced)
  }

  #connectionBounds() {
    const settings = this.#settings
    const { listeners, interBrokerListener } = this.#config
    const affordable = Math.floor(this.#world.descriptorsMax * limits.descriptorsForConnectionsShare)
    const configuredOr = (name: string, fallback: number): number =>
      settings.isConfigured(name) ? settings.number(name) : fallback
    return {
      connectionsMax: () => configuredOr('max.connections', Math.min(limits.connectionsMax, affordable)),
      connectionsPerAddressMax: () => settings.number('max.connections.per.ip'),
      isForBrokers: (name: string) => listeners.length > 1 && name === interBrokerListener,
      idleMsMax: () => settings.number('connections.max.idle.ms'),
      frameSizeBytesMax: () => settings.number('socket.request.max.bytes'),
    }
  }
}
