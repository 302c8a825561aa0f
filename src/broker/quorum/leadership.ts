/**
 * The leader's side of the metadata quorum: activation, pending commands, resignation and leadership transfer.
 *
 * A node leads from its LeaderChange record on. It becomes the active controller once it has applied everything before
 * that record, which includes all that earlier leaders committed. Only the active controller decides commands.
 */
import type { MetadataRecord } from '../../coordination/metadata/record.ts'
import type { FinalizedLevels } from '../../coordination/metadata/record-versions.ts'
import type { RaftEvent } from '../../coordination/raft/event.ts'
import type { RaftStatus } from '../../coordination/raft/raft-node.ts'
import type { Timer } from '../../runtime/clock.ts'
import { AppliedWaiters } from './applied-waiters.ts'
import { CommandsInDoubt } from './commands-in-doubt.ts'
import { NotController } from './errors.ts'
import { LeadershipTransfer } from './leadership-transfer.ts'
import type { ImageApplier } from './log/image-applier.ts'
import { decisionBatch } from './log/metadata-batches.ts'
import type { RaftLog } from './log/raft-log.ts'
import type { LeadershipListener, MetadataCommand } from './metadata-quorum.ts'
import { Proposals } from './proposals.ts'
import type { QuorumWorld } from './raft-quorum-options.ts'
import { VoterChanges } from './voters/voter-changes.ts'

/**
 * How long the first leader of a new cluster waits for the other voters. The initial feature levels depend on
 * their handshakes.
 */
const FIRST_START_WAIT_MS = 1_500

export interface LeadershipHost {
  readonly nodeId: number
  readonly log: RaftLog
  applier(): ImageApplier
  status(): RaftStatus
  /** Passes an event to the Raft node. */
  receive(event: RaftEvent): void
  /** Whether this node is connected to another voter. */
  hasConnectedVoter(): boolean
  areAllVotersConnected(): boolean
  /** Returns false, and leaves the quorum, if this node does not support the finalized feature levels. */
  checkFeatures(): boolean
  onActivated(): void
}

export class Leadership {
  readonly proposals: Proposals
  readonly voterChanges: VoterChanges
  readonly transfer: LeadershipTransfer
  readonly #world: QuorumWorld
  readonly #host: LeadershipHost
  readonly #inDoubt: CommandsInDoubt
  readonly #appliedWaiters: AppliedWaiters
  readonly #listeners: LeadershipListener[] = []
  #epoch = -1
  /** The offset of the LeaderChange record. */
  #beginOffset = -1
  #isAnnounced = false
  #firstStartWait: Timer | null = null
  /** The last epoch in which an append failed on a full disk. */
  #diskFullEpoch = -1

  constructor(world: QuorumWorld, host: LeadershipHost) {
    this.#world = world
    this.#host = host
    this.proposals = new Proposals({
      endOffset: () => host.log.endOffset,
      append: (records, features) => this.#append(records, features),
    })
    this.voterChanges = new VoterChanges((event) => host.receive(event))
    this.transfer = new LeadershipTransfer(world.clock)
    this.#inDoubt = new CommandsInDoubt(world.clock, host.log)
    this.#appliedWaiters = new AppliedWaiters(world.clock, (nodeId) => this.#appliedOffsetOf(nodeId))
  }

  get isLeader(): boolean {
    return this.#epoch >= 0
  }

  /** -1 unless this node leads. */
  get epoch(): number {
    return this.#epoch
  }

  /** Calls `lead` at once if this node is active. Every `lead` is followed by a `resign`. */
  listen(listener: LeadershipListener): void {
    this.#listeners.push(listener)
    if (this.#isAnnounced) listener.lead(this.#epoch)
  }

  submit<Reply>(command: MetadataCommand<Reply>): Promise<Reply> {
    const reply = this.proposals.submit(command)
    // A command without records triggers no commit, so nothing else would complete it.
    this.#host.applier().wake()
    return reply
  }

  whenApplied(offset: number, nodeIds: () => Iterable<number>, deadlineMs: number): Promise<void> {
    return this.isLeader ? this.#appliedWaiters.wait(offset, nodeIds, deadlineMs) : Promise.resolve()
  }

  onElected(epoch: number, beginOffset: number): void {
    this.#epoch = epoch
    this.#beginOffset = beginOffset
    if (beginOffset === 0 && !this.#host.areAllVotersConnected())
      this.#firstStartWait = this.#world.clock.schedule(FIRST_START_WAIT_MS, () => {
        this.#firstStartWait = null
        this.maybeActivate()
      })
    this.#world.clock.endOfTurn(() => this.maybeActivate())
  }

  maybeActivate(): void {
    const applier = this.#host.applier()
    const offset = applier.appliedOffset
    if (!this.isLeader || this.#isAnnounced || offset < this.#beginOffset) return
    if (this.#firstStartWait !== null && !this.#host.areAllVotersConnected()) return
    if (!this.#host.checkFeatures()) return
    this.#isAnnounced = true
    applier.decidesFrom(offset)
    this.proposals.activate(applier.image)
    for (const listener of this.#listeners) listener.lead(this.#epoch)
    this.#host.onActivated()
  }

  /** Completes the commands and waiters that the latest progress has settled. */
  maybeComplete(): void {
    this.#inDoubt.maybeComplete(this.#host.applier().appliedOffset)
    this.#appliedWaiters.maybeComplete()
  }

  /** The disk is full, and the log has rolled back to `fromOffset`. Another voter may have space, so try to transfer. */
  onRolledBack(fromOffset: number): void {
    this.proposals.onRolledBack(fromOffset, this.#host.applier().image)
    const { role, epoch } = this.#host.status()
    if (role === 'leader' && this.#host.hasConnectedVoter() && this.#shouldTransferOnFullDisk(epoch)) {
      // Further appends would leave the followers with different logs, and the successor could lose the election.
      this.proposals.hold()
      void this.transferLeadership().then(() => this.#resumeProposals())
    } else this.#resumeProposals()
  }

  /** Resolves when this node has resigned or the transfer has failed. */
  transferLeadership(to: number | null = null): Promise<void> {
    return this.transfer.wait(
      () => this.proposals.areCommitted(this.#host.applier().highWatermark),
      () => this.#host.receive({ type: 'transfer-leadership', to }),
    )
  }

  onResigned(): void {
    const wasActive = this.proposals.isActive
    const applier = this.#host.applier()
    const leaderId = this.#host.status().leaderId ?? -1
    applier.decidesFrom(null)
    this.#inDoubt.add(this.proposals.resign(applier.highWatermark, leaderId), this.#epoch)
    this.voterChanges.fail(new NotController(leaderId, 'leadership was lost before the change was committed'))
    this.#endTerm()
    // Only the leader learns the applied offsets of other nodes.
    this.#appliedWaiters.release()
    if (wasActive) this.#world.log.info('This node is no longer the active controller')
    this.transfer.end()
  }

  /** Rejects everything that is pending. */
  close(error: Error): void {
    this.#endTerm()
    this.proposals.fail(error)
    this.#inDoubt.reject(error)
    this.voterChanges.fail(error)
    this.#appliedWaiters.release()
  }

  #append(records: readonly MetadataRecord[], features: FinalizedLevels) {
    const batch = decisionBatch(records, this.#world.clock.wallMs(), features)
    const appended = this.#host.log.appendDecision(batch, this.#epoch, (span) =>
      this.#host.receive({ type: 'appended', span }),
    )
    return { appended, sizeBytes: batch.length }
  }

  /**
   * A leader that could not write its LeaderChange record tries once more first. Otherwise leadership would rotate
   * without a pause when every disk is full.
   */
  #shouldTransferOnFullDisk(epoch: number): boolean {
    const isSecondTry = this.#diskFullEpoch === epoch
    this.#diskFullEpoch = epoch
    return this.isLeader || isSecondTry
  }

  #resumeProposals(): void {
    this.proposals.release()
    // As in `submit`, nothing else would complete a command without records.
    this.#host.applier().wake()
  }

  #endTerm(): void {
    const wasAnnounced = this.#isAnnounced
    this.#firstStartWait?.cancel()
    this.#firstStartWait = null
    this.#epoch = -1
    this.#isAnnounced = false
    if (wasAnnounced) for (const listener of this.#listeners) listener.resign()
  }

  #appliedOffsetOf(nodeId: number): number {
    if (nodeId === this.#host.nodeId) return this.#host.applier().appliedOffset
    return this.#host.status().progress.find(({ replica }) => replica.id === nodeId)?.appliedOffset ?? -1
  }
}
