/**
 * Executes a Raft node's effects in order: disk writes, messages and timers.
 *
 * Results return to the state machine as events, never in the middle of another event. A corrupt entry or an
 * impossible event makes this node leave the quorum. The driver interprets no entries except voter sets.
 */
import { toError } from '../../common/errors.ts'
import type { ClusterHistory } from '../../coordination/cluster-history.ts'
import type { RaftEffect } from '../../coordination/raft/effect.ts'
import type { RaftEvent } from '../../coordination/raft/event.ts'
import type { EntrySpan, ReplicaKey } from '../../coordination/raft/message.ts'
import { CommittedEntryConflict } from '../../coordination/raft/node-state.ts'
import type { RaftMachine, RaftStatus } from '../../coordination/raft/raft-node.ts'
import { limits } from '../../runtime/limits.ts'
import type { LogSlice } from '../../storage/log/read/read-outcome.ts'
import { lostMetadataError } from './errors.ts'
import {
  checkedSpans,
  endOffsetOf,
  leaderChangeBatch,
  type VotersAt,
  votersBatch,
  votersIn,
} from './log/metadata-batches.ts'
import type { QuorumStateFile } from './log/quorum-state-file.ts'
import type { RaftLog } from './log/raft-log.ts'
import type { LoadedSnapshot, SnapshotManager } from './log/snapshot-manager.ts'
import type { QuorumWorld } from './raft-quorum-options.ts'
import type { RaftTimers } from './raft-timers.ts'
import { LargeAppendScheduler } from './transport/large-append-scheduler.ts'
import type { PeerLinks } from './transport/peer-links.ts'
import type { ReplicaContacts } from './voters/replica-contacts.ts'
import type { VoterLog } from './voters/voter-log.ts'

/** Timeout for probing a peer whose stream has closed. */
const PEER_PROBE_MS = 200

export interface RaftDriverOwner {
  /** Entries below `offset` are committed. */
  onCommitted(offset: number): void
  /** This node leads, and the first entry of its epoch is written at `beginOffset`. */
  onElected(epoch: number, beginOffset: number): void
  onResigned(): void
  onLeaderKnown(leaderId: number | null, epoch: number): void
  /** A snapshot is about to replace the log. `onSnapshotInstalled` follows, with null on failure. */
  onSnapshotInstalling(): void
  onSnapshotInstalled(snapshot: LoadedSnapshot | null): void
  onVotersChanged(): void
  onVoterChangeSettled(
    token: number,
    rejection: Extract<RaftEffect, { type: 'voters-refused' }>['reason'] | null,
  ): void
  /** All effects of a batch of events have been started. */
  onEventsProcessed(): void
  onFailed(error: Error): void
}

export interface RaftDriverParts {
  readonly machine: RaftMachine
  readonly self: ReplicaKey
  readonly world: QuorumWorld
  readonly log: RaftLog
  readonly stateFile: QuorumStateFile
  readonly timers: RaftTimers
  readonly links: PeerLinks
  readonly snapshots: SnapshotManager
  readonly voters: VoterLog
  readonly contacts: ReplicaContacts
  readonly historyToWrite: () => ClusterHistory | null
  readonly owner: RaftDriverOwner
}

type Effect<T extends RaftEffect['type']> = Extract<RaftEffect, { type: T }>

export class RaftDriver {
  readonly #parts: RaftDriverParts
  readonly #largeAppends: LargeAppendScheduler
  #events: RaftEvent[] = []
  #isRunning = false
  #isStopped = false

  constructor(parts: RaftDriverParts) {
    this.#parts = parts
    this.#largeAppends = new LargeAppendScheduler(parts.world.clock)
  }

  get status(): RaftStatus {
    return this.#parts.machine.status
  }

  start(): void {
    this.#run(() => this.#parts.machine.start())
  }

  stop(): void {
    this.#isStopped = true
    this.#events = []
  }

  /** Queues the event behind the one that is being processed. */
  receive(event: RaftEvent): void {
    if (this.#isStopped) return
    this.#trackLargeAppends(event)
    this.#events.push(event)
    this.#run(() => [])
  }

  #trackLargeAppends(event: RaftEvent): void {
    if (event.type === 'connected' || event.type === 'disconnected')
      this.#largeAppends.onStreamReset(event.peer)
    else if (event.type === 'message' && event.message.type === 'append-response')
      this.#largeAppends.onResponse(event.from, event.message.round)
  }

  #run(first: () => readonly RaftEffect[]): void {
    if (this.#isRunning || this.#isStopped) return
    this.#isRunning = true
    try {
      for (const effect of first()) this.#execute(effect)
      for (let event = this.#events.shift(); event !== undefined; event = this.#events.shift()) {
        for (const effect of this.#parts.machine.receive(event)) this.#execute(effect)
      }
      this.#parts.owner.onEventsProcessed()
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#isRunning = false
    }
    // The owner's callback may have queued more events.
    if (this.#events.length > 0) this.#run(() => [])
  }

  #fail(error: unknown): void {
    this.stop()
    this.#parts.owner.onFailed(
      error instanceof CommittedEntryConflict ? lostMetadataError(error.offset) : toError(error),
    )
  }

  #execute(effect: RaftEffect): void {
    const { owner, links, log, timers } = this.#parts
    switch (effect.type) {
      case 'persist-state': {
        const { state } = effect
        this.#parts.stateFile.write(state, () => this.receive({ type: 'state-persisted', state }))
        return
      }
      case 'send':
        links.send(effect.to, effect.message)
        return
      case 'send-entries':
        this.#runInBackground(this.#sendEntries(effect))
        return
      case 'send-snapshot':
        this.#runInBackground(this.#sendSnapshot(effect))
        return
      case 'append':
        this.#append(effect)
        return
      case 'truncate':
        this.#truncate(effect.offset)
        return
      case 'keep-chunk':
        this.#parts.snapshots.writeChunk(effect.snapshot, effect.position, effect.bytes)
        return
      case 'install-snapshot':
        this.#runInBackground(this.#install(effect))
        return
      case 'advance-high-watermark':
        log.setHighWatermark(effect.offset)
        owner.onCommitted(effect.offset)
        return
      case 'lead':
        this.#lead(effect)
        return
      case 'resign':
        this.#largeAppends.reset()
        log.discardUnannounced()
        owner.onResigned()
        return
      case 'leader-known':
        owner.onLeaderKnown(effect.leaderId, effect.epoch)
        return
      case 'append-voters':
        this.#appendVoters(effect)
        return
      case 'voters-refused':
        owner.onVoterChangeSettled(effect.token, effect.reason)
        return
      case 'voters-committed':
        owner.onVoterChangeSettled(effect.token, null)
        return
      case 'probe':
        this.#runInBackground(this.#probe(effect.peer))
        return
      case 'set-timer':
        timers.set(effect.timer, effect.wait)
        return
      case 'cancel-timer':
        timers.cancel(effect.timer)
    }
  }

  /** A failure of background work is a bug or a failed disk. */
  #runInBackground(work: Promise<void>): void {
    work.catch((error: unknown) => {
      if (!this.#isStopped) this.#fail(error)
    })
  }

  #lead({ epoch, voters }: Effect<'lead'>): void {
    const { log, world, self, owner, contacts } = this.#parts
    const history = this.#parts.historyToWrite()
    contacts.clear()
    log.appendControl(
      () => leaderChangeBatch(self.id, this.status.voters, voters, world.clock.wallMs(), history),
      epoch,
      (span) => {
        this.#announce(span, { voters, history })
        owner.onElected(epoch, span.baseOffset)
      },
    )
  }

  #appendVoters({ voters }: Effect<'append-voters'>): void {
    const { log, world } = this.#parts
    const { voters: before, progress, epoch } = this.status
    // A removed voter that already replicates with a new directory id is only being replaced.
    const isRenewal = before.some(
      ({ id }) =>
        !voters.some((voter) => voter.id === id) &&
        progress.some(({ replica, isVoter }) => replica.id === id && !isVoter),
    )
    const history = this.#parts.historyToWrite()
    log.appendControl(
      () => votersBatch(voters, isRenewal, world.clock.wallMs(), history),
      epoch,
      (span) => this.#announce(span, { voters, isRenewal, history }),
    )
  }

  /** Reports a control batch that this node has written, with its voter set if it has one. */
  #announce(span: EntrySpan, set: Omit<VotersAt, 'offset'>): void {
    const { voters } = set
    // The history must be known before the entry is sent, because every message names it.
    if (voters.length > 0) this.#parts.voters.add({ ...set, offset: span.baseOffset })
    this.receive({ type: 'appended', span })
    if (voters.length === 0) return
    this.receive({ type: 'voters-appended', offset: span.baseOffset, voters })
    this.#parts.owner.onVotersChanged()
  }

  #append({ batches, endOffset }: Effect<'append'>): void {
    const { log, voters, owner } = this.#parts
    const { epoch } = this.status
    let end = -1
    for (const buffer of batches) {
      end = endOffsetOf(buffer)
      log.appendReplica(buffer, end, epoch)
      for (const set of votersIn(buffer)) {
        voters.add(set)
        this.receive({ type: 'voters-appended', ...set })
        owner.onVotersChanged()
      }
    }
    if (end !== endOffset) throw new Error(`Appended entries end at offset ${end}, expected ${endOffset}`)
  }

  #truncate(offset: number): void {
    const { log, voters, owner } = this.#parts
    voters.truncate(offset)
    owner.onVotersChanged()
    log.truncate(offset, () => this.receive({ type: 'truncated', endOffset: offset }))
  }

  /**
   * Waits for the end of the turn to include further appends. Large reads wait for their turn in
   * `LargeAppendScheduler`.
   */
  async #readEntries(effect: Effect<'send-entries'>): Promise<LogSlice | null> {
    const { to, previous, round } = effect
    const read = (): Promise<LogSlice | null> =>
      this.#parts.log.read(previous.endOffset, this.status.log.endOffset, limits.quorumEntriesBytesMax)
    await new Promise<void>((resolve) => this.#parts.world.clock.endOfTurn(resolve))
    const slice = await read()
    if (slice === null || slice.sizeBytes < limits.quorumLargeEntriesBytes) return slice
    const turn = this.#largeAppends.acquire(to, round)
    if (turn === null) return slice
    slice.release()
    await turn
    return read()
  }

  async #sendEntries(effect: Effect<'send-entries'>): Promise<void> {
    const { to, epoch, previous, round } = effect
    const { links, self } = this.#parts
    const slice = await this.#readEntries(effect)
    const { role, epoch: epochNow, highWatermark } = this.status
    const isStillLeader = role === 'leader' && epochNow === epoch && !this.#isStopped
    let endOffset = -1
    if (slice !== null && isStillLeader && slice.sizeBytes > 0 && slice.baseOffset === previous.endOffset) {
      const batches = slice.buffers
      const spans = checkedSpans(batches)
      if (spans === null) {
        slice.release()
        this.#parts.log.reportCorruption(`a batch from offset ${previous.endOffset} on is invalid`)
        return
      }
      const leaderId = self.id
      links.send(to, {
        type: 'append-request',
        epoch,
        leaderId,
        previous,
        spans,
        batches,
        highWatermark,
        round,
      })
      endOffset = slice.nextOffset
    } else this.#largeAppends.cancel(to, round)
    slice?.release()
    this.receive({ type: 'entries-sent', to, epoch, endOffset })
  }

  async #sendSnapshot({ to, epoch, snapshot, position }: Effect<'send-snapshot'>): Promise<void> {
    const { snapshots, links, self } = this.#parts
    const chunk = await snapshots.readChunk(snapshot, position)
    const { role, epoch: epochNow } = this.status
    if (chunk === null || role !== 'leader' || epochNow !== epoch || this.#isStopped) return
    const { bytes, isLast } = chunk
    links.send(to, { type: 'snapshot-chunk', epoch, leaderId: self.id, snapshot, position, bytes, isLast })
  }

  async #probe(peer: number): Promise<void> {
    const { links, world } = this.#parts
    const address = links.addressOf(peer)
    if (address === null) return
    const presence = await world.peers.probe(address, PEER_PROBE_MS)
    // A connect timeout does not prove that the process is dead, so the election timeout decides.
    if (presence !== 'unreachable')
      this.receive({ type: 'probed', peer, isListening: presence === 'listening' })
  }

  async #install({ snapshot }: Effect<'install-snapshot'>): Promise<void> {
    const { snapshots, voters, owner } = this.#parts
    owner.onSnapshotInstalling()
    const loaded = await snapshots.install(snapshot)
    if (loaded === null) this.receive({ type: 'snapshot-installed', snapshot: null, voters: [] })
    else {
      voters.reset(snapshot.endOffset, loaded.voters, loaded.history)
      this.receive({ type: 'snapshot-installed', snapshot, voters: voters.current })
      owner.onVotersChanged()
    }
    owner.onSnapshotInstalled(loaded)
  }
}
