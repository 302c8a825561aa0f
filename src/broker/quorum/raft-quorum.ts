/**
 * `ClusterQuorum` on Raft, for any number of voters. Use `openRaftQuorum` to create one.
 *
 * Connects the Raft driver, the metadata log, the image applier, the peer connections and the leader's side
 * (`Leadership`).
 */
import { toError } from '../../common/errors.ts'
import type { BrokenLinkReport } from '../../common/reports/broken-link.ts'
import type { ClusterHistory } from '../../coordination/cluster-history.ts'
import {
  awaitedVotersProblem,
  hasAwaitedVotersMark,
  type VoterCounts,
} from '../../coordination/metadata/awaited-voters.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { RaftMessage, ReplicaKey, Voter } from '../../coordination/raft/message.ts'
import { createRaftNode, type RaftInitialState, type RaftStatus } from '../../coordination/raft/raft-node.ts'
import { limits } from '../../runtime/limits.ts'
import type { PeerAddress, PeerServer } from '../../runtime/peers.ts'
import { CatchUp, type CatchUpView } from './catch-up.ts'
import { IncompatibleCluster, MetadataCorruption, NotController } from './errors.ts'
import { FeatureGuard, type FeatureGuardHost } from './feature-guard.ts'
import { type GuardedNode, HistoryConflict, HistoryGuard, RejoinRequired } from './history-guard.ts'
import { Leadership, type LeadershipHost } from './leadership.ts'
import { ImageApplier } from './log/image-applier.ts'
import { QuorumStateFile } from './log/quorum-state-file.ts'
import { RaftLog } from './log/raft-log.ts'
import { SnapshotManager } from './log/snapshot-manager.ts'
import type {
  ClusterQuorum,
  CommandHandler,
  CommandPayload,
  LeadershipListener,
  MetadataCommand,
  MetadataListener,
  QuorumStatus,
} from './metadata-quorum.ts'
import { OwnHoldings } from './own-holdings.ts'
import { describeQuorum } from './quorum-status.ts'
import { RaftDriver, type RaftDriverOwner } from './raft-driver.ts'
import type { ConfiguredVoter, QuorumStorage, QuorumWorld, RaftQuorumOptions } from './raft-quorum-options.ts'
import { RaftTimers } from './raft-timers.ts'
import { ControllerCalls } from './transport/controller-calls.ts'
import { DialTargets } from './transport/dial-targets.ts'
import { discoverPeer, greetPeer } from './transport/peer-discovery.ts'
import type { PeerCodec, PeerContext } from './transport/peer-frames.ts'
import { PeerLinks, type PeerLinksOwner } from './transport/peer-links.ts'
import { type NodeVersions, ownVersions } from './transport/peer-versions.ts'
import { ReplicaContacts } from './voters/replica-contacts.ts'
import type { VoterLog } from './voters/voter-log.ts'
import { KRAFT_VERSION } from './voters/voter-records.ts'

/** The state loaded from disk. */
export interface OpenedQuorum {
  readonly initialState: RaftInitialState
  readonly voters: VoterLog
  readonly image: MetadataImage
  readonly appliedOffset: number
  readonly bytesSinceSnapshot: number
  readonly codec: PeerCodec
}

export class RaftQuorum implements ClusterQuorum {
  readonly clusterId: string
  readonly #options: RaftQuorumOptions
  readonly #world: QuorumWorld
  readonly #self: ReplicaKey
  readonly #voters: VoterLog
  readonly #holdings: OwnHoldings
  readonly #guard: HistoryGuard
  readonly #features: FeatureGuard
  readonly #peerContext: PeerContext
  readonly #log: RaftLog
  readonly #stateFile: QuorumStateFile
  readonly #timers: RaftTimers
  readonly #links: PeerLinks
  readonly #targets: DialTargets
  readonly #snapshots: SnapshotManager
  readonly #contacts = new ReplicaContacts()
  readonly #applier: ImageApplier
  readonly #driver: RaftDriver
  readonly #calls: ControllerCalls
  readonly #leadership: Leadership
  readonly #catchUp: CatchUp
  readonly #lostListeners: Array<(nodeId: number) => void> = []
  readonly #leaderListeners: Array<(leaderId: number, leaderEpoch: number) => void> = []
  readonly #statusListeners: Array<(status: RaftStatus) => void> = []
  readonly #failureListeners: Array<(error: Error) => void> = []
  leaderContactMs = Number.NEGATIVE_INFINITY
  #server: PeerServer | null = null
  #failure: Error | null = null
  #stopped: Promise<void> | null = null

  constructor(options: RaftQuorumOptions, storage: QuorumStorage, world: QuorumWorld, opened: OpenedQuorum) {
    this.clusterId = options.clusterId
    this.#options = options
    this.#world = world
    this.#self = opened.initialState.self
    this.#voters = opened.voters
    this.#holdings = new OwnHoldings(options, world.clock, opened.voters, {
      image: () => this.image,
      hasRival: () => this.#guard.hasRival,
    })
    this.#guard = new HistoryGuard(options, world, opened.voters, this.#guardedNode())

    const { clusterId, tls, clocks, versions = ownVersions() } = options
    this.#features = new FeatureGuard(versions.features, this.#featureGuardHost())
    const hello = { clusterId, sender: this.#self, versions }
    const gate = this.#features.around(this.#guard)
    this.#peerContext = {
      hello,
      codec: opened.codec,
      gate,
      tls,
      clocks,
      holdings: () => this.#holdings.forHello(),
    }

    this.#log = new RaftLog(storage.log, world, {
      written: () => this.#applier.wake(),
      persisted: (endOffset) => this.#driver.receive({ type: 'log-persisted', endOffset }),
      rolledBack: (fromOffset) => this.#leadership.onRolledBack(fromOffset),
      failed: (reason) => this.#fail(new Error(`Cannot write the metadata log: ${reason}`)),
      corrupted: (reason) => this.#fail(new MetadataCorruption(storage.folder, reason, false)),
    })
    this.#stateFile = new QuorumStateFile(world, storage.folder, (error) => this.#fail(error))
    this.#timers = new RaftTimers(world, options.timeouts, (timer) =>
      this.#driver.receive({ type: 'timer', timer }),
    )

    this.#links = new PeerLinks(world, this.#peerContext, this.#linksOwner())
    this.#targets = new DialTargets(this.#links, options.voters, opened.voters)
    const { snapshot } = opened.initialState
    this.#snapshots = new SnapshotManager(
      world,
      storage,
      this.#log,
      options,
      snapshot,
      opened.bytesSinceSnapshot,
    )

    this.#leadership = new Leadership(world, this.#leadershipHost())
    const { proposals } = this.#leadership
    this.#applier = new ImageApplier(this.#log, proposals, opened.image, opened.appliedOffset, {
      onApplied: (offset, sizeBytes) => this.#onApplied(offset, sizeBytes),
      onFailed: (error) => this.#fail(error),
    })

    this.#driver = new RaftDriver({
      machine: createRaftNode(opened.initialState),
      self: this.#self,
      world,
      log: this.#log,
      stateFile: this.#stateFile,
      timers: this.#timers,
      links: this.#links,
      snapshots: this.#snapshots,
      voters: this.#voters,
      contacts: this.#contacts,
      historyToWrite: () => this.#guard.historyToWrite(),
      owner: this.#driverOwner(),
    })
    this.#calls = new ControllerCalls(world, this.#peerContext, this.#controllerView())
    this.#catchUp = new CatchUp(() => this.#catchUpView())
  }

  #guardedNode(): GuardedNode {
    return {
      status: () => this.#driver.status,
      holdings: () => this.#holdings.current(),
      isCaughtUp: () => this.#catchUp.isDone,
      hasController: () =>
        this.#leadership.isLeader ||
        this.#world.clock.monotonicMs() - this.leaderContactMs <= limits.quorumSilenceMs,
      leave: (reason) => this.#fail(reason),
    }
  }

  #linksOwner(): PeerLinksOwner {
    return {
      received: (from, message) => this.#onMessage(from, message),
      connected: (peer) => {
        this.#driver.receive({ type: 'connected', peer })
        this.#leadership.maybeActivate()
      },
      disconnected: (peer) => {
        this.#driver.receive({ type: 'disconnected', peer })
        for (const listener of this.#lostListeners) listener(peer)
        if (!this.#hasConnectedVoter()) this.#leadership.transfer.end()
      },
    }
  }

  #onMessage(from: ReplicaKey, message: RaftMessage): void {
    const { clock } = this.#world
    this.#contacts.record(from, message, this.#driver.status.log.endOffset, clock.wallMs())
    if (message.type === 'append-request') {
      this.leaderContactMs = clock.monotonicMs()
      this.#catchUp.onLeaderHighWatermark(message.epoch, message.highWatermark)
    }
    if (message.type === 'leader-hint') this.#targets.onLeaderHint(message)
    this.#driver.receive({ type: 'message', from: from.id, message })
  }

  #featureGuardHost(): FeatureGuardHost {
    return {
      voterIds: () => [...new Set([...this.#voters.current, ...this.#options.voters].map(({ id }) => id))],
      leave: (reason) => this.#fail(reason),
    }
  }

  #leadershipHost(): LeadershipHost {
    return {
      nodeId: this.#self.id,
      log: this.#log,
      applier: () => this.#applier,
      status: () => this.#driver.status,
      receive: (event) => this.#driver.receive(event),
      hasConnectedVoter: () => this.#hasConnectedVoter(),
      areAllVotersConnected: () =>
        this.#voters.current.every(({ id }) => id === this.#self.id || this.#links.isConnected(id)),
      checkFeatures: () => this.#features.check(this.image),
      onActivated: () => this.#calls.onControllerChanged(),
    }
  }

  #controllerView() {
    const quorum = this
    return {
      get leaderId(): number | null {
        return quorum.#failure === null ? quorum.#driver.status.leaderId : null
      },
      get epoch(): number {
        return quorum.#driver.status.epoch
      },
      get isActive(): boolean {
        return quorum.isActive
      },
      addressOf: (nodeId: number): PeerAddress | null => this.#links.addressOf(nodeId),
      versionsOf: (nodeId: number): NodeVersions | null => this.#links.versionsOf(nodeId),
      onCallFailed: (nodeId: number): void => void this.#links.verifyDial(nodeId),
    }
  }

  /** Listens for peers, connects to the voters and starts Raft. Rejects if it cannot listen. */
  async start(): Promise<void> {
    const { listener, tls } = this.#options
    await this.#reviewConfiguredVoters()
    if (listener !== null && this.#failure === null) {
      const handlers = {
        accept: (stream: Parameters<PeerLinks['accept']>[0]) => this.#links.accept(stream),
        onCall: (request: Buffer) => this.#calls.handleCall(request),
      }
      this.#server = await this.#world.peers.serve(listener.host, listener.port, handlers, tls)
    }
    if (this.#stopped !== null || this.#failure !== null) {
      await this.#server?.close()
      return
    }
    this.#targets.update()
    this.#driver.start()
  }

  /** A sole voter elects itself at once. If the config names other voters, it first checks that they have no cluster. */
  async #reviewConfiguredVoters(): Promise<void> {
    if (this.#voters.current.some(({ id }) => id !== this.#self.id)) return
    const others = this.#options.voters.filter(({ id }) => id !== this.#self.id)
    for (const peer of await Promise.all(
      others.map((voter) => discoverPeer(this.#world, this.#peerContext, voter)),
    ))
      if (peer !== null) this.#peerContext.gate.review(peer.hello, peer.claim, true)
    if (!(this.#failure instanceof HistoryConflict)) return

    const { codec, hello, tls } = this.#peerContext
    const greeting = codec.encodeHello({ ...hello, holdings: this.#holdings.current() }, this.#guard.claim)
    await Promise.all(others.map((voter) => greetPeer(this.#world, tls, voter, greeting)))
  }

  async discoverVoters(): Promise<ConfiguredVoter[]> {
    const known = [...this.#options.voters, ...this.#voters.current.flatMap(({ endpoints }) => endpoints)]
    const addresses = (this.#options.bootstrapServers ?? []).filter(
      ({ host, port }) => !known.some((one) => one.host === host && one.port === port),
    )
    const found = await Promise.all(
      addresses.map(async (address) => {
        const peer = await discoverPeer(this.#world, this.#peerContext, address)
        const isRefused =
          peer === null || this.#peerContext.gate.review(peer.hello, peer.claim, true) !== null
        return isRefused ? [] : [{ id: peer.hello.sender.id, ...address }]
      }),
    )
    return found.flat()
  }

  get awaitsVoters(): boolean {
    return this.#holdings.awaitsVoters
  }

  get voterCounts(): VoterCounts {
    return this.#holdings.voterCounts
  }

  historyProblems(): string[] {
    const isMarked = hasAwaitedVotersMark(this.image)
    const joinedIds = this.#voters.current.map(({ id }) => id)
    const absentIds = isMarked
      ? this.#options.voters.map(({ id }) => id).filter((id) => !joinedIds.includes(id))
      : []
    const memberIds = [...new Set([...joinedIds, ...this.image.brokers.keys()])].sort((a, b) => a - b)
    return [
      isMarked ? awaitedVotersProblem(this.voterCounts, absentIds, this.awaitsVoters) : null,
      this.#guard.conflictProblem(memberIds, absentIds),
    ].filter((problem) => problem !== null)
  }

  get image(): MetadataImage {
    return this.#applier.image
  }

  get history(): ClusterHistory | null {
    const { history, isCommitted } = this.#guard.claim
    return isCommitted ? history : null
  }

  get peerVersions(): ReadonlyMap<number, NodeVersions> {
    return this.#links.versions
  }

  get appliedOffset(): number {
    return this.#applier.appliedOffset
  }

  get isActive(): boolean {
    return this.#leadership.proposals.isActive
  }

  get activeEpoch(): number {
    return this.isActive ? this.#leadership.epoch : -1
  }

  get failure(): Error | null {
    return this.#failure
  }

  /** Null if the node does not listen for peers. */
  get listeningPort(): number | null {
    return this.#server?.port ?? null
  }

  get status(): QuorumStatus {
    const { status } = this.#driver
    // A node that has left the quorum no longer knows the leader.
    return describeQuorum(this.#failure === null ? status : { ...status, leaderId: null, progress: [] }, {
      self: this.#self,
      appliedOffset: this.appliedOffset,
      kraftVersion: this.#voters.loggedBefore(this.appliedOffset) === null ? 0 : KRAFT_VERSION,
      returningVoters: this.#voters.returning,
      nowMs: this.#world.clock.wallMs(),
      contacts: this.#contacts,
      peers: this.#links,
    })
  }

  submit<Reply>(command: MetadataCommand<Reply>): Promise<Reply> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    if (!this.#leadership.isLeader || this.#stopped !== null) return Promise.reject(this.#notController())
    return this.#leadership.submit(command)
  }

  get brokenLinks(): readonly BrokenLinkReport[] {
    return this.#links.brokenLinks
  }

  get callerIds(): readonly number[] {
    return this.#links.callerIds
  }

  listen(listener: MetadataListener): void {
    this.#applier.listen(listener)
  }

  follow(listener: MetadataListener): Promise<void> {
    return this.#applier.follow(listener)
  }

  onLeadership(listener: LeadershipListener): void {
    this.#leadership.listen(listener)
  }

  onLeaderKnown(listener: (leaderId: number, leaderEpoch: number) => void): void {
    this.#leaderListeners.push(listener)
  }

  onStatus(listener: (status: RaftStatus) => void): void {
    this.#statusListeners.push(listener)
  }

  onPeerLost(listener: (nodeId: number) => void): void {
    this.#lostListeners.push(listener)
  }

  onFailed(listener: (error: Error) => void): void {
    this.#failureListeners.push(listener)
  }

  whenApplied(offset: number, nodeIds: () => Iterable<number>, deadlineMs: number): Promise<void> {
    return this.#leadership.whenApplied(offset, nodeIds, deadlineMs)
  }

  callController(payload: CommandPayload, deadlineMs: number): Promise<Buffer> {
    return this.#calls.call(payload, deadlineMs)
  }

  serveCommands(handler: CommandHandler): void {
    this.#calls.serve(handler)
  }

  changeVoters(voters: readonly Voter[]): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    if (!this.isActive || this.#stopped !== null) return Promise.reject(this.#notController())
    return this.#leadership.voterChanges.propose(voters)
  }

  whenCaughtUp(): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure)
    if (this.#stopped !== null && !this.#catchUp.isDone)
      return Promise.reject(this.#notController('this node is shutting down'))
    return this.#catchUp.wait()
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  async transferLeadership(to: number | null = null): Promise<void> {
    if (this.#canTransfer()) await this.#leadership.transferLeadership(to)
  }

  #canTransfer(): boolean {
    return this.#leadership.isLeader && this.#hasConnectedVoter() && this.#failure === null
  }

  async #stop(): Promise<void> {
    if (this.#canTransfer()) await this.#leadership.transferLeadership()
    this.#close(this.#notController('this node is shutting down'))
    await this.#server?.close()
    this.#world.peers.close()
  }

  #hasConnectedVoter(): boolean {
    return this.#voters.current.some(({ id }) => this.#links.isConnected(id))
  }

  #close(error: Error): void {
    this.#driver.stop()
    this.#timers.stop()
    this.#applier.stop()
    this.#log.close()
    this.#stateFile.close()
    this.#leadership.close(error)
    this.#links.close()
    this.#calls.close()
    this.#catchUp.fail(error)
  }

  #notController(reason?: string): NotController {
    const leaderId = this.#driver.status.leaderId ?? -1
    return reason === undefined ? new NotController(leaderId) : new NotController(leaderId, reason)
  }

  #catchUpView(): CatchUpView {
    const { epoch, leaderId } = this.#driver.status
    const { appliedOffset } = this.#applier
    const logEpoch = this.#log.epochBefore(appliedOffset)
    return {
      // The first leader of a new log is active before its history is committed.
      isActive: this.isActive && this.history !== null,
      epoch,
      otherLeaderId: leaderId === this.#self.id ? null : leaderId,
      appliedOffset,
      appliedEpoch: logEpoch < 0 ? this.#snapshots.epochAt(appliedOffset) : logEpoch,
    }
  }

  #onApplied(offset: number, sizeBytes: number): void {
    this.#snapshots.onApplied(sizeBytes)
    this.#driver.receive({ type: 'applied', offset })
    this.#leadership.maybeActivate()
    this.#onProgress()
    if (this.#failure === null) this.#writeSnapshotIfDue(offset)
  }

  #writeSnapshotIfDue(offset: number): void {
    const voters = this.#voters.loggedBefore(offset)
    this.#snapshots
      .writeIfDue(this.image, offset, voters, () => this.#guard.historyToWrite())
      .then(
        (snapshot) => {
          if (snapshot === null) return
          const logStartOffset = this.#log.startOffset
          this.#voters.prune(logStartOffset)
          this.#driver.receive({
            type: 'snapshot-written',
            snapshot,
            logStartOffset,
            voters: voters ?? this.#voters.current,
          })
        },
        (error: unknown) => this.#fail(toError(error)),
      )
  }

  #driverOwner(): RaftDriverOwner {
    return {
      onCommitted: (offset) => {
        this.#applier.commit(offset)
        // Send the new high watermark to the followers first, so that they apply in parallel.
        this.#world.clock.endOfTurn(() => this.#applier.wake())
      },
      onElected: (epoch, beginOffset) => this.#leadership.onElected(epoch, beginOffset),
      onResigned: () => this.#leadership.onResigned(),
      onLeaderKnown: (leaderId, epoch) => {
        if (leaderId !== null) this.#targets.onLeaderKnown(leaderId)
        for (const listener of this.#leaderListeners) listener(leaderId ?? -1, epoch)
        this.#calls.onControllerChanged()
      },
      onSnapshotInstalling: () => this.#applier.hold(),
      onSnapshotInstalled: (snapshot) => {
        if (snapshot === null) this.#applier.release()
        else this.#applier.replace(snapshot.image, snapshot.id.endOffset)
      },
      onVotersChanged: () => this.#targets.update(),
      onVoterChangeSettled: (token, refusal) => this.#leadership.voterChanges.onSettled(token, refusal),
      onEventsProcessed: () => this.#onProgress(),
      onFailed: (error) => this.#fail(error),
    }
  }

  #onProgress(): void {
    if ((this.#features.hasStarted || this.#catchUp.isDone) && !this.#features.check(this.image)) return
    this.#leadership.maybeComplete()
    for (const listener of this.#statusListeners) listener(this.#driver.status)
    this.#catchUp.maybeComplete()
    this.#leadership.transfer.maybeStart()
  }

  #fail(error: Error): void {
    if (this.#failure !== null || this.#stopped !== null) return
    this.#failure = error
    if (
      ![RejoinRequired, HistoryConflict, MetadataCorruption, IncompatibleCluster].some(
        (expected) => error instanceof expected,
      )
    )
      this.#world.log.error('This node has left the metadata quorum', { error: error.stack ?? error.message })
    this.#close(error)
    this.#server?.close().catch((closing: unknown) => {
      this.#world.log.warn('Cannot close the controller listener', { reason: String(closing) })
    })
    for (const listener of this.#failureListeners) listener(error)
  }
}
