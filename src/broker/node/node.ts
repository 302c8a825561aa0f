/**
 * One run of a node: opens its storage, joins the metadata quorum and, if it is a broker, registers and serves clients.
 *
 * Clients are admitted only when everything they may request is ready. A shutdown transfers leadership, completes pending
 * requests and writes the clean shutdown marker. All I/O goes through `world`.
 */

import { reportedElsewhere } from '../../common/errors.ts'
import { Resources } from '../../common/resources.ts'
import { LEGACY_HISTORY } from '../../coordination/cluster-history.ts'
import type { MetadataDelta } from '../../coordination/metadata/image/delta.ts'
import { isEmptyDelta } from '../../coordination/metadata/image/delta.ts'
import { emptyImage, type MetadataImage } from '../../coordination/metadata/image/image.ts'
import { USAGE_TOPIC } from '../../coordination/metadata/topic-name.ts'
import { SOFTWARE_VERSION } from '../../protocol/software-version.ts'
import { limits } from '../../runtime/limits.ts'
import { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { PeerTls } from '../../runtime/peers.ts'
import { pause, repeat, settleWithin } from '../../runtime/scheduling/waiting.ts'
import type { World } from '../../runtime/world.ts'
import { ClockJumpFile } from '../../storage/directories/clock-jump-file.ts'
import type { Volumes } from '../../storage/volumes/volumes.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { cordonedAmong } from '../config/cordoned-directories.ts'
import type { Endpoint } from '../config/endpoints.ts'
import { Settings } from '../config/settings.ts'
import { ClusterCounts } from '../controller/cluster-counts.ts'
import { ControllerMetrics } from '../controller/controller-metrics.ts'
import { sendGatewayClientsAway, sendSharedClientsAway } from '../forwarding/send-away.ts'
import type { Handler } from '../handlers/common/handler.ts'
import { handlers } from '../handlers/index.ts'
import type { ServingBroker } from '../health/node-health.ts'
import { countQuorumTraffic } from '../monitoring/quorum-traffic.ts'
import type { Listeners } from '../network/listeners.ts'
import { replicaRoles } from '../partitions/replica-roles.ts'
import { ClusterClock } from '../quorum/cluster-clock.ts'
import { MetadataCorruption } from '../quorum/errors.ts'
import type { RejoinRequired } from '../quorum/history-guard.ts'
import { findDeletedTopics } from '../quorum/log/deleted-topics.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'
import { RaftMetrics } from '../quorum/raft-metrics.ts'
import { startBackgroundCheck } from '../scrub/background-check.ts'
import { ReassignmentScrubber } from '../scrub/reassignment-scrubber.ts'
import { AuditLog } from '../security/audit-log.ts'
import { Authorizer } from '../security/authorizer.ts'
import { assembleParts, type BrokerParts } from './assembly/assembly.ts'
import { createListeners } from './assembly/client-listeners.ts'
import { openNodeQuorum } from './assembly/node-quorum.ts'
import { type NodeSecurity, openSecurity } from './assembly/node-security.ts'
import { openObjectStore, type StoreParts } from './assembly/open-object-store.ts'
import { resolveBootstrapServers } from './bootstrap-servers.ts'
import { BrokerLifecycle } from './broker-lifecycle.ts'
import { type BrokerStorage, createVolumes, openStorage } from './broker-storage.ts'
import { deltaSlices } from './delta-slices.ts'
import { serveObservability } from './observability.ts'
import { repairMetadataLog, resumeMetadataRepair } from './rejoin/metadata-repair.ts'
import { checkRejoin } from './rejoin/rejoin-check.ts'
import { checkDirectories } from './startup-checks/directory-check.ts'
import { reportMissingPackages } from './startup-checks/native-packages.ts'
import { keepSavedRetention } from './startup-checks/retention-check.ts'
import { checkRole } from './startup-checks/role-check.ts'
import {
  checkRegisteredSecurity,
  checkStoredSecurity,
  recordSecurity,
  unenforcedSecurityWarnings,
} from './startup-checks/security-check.ts'

/** How long a broker in controlled shutdown delays Produce requests while leadership moves. */
const SHUTDOWN_PRODUCE_DELAY_MS = 100
/** How long it keeps serving requests after leadership has moved. */
const SHUTDOWN_LINGER_MS = 100
/** How long a shutdown waits for requests in flight. */
const STOP_GRACE_MS = 5_000
/** How long a shutdown waits for leadership to move to other brokers. */
const CONTROLLED_SHUTDOWN_MS = 5_000
/** How long startup waits for coordinators to load. The rest load while the broker serves. */
const COORDINATOR_LOAD_MS_MAX = 1_000
/** How long a shutdown waits for the usage topic. */
const USAGE_FLUSH_MS_MAX = 500
const QUORUM_WARNING_INTERVAL_MS = 5_000

/** Hooks for tests and the simulator. */
export interface BrokerOptions {
  /** Replaces the request handlers, for the same APIs. */
  readonly handlers?: readonly Handler[]
  /** Receives each metadata change before the node applies it. */
  readonly followed?: (image: MetadataImage, delta: MetadataDelta) => void
  /** Receives the quorum leader whenever it changes; -1 if there is none. */
  readonly leaderKnown?: (leaderId: number, leaderEpoch: number) => void
  /** Accepts every jump of the wall clock at once. */
  readonly trustsClock?: boolean
}

/** Why a node starts again inside the same process. */
export type RestartCause = RejoinRequired | MetadataCorruption

export class Node {
  /** Gains its voters during startup if only bootstrap servers are configured. */
  #config: BrokerConfig
  readonly #rejoin: RejoinRequired | null
  readonly #corruption: MetadataCorruption | null
  readonly #world: World
  readonly #options: BrokerOptions
  readonly #metrics = new MetricsRegistry()
  readonly #clusterClock: ClusterClock
  readonly #audit: AuditLog
  readonly #authorizer: Authorizer
  readonly #settings: Settings
  readonly #volumes: Volumes
  readonly #resources = new Resources()
  #openingStorage: Promise<BrokerStorage> | null = null
  #openingQuorum: Promise<ClusterQuorum> | null = null
  #quorum: ClusterQuorum | null = null
  #parts: BrokerParts | null = null
  #lifecycle: BrokerLifecycle | null = null
  #listeners: Listeners | null = null
  #onFailed: (error: Error) => void = () => {}
  #ready = false
  #stopped: Promise<void> | null = null

  constructor(config: BrokerConfig, world: World, options: BrokerOptions, cause: RestartCause | null) {
    this.#config = config
    this.#rejoin = cause instanceof MetadataCorruption ? null : cause
    this.#corruption = cause instanceof MetadataCorruption ? cause : null
    this.#clusterClock = new ClusterClock(world, this.#metrics, options.trustsClock)
    this.#options = options
    this.#audit = new AuditLog(world.clock, world.log, this.#metrics)
    this.#authorizer = new Authorizer(config.statics, () => this.#quorum?.image ?? null, this.#audit)
    for (const warning of this.#authorizer.warnings) world.log.warn(warning)
    this.#settings = new Settings(config.nodeId, config.statics)
    this.#volumes = createVolumes(config, this.#settings, world)
    this.#world = { ...world, ...this.#clusterClock.clocks, disk: this.#volumes.disk }
  }

  get isReady(): boolean {
    return this.#ready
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
      // A failure such as a busy port must not cost the logs their clean-shutdown marker.
      await this.stop().catch((reason: unknown) =>
        this.#world.log.warn('Cleanup after the failed startup also failed', { reason: String(reason) }),
      )
      throw error
    }
  }

  /** Comes first, so that a mistake in the security configs changes nothing on disk. */
  async #openSecurity(): Promise<NodeSecurity> {
    const security = await openSecurity({
      authorizer: this.#authorizer,
      config: this.#config,
      world: this.#world,
      metrics: this.#metrics,
      settings: this.#settings,
      audit: this.#audit,
      image: () => this.#quorum?.image ?? emptyImage,
    })
    return this.#resources.add(security)
  }

  async #openStorage(quorumTls: PeerTls | null): Promise<BrokerStorage> {
    const config = this.#config
    if (config.observability !== null) {
      const server = await serveObservability(
        config.observability,
        { config, world: this.#world, metrics: this.#metrics, settings: this.#settings },
        () => (this.#ready ? (this.#parts?.services.health ?? null) : null),
      )
      this.#resources.add(server)
    }

    const { disk } = this.#world
    resumeMetadataRepair(disk, config)
    const found = checkDirectories(disk, config)
    checkStoredSecurity(found, config)
    const stored = repairMetadataLog(this.#world, config, found, this.#corruption)
    if (this.#rejoin !== null) checkRejoin(disk, stored, config.nodeId, this.#rejoin)
    const needsVoters =
      this.#rejoin !== null || stored.directories.every(({ metadataLog }) => metadataLog !== 'present')
    this.#config = await resolveBootstrapServers(config, this.#world, quorumTls, needsVoters, () =>
      this.#throwIfStopped(),
    )

    const holder = stored.directories.find(({ metadataLog }) => metadataLog !== 'missing')
    if (holder !== undefined)
      this.#clusterClock.restoreJump(new ClockJumpFile(this.#world, holder.path).read())
    const storage = await openStorage(
      this.#config,
      this.#settings,
      { ...this.#world, volumes: this.#volumes },
      stored,
      this.#rejoin,
    )
    this.#resources.defer(() => storage.close(this.#lifecycle?.epoch ?? -1n))
    const jumpFile = new ClockJumpFile(this.#world, storage.metadata.log.directoryPath)
    this.#clusterClock.recordJumpsIn(this.#resources.add(jumpFile))
    this.#volumes.start()
    this.#resources.defer(() => this.#volumes.stop())
    return storage
  }

  async #openQuorum(storage: BrokerStorage, tls: PeerTls | null): Promise<ClusterQuorum> {
    const quorum = await openNodeQuorum(
      this.#config,
      this.#settings,
      storage,
      { ...this.#world, peers: countQuorumTraffic(this.#world.peers, this.#metrics) },
      tls,
      this.#rejoin !== null,
      this.#clusterClock,
    )
    this.#resources.defer(() => quorum.stop())
    this.#quorum = quorum
    if (quorum.failure !== null) throw quorum.failure
    quorum.onFailed((error) => this.#onFailed(error))
    return quorum
  }

  /** Ends the start early. `#stop` waits for some phases before it closes anything, and the next must not begin. */
  #throwIfStopped(): void {
    if (this.#stopped !== null) throw new Error('The node was stopped during startup')
  }

  async #start(): Promise<void> {
    reportMissingPackages(this.#world)
    this.#clusterClock.start()
    const security = await this.#openSecurity()
    this.#throwIfStopped()
    const quorumTls = security.tls.forQuorum({
      audit: this.#audit,
      mayActAsNode: (principal, address) => this.#authorizer.mayActAsNode(principal, address),
    })

    this.#openingStorage = this.#openStorage(quorumTls)
    const storage = await this.#openingStorage
    const config = this.#config
    this.#throwIfStopped()

    this.#openingQuorum = this.#openQuorum(storage, quorumTls)
    const quorum = await this.#openingQuorum
    this.#throwIfStopped()

    const raftMetrics = new RaftMetrics(this.#metrics, quorum, this.#world.clock)
    const { leaderKnown } = this.#options
    if (leaderKnown !== undefined) quorum.onLeaderKnown(leaderKnown)
    const parts = assembleParts(
      {
        config,
        world: this.#world,
        metrics: this.#metrics,
        audit: this.#audit,
        authorizer: this.#authorizer,
        security,
        settings: this.#settings,
        storage,
        volumes: this.#volumes,
        quorum,
        clusterClock: this.#clusterClock,
      },
      () => this.#lifecycle?.epoch ?? -1n,
    )
    this.#parts = this.#resources.add(parts)
    this.#resources.defer(() => settleWithin(this.#world.clock, STOP_GRACE_MS, parts.services.usage.close()))
    parts.health.start(() => this.#servingBroker())

    // Catch up before opening partitions, so that topics deleted during the downtime are not reopened.
    await this.#catchUp(quorum)
    this.#throwIfStopped()
    checkRole(quorum.image, config)
    checkRegisteredSecurity(quorum.image, config)
    for (const warning of unenforcedSecurityWarnings(quorum.image, config)) this.#world.log.warn(warning)
    if (quorum.history !== null) storage.bindTo(quorum.history)
    await keepSavedRetention(quorum, config, this.#world.log)
    this.#registerClusterMetrics(quorum, () => raftMetrics.lagMs)
    const deleted = await findDeletedTopics(storage.manager, storage.metadata.log, quorum, this.#world.log)
    this.#throwIfStopped()
    storage.logs.deleteTopics(deleted)
    await quorum.follow((image, delta) => this.#applyMetadata(parts, security, image, delta))
    this.#throwIfStopped()

    const { partitions } = parts.services
    storage.logs.removeUnassigned(partitions)
    parts.services.logDirectoryMoves.resume()
    if (config.quorum.roles.includes('broker')) await this.#serve(parts, storage, quorum, security)
    recordSecurity(storage, config, this.#world.log)
    storage.allowJournals()
    storage.startMaintenance(replicaRoles(partitions, this.#world.clock))
    parts.services.health.watch()

    this.#ready = true
    this.#world.log.info('Broker started', {
      nodeId: config.nodeId,
      version: SOFTWARE_VERSION,
      clusterId: storage.clusterId,
      logDirs: config.logDirectories.join(),
      partitions: partitions.count,
    })
  }

  async #catchUp(quorum: ClusterQuorum): Promise<void> {
    const { clock, log } = this.#world
    const timer = repeat(clock, QUORUM_WARNING_INTERVAL_MS, () => {
      const voters = quorum.status.voters.map(({ id }) => id).join(', ')
      if (quorum.status.leaderId < 0)
        log.warn(
          `Waiting for a controller quorum: a majority of the voters ${voters} must run with their data. If they do, check this node's network and certificate. Only if that majority is lost, run \`sluice recover\` on a surviving voter.`,
        )
    })
    await quorum.whenCaughtUp().finally(() => timer.cancel())
  }

  onFailed(listener: (error: Error) => void): void {
    this.#onFailed = listener
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  /**
   * Before registration, the broker leads only in the epochs of its previous incarnation. Followers may have records from
   * those epochs that this broker lost. A coordinator's writes at the same offsets would be indistinguishable from them.
   */
  get #mayCoordinate(): boolean {
    return (this.#lifecycle?.epoch ?? -1n) >= 0n
  }

  async #applyMetadata(
    parts: BrokerParts,
    security: NodeSecurity,
    image: MetadataImage,
    delta: MetadataDelta,
  ): Promise<void> {
    if (isEmptyDelta(delta)) return
    this.#options.followed?.(image, delta)
    this.#settings.follow(image)
    this.#clusterClock.onConfirmedTime(this.#settings.text('clock.confirmed.time'))
    security.tls.follow(this.#settings.layers, !this.#ready)
    if (delta.configsChanged.length > 0) {
      this.#lifecycle?.heartbeatNow()
      parts.services.usage.onConfigsChanged()
    }

    const { partitions, groups } = parts.services
    // At startup the logs are already open, and no other node depends on this one yet.
    const slices = partitions.image === null ? [delta] : deltaSlices(delta, limits.newPartitionsAtOnce)
    for (const slice of slices) {
      partitions.applyDelta(image, slice)
      // Delete the old offsets before the first yield, in which a new topic of the same name can get commits.
      const deletedTopics = slice.topicsDeleted.map(({ name }) => name)
      if (deletedTopics.length > 0 && this.#mayCoordinate) groups.follow(image, deletedTopics)
      if (slice.partitionsChanged.length < delta.partitionsChanged.length) await pause(this.#world.clock, 0)
    }

    if (this.#mayCoordinate) {
      groups.follow(image)
      parts.services.gateway.onMetadataChanged()
      parts.services.absentMembers.onMetadataChanged()
      parts.services.commitlessProofs.follow(parts.services.quorum.image)
      parts.services.transactions.follow(image)
      parts.services.shares.follow(image, delta.topicsDeleted.length > 0)
      parts.services.shareLeaders.follow(image)
    }
    parts.services.router.onMetadataChanged()
    parts.services.suspectedLeaders.onMetadataChanged()
    if (image.brokers.get(this.#config.nodeId)?.inControlledShutdown) this.#listeners?.resumeProduce()
  }

  #registerClusterMetrics(quorum: ClusterQuorum, lagMs: () => number): void {
    const counts = new ClusterCounts(this.#config.nodeId, () => quorum.image)
    const { roles } = this.#config.quorum
    if (roles.includes('controller')) new ControllerMetrics(this.#metrics, quorum, counts, lagMs)
    if (roles.includes('broker'))
      this.#metrics.gauge(
        'kafka_server_replicamanager_reassigningpartitions',
        'Led partitions that are being reassigned.',
        () => counts.counts.reassigningHere,
      )
  }

  /** Opens the listeners, registers the broker, and admits clients once it is unfenced. */
  async #serve(
    parts: BrokerParts,
    storage: BrokerStorage,
    quorum: ClusterQuorum,
    security: NodeSecurity,
  ): Promise<void> {
    const { services } = parts
    let remote: StoreParts | null = null
    if (this.#config.objectStore !== null) {
      const identity = { clusterId: storage.clusterId, history: quorum.history ?? LEGACY_HISTORY }
      remote = this.#resources.add(await openObjectStore(services, identity, storage.dropUploaded))
      await remote.prepare()
      this.#throwIfStopped()
    }

    const listeners = createListeners(
      services,
      this.#options.handlers ?? handlers,
      security,
      parts.health.guard,
    )
    this.#resources.defer(() => listeners.close(STOP_GRACE_MS))
    this.#listeners = listeners
    const opened = await listeners.open(this.#config.listeners)
    this.#throwIfStopped()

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
      report: () => parts.health.report,
      heartbeatIntervalMs: () => this.#settings.number('broker.heartbeat.interval.ms'),
    })
    this.#resources.defer(() => lifecycle.end())
    this.#lifecycle = lifecycle
    quorum.onLeaderKnown(() => lifecycle.heartbeatNow())
    await lifecycle.join()
    this.#throwIfStopped()

    // A short wait here spares clients a COORDINATOR_LOAD_IN_PROGRESS retry.
    await Promise.all(
      [services.groups, services.transactions, services.shares].map((all) =>
        all.whenLoaded(COORDINATOR_LOAD_MS_MAX),
      ),
    )
    this.#throwIfStopped()
    services.usage.start()
    remote?.start()
    this.#resources.add(
      startBackgroundCheck(
        storage.manager.directories,
        this.#world,
        this.#settings,
        this.#metrics,
        services.comparison,
      ),
    )
    this.#resources.add(new ReassignmentScrubber(services))
    listeners.admit()
  }

  #servingBroker(): ServingBroker | null {
    const lifecycle = this.#lifecycle
    if (!this.#ready || lifecycle === null) return null
    return {
      epoch: lifecycle.epoch,
      isFenced: lifecycle.isKeptFenced,
      connections: this.#listeners?.connections ?? [],
      heartbeatNow: () => lifecycle.heartbeatNow(),
    }
  }

  #cordonedDirectoryIds({ manager }: BrokerStorage): readonly string[] {
    const paths = manager.directories.map(({ path }) => path)
    const cordoned = cordonedAmong(this.#settings.list('cordoned.log.dirs'), paths)
    return manager.directories.flatMap(({ path, properties }) =>
      properties !== null && cordoned.includes(path) ? [properties.directoryId] : [],
    )
  }

  async #stop(): Promise<void> {
    const wasReady = this.#ready
    this.#ready = false
    this.#clusterClock.stop()
    this.#turnSharedClientsAway()
    // Let the logs finish loading, or their clean-shutdown state or recovery work would be lost.
    if (this.#openingStorage !== null) await reportedElsewhere(this.#openingStorage)
    // Opening the quorum blocks for as long as the disk is full, so bound the wait.
    await settleWithin(this.#world.clock, STOP_GRACE_MS, this.#openingQuorum)
    await this.#parts?.services.groups.prepareShutdown(STOP_GRACE_MS)

    if (this.#hasOtherLiveBroker() && this.#quorum?.failure === null) {
      await this.#flushUsage()
      await this.#handOver()
      if (wasReady && this.#parts !== null && this.#listeners !== null)
        await sendGatewayClientsAway(this.#parts.services, this.#listeners)
    }

    await this.#resources.close()
    this.#world.log.info('Broker stopped', { nodeId: this.#config.nodeId })
  }

  /** They reconnect to the same address, and their balancer chooses another node. */
  #turnSharedClientsAway(): void {
    // A balancer tries the next node at once if its connection is refused. Its checks would take seconds.
    if (this.#config.sharedListener !== null)
      this.#listeners?.stopListeningOn(this.#config.sharedListener.name)
    if (this.#parts !== null) sendSharedClientsAway(this.#parts.services, this.#listeners?.connections ?? [])
  }

  async #handOver(): Promise<void> {
    // Records appended now could reach other followers before the successor, and those would have to truncate first.
    this.#listeners?.pauseProduce(SHUTDOWN_PRODUCE_DELAY_MS)
    // Without this broker, an ISR may be too small to commit them.
    await this.#awaitAppendedWrites(SHUTDOWN_PRODUCE_DELAY_MS)
    await this.#lifecycle?.leave(CONTROLLED_SHUTDOWN_MS)
    this.#listeners?.resumeProduce()
    this.#parts?.services.gateway.sendConsumersAway()
    // Many clients that were just redirected request metadata from this broker.
    await pause(this.#world.clock, SHUTDOWN_LINGER_MS)
    await this.#awaitAppendedWrites(STOP_GRACE_MS)
  }

  async #awaitAppendedWrites(withinMs: number): Promise<void> {
    if (this.#parts !== null)
      await settleWithin(this.#world.clock, withinMs, this.#parts.services.partitions.whenAcknowledged())
  }

  /** The broker may never return to send its spool file. A shutdown does not create the topic, though. */
  async #flushUsage(): Promise<void> {
    const usage = this.#parts?.services.usage
    usage?.sampleStorage()
    if (usage?.isEnabled && this.#quorum?.image.topicIds.has(USAGE_TOPIC))
      await settleWithin(this.#world.clock, USAGE_FLUSH_MS_MAX, usage.flush())
  }

  /** Whether another broker could take over this broker's partitions. */
  #hasOtherLiveBroker(): boolean {
    const brokers = this.#quorum?.image.brokers.values() ?? []
    return [...brokers].some(({ id, fenced }) => id !== this.#config.nodeId && !fenced)
  }
}
