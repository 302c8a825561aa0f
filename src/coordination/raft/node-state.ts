/**
 * The state that all Raft roles share: epoch, vote, log, voters and pending effects.
 *
 * It enforces the invariants of Raft §5. The epoch never decreases, and the node votes once per epoch. A
 * message is sent only after the state it reflects is synced. The high watermark never decreases, and nothing
 * below it is truncated.
 */
import { assert } from '../../common/assert.ts'
import { DurableGate } from './durable-gate.ts'
import type { RaftEffect, TimerWait } from './effect.ts'
import { EpochLog } from './epoch-log.ts'
import type { DurableState } from './event.ts'
import { raftLimits } from './limits.ts'
import type { EntrySpan, RaftMessage, ReplicaKey, SnapshotId, Voter } from './message.ts'
import type { RaftInitialState } from './raft-machine.ts'
import { VoterHistory } from './voter-history.ts'
import { isVoter } from './voter-set.ts'

/**
 * A log that ends before its snapshot was left by a crash during installation, so the snapshot replaces it.
 */
function initialLog({ spans, snapshot, logStartOffset }: RaftInitialState): EpochLog {
  const endOffset = spans.at(-1)?.endOffset ?? logStartOffset
  if (snapshot !== null && snapshot.endOffset > endOffset) {
    return new EpochLog(snapshot.endOffset, snapshot.epoch, [])
  }
  const startEpoch = snapshot?.endOffset === logStartOffset ? snapshot.epoch : null
  return new EpochLog(logStartOffset, startEpoch, spans)
}

/** A snapshot without voters does not override the earlier voter set. */
function initialVoterHistory({ voters }: RaftInitialState): VoterHistory {
  const named = voters.filter((entry) => entry.offset < 0 || entry.voters.length > 0)
  return new VoterHistory(named.sort((a, b) => a.offset - b.offset))
}

export function isSameSnapshot(a: SnapshotId, b: SnapshotId): boolean {
  return a.endOffset === b.endOffset && a.epoch === b.epoch
}

export class CommittedEntryConflict extends Error {
  readonly offset: number

  constructor(offset: number) {
    super(`committed entries are never truncated, but the leader lacks the one at offset ${offset}`)
    this.offset = offset
  }
}

export class NodeState {
  readonly self: ReplicaKey
  readonly log: EpochLog
  readonly voters: VoterHistory
  readonly #gate = new DurableGate()
  readonly #connectedPeers = new Set<number>()
  #epoch: number
  /** The epoch in `quorum-state` at startup. */
  readonly #initialEpoch: number
  #votedFor: ReplicaKey | null
  #leaderId: number | null = null
  /** The epochs that this node has entered since it last knew a leader. Pre-vote keeps a node that is cut off from entering any. */
  #leaderlessEpochs = 0
  #persistedOffset: number
  #highWatermark: number
  readonly #initialCommitOffset: number
  #appliedOffset: number
  #snapshot: SnapshotId | null
  /** The partly received snapshot. It is tied to the epoch, because another leader's file may differ. */
  #incoming: { readonly epoch: number; readonly snapshot: SnapshotId; readonly position: number } | null =
    null
  #installing: SnapshotId | null = null
  /** Truncations in flight. Until they complete, a reported sync may refer to the log before them. */
  #pendingTruncations = 0
  /** The lowest pending truncation offset. Entries below it are unaffected. */
  #lowestTruncation = 0
  #effects: RaftEffect[] = []
  /** Written once at the end of the event, however often the epoch and vote changed during it. */
  #unwritten: DurableState | null = null

  constructor(initial: RaftInitialState) {
    this.self = initial.self
    this.log = initialLog(initial)
    this.voters = initialVoterHistory(initial)
    const { endOffset, epoch } = this.log.end
    // Entries may be synced before their epoch is. No message revealed that epoch, so there is no vote to
    // keep.
    this.#epoch = Math.max(initial.state.epoch, epoch)
    this.#initialEpoch = initial.state.epoch
    this.#votedFor = this.#epoch === initial.state.epoch ? initial.state.votedFor : null
    this.#persistedOffset = endOffset
    this.#highWatermark = Math.max(initial.snapshot?.endOffset ?? 0, this.log.startOffset)
    this.#appliedOffset = this.#highWatermark
    this.#initialCommitOffset = initial.commitOffset ?? 0
    this.#snapshot = initial.snapshot
    for (const { offset } of initial.voters) assert(offset < endOffset, 'every voter set is within the log')
  }

  get epoch(): number {
    return this.#epoch
  }

  get votedFor(): ReplicaKey | null {
    return this.#votedFor
  }

  /** The leader of this epoch, learned from its own messages; null if unknown or timed out. */
  get leaderId(): number | null {
    return this.#leaderId
  }

  /** How long a candidate and its voters wait for the election of this epoch. */
  get electionWait(): TimerWait {
    return { failedElections: Math.max(0, this.#leaderlessEpochs - 1) }
  }

  /** Whether this node may be in a doubled wait, for the election in which it has voted. */
  get hasLongWait(): boolean {
    return this.#votedFor !== null && this.#leaderlessEpochs > 1
  }

  /** The current log is synced up to this offset. */
  get persistedOffset(): number {
    return this.#persistedOffset
  }

  get highWatermark(): number {
    return this.#highWatermark
  }

  get appliedOffset(): number {
    return this.#appliedOffset
  }

  get snapshot(): SnapshotId | null {
    return this.#snapshot
  }

  /** The snapshot that is about to replace the log. Nothing is appended meanwhile. */
  get installing(): SnapshotId | null {
    return this.#installing
  }

  /** Whether the current epoch and vote are synced. */
  get isStateDurable(): boolean {
    return this.#unwritten === null && this.#gate.isOpen
  }

  /** Whether the current voter set contains this node's id and directory id. */
  get isVoter(): boolean {
    return isVoter(this.voters.current, this.self)
  }

  /**
   * Whether the node may start an election. Until its removal is known to be committed, it may hold the only
   * log that can commit the removal. It does not count its own vote then (Ongaro 2014, §4.2.2).
   */
  get mayLead(): boolean {
    return this.voters.possible(this.#highWatermark).some((voters) => isVoter(voters, this.self))
  }

  /** The peers with an open stream. */
  get connectedPeers(): ReadonlySet<number> {
    return this.#connectedPeers
  }

  /**
   * After the leader's death, the connected voter with the highest id starts the election at once. The others
   * back off, which avoids a split vote.
   */
  campaignsFirst(deadLeaderId: number | null): boolean {
    const isConnected = (id: number): boolean => id !== deadLeaderId && this.#connectedPeers.has(id)
    return this.voters.current.every(({ id }) => id <= this.self.id || !isConnected(id))
  }

  /** The quorum is new and all voters are connected, so there is no leader to wait for. */
  get isNewAndConnected(): boolean {
    const isNew = this.#epoch === 0 && this.log.endOffset === 0
    return isNew && this.voters.current.every(({ id }) => id === this.self.id || this.#connectedPeers.has(id))
  }

  onConnected(peer: number): void {
    if (this.#connectedPeers.size < raftLimits.observersMax) this.#connectedPeers.add(peer)
  }

  onDisconnected(peer: number): void {
    this.#connectedPeers.delete(peer)
  }

  emit(effect: RaftEffect): void {
    this.#effects.push(effect)
  }

  takeEffects(): readonly RaftEffect[] {
    if (this.#unwritten !== null) {
      this.#gate.onWriteRequested(this.#unwritten)
      this.emit({ type: 'persist-state', state: this.#unwritten })
      this.#unwritten = null
    }
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  /** Sends the message once the current epoch and vote are synced. */
  send(to: number, message: RaftMessage): void {
    const effect: RaftEffect = { type: 'send', to, message }
    if (this.isStateDurable) this.emit(effect)
    else this.#gate.withhold(effect, this.#unwritten !== null)
  }

  /** If the log has a newer epoch than `quorum-state`, persists it before any message reveals it. */
  persistEpochOfLog(): void {
    if (this.#epoch > this.#initialEpoch) this.#persist(null)
  }

  enterEpoch(epoch: number, votedFor: ReplicaKey | null, leaderId: number | null): void {
    assert(epoch > this.#epoch, 'the epoch never decreases')
    this.#epoch = epoch
    this.#leaderlessEpochs++
    this.#votedFor = votedFor
    this.#persist(leaderId)
  }

  vote(candidate: ReplicaKey): void {
    assert(this.#votedFor === null, 'a node votes once per epoch')
    this.#votedFor = candidate
    this.#persist(null)
  }

  onStatePersisted(state: DurableState): void {
    this.#effects.push(...this.#gate.onPersisted(state))
  }

  /** Notifies the host only of a change. */
  setLeader(leaderId: number | null, epochIsNew = false): void {
    if (this.#leaderId === leaderId && !epochIsNew) return
    this.#leaderId = leaderId
    if (leaderId !== null) this.#leaderlessEpochs = 0
    this.emit({ type: 'leader-known', leaderId, epoch: this.#epoch })
  }

  /** Appends the leader's entries on a follower. */
  append(spans: readonly EntrySpan[], batches: readonly Buffer[]): void {
    for (const span of spans) this.log.append(span)
    this.emit({ type: 'append', batches, endOffset: this.log.endOffset })
  }

  /** Throws if the entry at `offset` is known to be committed. The leader's disk, or a voter's, must then have lost it. */
  checkReplaceable(offset: number): void {
    if (offset < Math.max(this.#highWatermark, this.#initialCommitOffset))
      throw new CommittedEntryConflict(offset)
  }

  truncate(offset: number): void {
    this.checkReplaceable(offset)
    this.log.truncate(offset)
    this.voters.truncate(offset)
    this.#persistedOffset = Math.min(this.#persistedOffset, offset)
    this.#lowestTruncation =
      this.#pendingTruncations === 0 ? offset : Math.min(this.#lowestTruncation, offset)
    this.#pendingTruncations++
    this.emit({ type: 'truncate', offset })
  }

  onTruncated(): void {
    assert(this.#pendingTruncations > 0, 'a completed truncation was requested')
    this.#pendingTruncations--
  }

  onLogPersisted(endOffset: number): void {
    const isWithinLog = endOffset <= this.log.endOffset
    // While a truncation or installation is in flight, the sync may refer to the log before or after it.
    assert(
      isWithinLog || this.#pendingTruncations > 0 || this.#installing !== null,
      'the synced offset is within the log',
    )
    if (this.#installing !== null && !isWithinLog) return
    const syncedOffset =
      this.#pendingTruncations === 0 ? endOffset : Math.min(endOffset, this.#lowestTruncation)
    this.#persistedOffset = Math.max(this.#persistedOffset, syncedOffset)
  }

  /** Returns whether the applied offset advanced. */
  onApplied(offset: number): boolean {
    assert(offset <= this.#highWatermark, 'only committed entries are applied')
    if (offset <= this.#appliedOffset) return false
    this.#appliedOffset = offset
    return true
  }

  advanceHighWatermark(offset: number): boolean {
    if (offset <= this.#highWatermark) return false
    assert(offset <= this.log.endOffset, 'the high watermark is within the log')
    this.#highWatermark = offset
    this.emit({ type: 'advance-high-watermark', offset })
    return true
  }

  /** A local snapshot that completes late may be older than one installed from the leader. */
  onSnapshotWritten(snapshot: SnapshotId, logStartOffset: number): void {
    assert(snapshot.endOffset <= this.#highWatermark, 'a snapshot holds only committed entries')
    assert(logStartOffset <= snapshot.endOffset, 'a snapshot covers the deleted part of the log')
    if (snapshot.endOffset > (this.#snapshot?.endOffset ?? -1)) this.#snapshot = snapshot
    this.log.advanceStartOffset(logStartOffset)
    this.voters.prune(logStartOffset)
  }

  /** The bytes of `snapshot` received from this epoch's leader. The count survives role changes. */
  receivedBytes(snapshot: SnapshotId): number {
    const incoming = this.#incoming
    if (incoming?.epoch !== this.#epoch || !isSameSnapshot(incoming.snapshot, snapshot)) return 0
    return incoming.position
  }

  storeChunk(snapshot: SnapshotId, bytes: Buffer): void {
    const position = this.receivedBytes(snapshot)
    this.emit({ type: 'keep-chunk', snapshot, position, bytes })
    this.#incoming = { epoch: this.#epoch, snapshot, position: position + bytes.length }
  }

  install(snapshot: SnapshotId): void {
    assert(this.#installing === null, 'one snapshot is installed at a time')
    this.#incoming = null
    this.#installing = snapshot
    this.emit({ type: 'install-snapshot', snapshot })
  }

  /**
   * Returns the requested snapshot. `snapshot` is null if the installation failed and left the log unchanged.
   */
  onSnapshotInstalled(snapshot: SnapshotId | null, voters: readonly Voter[]): SnapshotId {
    const requested = this.#installing
    assert(requested !== null, 'an installed snapshot was requested')
    this.#installing = null
    if (snapshot === null) return requested
    assert(snapshot.endOffset === requested.endOffset, 'the installed snapshot is the requested one')
    this.#snapshot = snapshot
    this.log.reset(snapshot)
    this.voters.reset(snapshot.endOffset, voters)
    this.#persistedOffset = snapshot.endOffset
    this.advanceHighWatermark(snapshot.endOffset)
    return requested
  }

  /**
   * The leader id is written only along with an epoch or vote, because neither safety nor failover time
   * depends on it.
   */
  #persist(leaderId: number | null): void {
    this.#unwritten = { epoch: this.#epoch, votedFor: this.#votedFor, leaderId }
  }
}
