/**
 * An in-memory host for one Raft state machine, shared by the stories and the simulation. The test drives its
 * disk, network and timers.
 */
import assert from 'node:assert'
import type { RaftEffect, TimerWait } from '../../../src/coordination/raft/effect.ts'
import type { DurableState, RaftEvent, RaftTimer } from '../../../src/coordination/raft/event.ts'
import type {
  EntrySpan,
  RaftMessage,
  ReplicaKey,
  SnapshotId,
  Voter,
} from '../../../src/coordination/raft/message.ts'
import { createRaftNode, type RaftMachine } from '../../../src/coordination/raft/raft-node.ts'

/** The entry at one offset. A batch may span several, and is read, sent and truncated as a whole. */
export interface Entry {
  readonly epoch: number
  readonly value: string
  readonly voters?: readonly Voter[]
  /** The entry belongs to the same batch as the previous one. */
  readonly continuesBatch?: boolean
}

export interface Snapshot {
  readonly id: SnapshotId
  readonly voters: readonly Voter[]
  /** All entries from offset 0. */
  readonly entries: readonly Entry[]
}

interface Log {
  startOffset: number
  entries: Entry[]
}

/** The state that survives a crash. */
export interface Disk {
  state: DurableState
  log: Log
  snapshot: Snapshot | null
}

/** An asynchronous operation: it changes the disk, then reports to the state machine. */
export interface Work {
  readonly what: string
  /** The part that may survive a crash. */
  readonly begin?: () => void
  readonly toDisk: () => void
  readonly event: () => RaftEvent | null
}

/** `own`: a leader's entries that are being written and that Raft does not know yet. */
export type Queue = 'state' | 'log' | 'reads' | 'applies' | 'own'
export const QUEUES: readonly Queue[] = ['state', 'log', 'reads', 'applies', 'own']

export interface Outside {
  send(from: number, to: number, message: RaftMessage): void
  happened(host: RaftHost, event: RaftEvent | 'start', effects: readonly RaftEffect[]): void
}

export interface HostLimits {
  readonly entriesPerRead: number
  readonly chunkBytes: number
  /** A leader's entries are reported to Raft asynchronously, and dropped if it resigns first. */
  readonly writesLate?: boolean
}

function endOf(log: Log): number {
  return log.startOffset + log.entries.length
}

function spansOf(entries: readonly Entry[], baseOffset: number): EntrySpan[] {
  return entries.map(({ epoch }, index) => ({
    epoch,
    baseOffset: baseOffset + index,
    endOffset: baseOffset + index + 1,
  }))
}

function cut(log: Log, offset: number): void {
  log.entries.length = Math.min(log.entries.length, Math.max(0, offset - log.startOffset))
}

function dropBefore(log: Log, offset: number): void {
  log.entries.splice(0, Math.max(0, offset - log.startOffset))
  log.startOffset = Math.max(log.startOffset, offset)
}

/** Whether the log continues after the snapshot. If not, the snapshot was about to replace it. */
function holds(log: Log, { endOffset, epoch }: SnapshotId): boolean {
  if (endOffset > endOf(log)) return false
  return endOffset <= log.startOffset || log.entries[endOffset - 1 - log.startOffset]?.epoch === epoch
}

export function emptyDisk(): Disk {
  return {
    state: { epoch: 0, votedFor: null, leaderId: null },
    log: { startOffset: 0, entries: [] },
    snapshot: null,
  }
}

export class RaftHost {
  readonly key: ReplicaKey
  readonly disk: Disk
  readonly machine: RaftMachine
  readonly timers = new Map<RaftTimer, TimerWait>()
  readonly work: Record<Queue, Work[]> = { state: [], log: [], reads: [], applies: [], own: [] }
  /** Includes unsynced entries. */
  readonly log: Log
  /** The snapshot chunks received so far. */
  #incoming: Buffer = Buffer.alloc(0)
  tearsNextSnapshot = false
  #snapshot: Snapshot | null
  #appliedOffset: number
  readonly #limits: HostLimits
  readonly #outside: Outside
  #told: RaftEvent[] = []

  constructor(
    key: ReplicaKey,
    configured: readonly Voter[],
    disk: Disk,
    limits: HostLimits,
    outside: Outside,
  ) {
    this.key = key
    this.disk = disk
    this.#limits = limits
    this.#outside = outside
    const snapshot = disk.snapshot
    if (snapshot !== null && !holds(disk.log, snapshot.id)) {
      disk.log = { startOffset: snapshot.id.endOffset, entries: [] }
    }
    this.log = { startOffset: disk.log.startOffset, entries: [...disk.log.entries] }
    this.#snapshot = snapshot
    this.#appliedOffset = snapshot?.id.endOffset ?? 0
    const voters = [{ offset: -1, voters: configured }]
    if (snapshot !== null && snapshot.voters.length > 0) {
      voters.push({ offset: snapshot.id.endOffset - 1, voters: snapshot.voters })
    }
    for (const [index, entry] of this.log.entries.entries()) {
      const offset = this.log.startOffset + index
      if (entry.voters !== undefined && offset >= (snapshot?.id.endOffset ?? 0)) {
        voters.push({ offset, voters: entry.voters })
      }
    }
    this.machine = createRaftNode({
      self: key,
      state: disk.state,
      spans: spansOf(this.log.entries, this.log.startOffset),
      snapshot: snapshot?.id ?? null,
      logStartOffset: this.log.startOffset,
      voters,
    })
  }

  get id(): number {
    return this.key.id
  }

  get endOffset(): number {
    return endOf(this.log)
  }

  get appliedOffset(): number {
    return this.#appliedOffset
  }

  start(): void {
    const effects = this.machine.start()
    this.#outside.happened(this, 'start', effects)
    this.#carryOut(effects)
    this.#drain()
  }

  tell(event: RaftEvent): void {
    this.#told.push(event)
    this.#drain()
  }

  /** Runs the next operation of a queue. Returns false if it is empty. */
  step(queue: Queue): boolean {
    const next = this.work[queue].shift()
    if (next === undefined) return false
    next.toDisk()
    const event = next.event()
    if (event !== null) this.#told.push(event)
    this.#drain()
    return true
  }

  /** Returns the synced state, plus the prefix of each queue that `luck` selects. */
  crash(survivors: (queue: Queue, waiting: number) => number = () => 0): Disk {
    for (const queue of ['state', 'log'] as const) {
      const kept = survivors(queue, this.work[queue].length)
      for (const { toDisk } of this.work[queue].slice(0, kept)) toDisk()
      if (survivors(queue, 1) > 0) this.work[queue][kept]?.begin?.()
    }
    return this.disk
  }

  ring(timer: RaftTimer): void {
    assert(this.timers.has(timer), `the timer ${timer} is not set`)
    this.timers.delete(timer)
    this.tell({ type: 'timer', timer })
  }

  /** Returns false if this node is not the leader. */
  propose(value: string, size = 1): boolean {
    const { role, epoch } = this.machine.status
    if (role !== 'leader') return false
    const rest = Array.from({ length: size - 1 }, () => ({ epoch, value, continuesBatch: true }))
    this.#appendOwn([{ epoch, value }, ...rest])
    this.#drain()
    return true
  }

  /** Queues a snapshot of the applied entries, and keeps the last `kept` of them in the log. */
  writeSnapshot(kept: number): void {
    const endOffset = this.#appliedOffset
    if (endOffset <= (this.#snapshot?.id.endOffset ?? 0)) return
    this.#assertBoundary(endOffset)
    const entries = this.entriesBefore(endOffset)
    const voters = entries.findLast((entry) => entry.voters !== undefined)?.voters ?? []
    const epoch = entries.at(-1)?.epoch ?? 0
    const snapshot: Snapshot = { id: { endOffset, epoch }, voters, entries }
    const isNewest = () => endOffset > (this.disk.snapshot?.id.endOffset ?? 0)
    this.work.log.push({
      what: `snapshot ${endOffset}@${epoch}`,
      toDisk: () => {
        if (!isNewest()) return
        this.disk.snapshot = snapshot
        dropBefore(this.disk.log, endOffset - kept)
      },
      event: () => {
        if (this.disk.snapshot !== snapshot) return null
        this.#snapshot = snapshot
        dropBefore(this.log, endOffset - kept)
        return {
          type: 'snapshot-written',
          snapshot: snapshot.id,
          logStartOffset: this.log.startOffset,
          voters,
        }
      },
    })
  }

  /** Includes the entries in the snapshot. */
  entriesBefore(offset: number): Entry[] {
    const early = this.#snapshot?.entries.slice(0, this.log.startOffset) ?? []
    return [...early, ...this.log.entries.slice(0, Math.max(0, offset - this.log.startOffset))]
  }

  /** Reads from the snapshot if `offset` is before the log start. */
  committedAt(offset: number): Entry | undefined {
    return offset < this.log.startOffset ? this.#snapshot?.entries[offset] : this.entryAt(offset)
  }

  entryAt(offset: number): Entry | undefined {
    return this.log.entries[offset - this.log.startOffset]
  }

  #drain(): void {
    for (let event = this.#told.shift(); event !== undefined; event = this.#told.shift()) {
      const effects = this.machine.receive(event)
      this.#outside.happened(this, event, effects)
      this.#carryOut(effects)
    }
  }

  #carryOut(effects: readonly RaftEffect[]): void {
    for (const effect of effects) this.#carry(effect)
  }

  #carry(effect: RaftEffect): void {
    switch (effect.type) {
      case 'persist-state':
        this.#persist(effect.state)
        return
      case 'send':
        this.#outside.send(this.id, effect.to, effect.message)
        return
      case 'send-entries':
        this.work.reads.push(this.#readEntries(effect))
        return
      case 'send-snapshot':
        this.work.reads.push(this.#readSnapshot(effect))
        return
      case 'append':
        this.#append(effect.batches.map((batch): Entry => JSON.parse(batch.toString())))
        assert(this.endOffset === effect.endOffset, 'host and machine have the same log')
        return
      case 'truncate':
        this.#truncate(effect.offset)
        return
      case 'keep-chunk':
        if (effect.position === 0) this.#incoming = Buffer.alloc(0)
        assert(effect.position === this.#incoming.length, 'chunks arrive in order')
        this.#incoming = Buffer.concat([this.#incoming, effect.bytes])
        return
      case 'install-snapshot':
        this.#install(effect.snapshot)
        return
      case 'advance-high-watermark':
        this.#apply(effect.offset)
        return
      case 'lead':
        this.#appendOwn([{ epoch: effect.epoch, value: `leader ${this.id}` }])
        if (effect.voters.length > 0) this.#appendVoters(effect.epoch, effect.voters)
        return
      case 'append-voters':
        this.#appendVoters(this.machine.status.epoch, effect.voters)
        return
      case 'set-timer':
        this.timers.set(effect.timer, effect.wait)
        return
      case 'cancel-timer':
        this.timers.delete(effect.timer)
        return
      case 'resign':
        this.work.own = []
        return
      case 'probe':
      case 'leader-known':
      case 'voters-refused':
      case 'voters-committed':
        return
    }
  }

  #persist(state: DurableState): void {
    this.work.state.push({
      what: `state ${state.epoch}`,
      toDisk: () => {
        this.disk.state = state
      },
      event: () => ({ type: 'state-persisted', state }),
    })
  }

  /** Appends one batch, at once or through the `own` queue. */
  #appendOwn(batch: readonly [Entry, ...Entry[]]): void {
    const write = (): void => {
      const baseOffset = this.endOffset
      this.#write(batch)
      const [{ epoch, voters }] = batch
      this.#told.push({ type: 'appended', span: { epoch, baseOffset, endOffset: this.endOffset } })
      if (voters !== undefined) this.#told.push({ type: 'voters-appended', offset: baseOffset, voters })
    }
    if (this.#limits.writesLate !== true) write()
    else this.work.own.push({ what: `own ${batch[0].value}`, toDisk: write, event: () => null })
  }

  #appendVoters(epoch: number, voters: readonly Voter[]): void {
    this.#appendOwn([{ epoch, value: 'voters', voters }])
  }

  #append(entries: readonly Entry[]): void {
    const baseOffset = this.endOffset
    this.#write(entries)
    for (const [index, { voters }] of entries.entries()) {
      if (voters !== undefined) {
        this.#told.push({ type: 'voters-appended', offset: baseOffset + index, voters })
      }
    }
  }

  #write(entries: readonly Entry[]): void {
    const baseOffset = this.endOffset
    this.log.entries.push(...entries)
    const endOffset = this.endOffset
    this.work.log.push({
      what: `log ${endOffset}`,
      toDisk: () => {
        assert(endOf(this.disk.log) === baseOffset, 'the disk is written in order')
        this.disk.log.entries.push(...entries)
      },
      event: () => ({ type: 'log-persisted', endOffset }),
    })
  }

  /** Reads, truncations and snapshots must not split a batch. */
  #assertBoundary(offset: number): void {
    assert(this.entryAt(offset)?.continuesBatch !== true, `${offset} lies within a batch`)
  }

  #truncate(offset: number): void {
    this.#assertBoundary(offset)
    cut(this.log, offset)
    this.work.log.push({
      what: `cut ${offset}`,
      toDisk: () => cut(this.disk.log, offset),
      event: () => ({ type: 'truncated', endOffset: offset }),
    })
  }

  #install(id: SnapshotId): void {
    const bytes = this.tearsNextSnapshot ? this.#incoming.subarray(1) : this.#incoming
    this.tearsNextSnapshot = false
    this.#incoming = Buffer.alloc(0)
    const read = (): Snapshot | null => {
      try {
        return JSON.parse(bytes.toString())
      } catch {
        return null
      }
    }
    const snapshot = read()
    const begin = (): void => {
      // A crash may leave the snapshot next to the log that it was about to replace.
      if (snapshot !== null) this.disk.snapshot = snapshot
    }
    this.work.log.push({
      what: `install ${id.endOffset}@${id.epoch}`,
      begin,
      toDisk: () => {
        if (snapshot === null) return
        begin()
        this.disk.log = { startOffset: id.endOffset, entries: [] }
      },
      event: () => {
        if (snapshot === null) return { type: 'snapshot-installed', snapshot: null, voters: [] }
        this.#snapshot = snapshot
        this.#appliedOffset = id.endOffset
        this.log.startOffset = id.endOffset
        this.log.entries = []
        return { type: 'snapshot-installed', snapshot: id, voters: snapshot.voters }
      },
    })
  }

  #apply(offset: number): void {
    this.work.applies.push({
      what: `applies ${offset}`,
      toDisk: () => {},
      event: () => {
        this.#appliedOffset = Math.max(this.#appliedOffset, offset)
        return { type: 'applied', offset }
      },
    })
  }

  #readEntries(effect: Extract<RaftEffect, { type: 'send-entries' }>): Work {
    const { to, epoch, previous, round } = effect
    const event = (): RaftEvent => {
      const { status } = this.machine
      const isLeader = status.role === 'leader' && status.epoch === epoch
      if (!isLeader || previous.endOffset < this.log.startOffset) {
        return { type: 'entries-sent', to, epoch, endOffset: -1 }
      }
      this.#assertBoundary(previous.endOffset)
      let endOffset = Math.min(status.log.endOffset, previous.endOffset + this.#limits.entriesPerRead)
      while (this.entryAt(endOffset)?.continuesBatch === true) endOffset++
      const { startOffset } = this.log
      const entries = this.log.entries.slice(previous.endOffset - startOffset, endOffset - startOffset)
      this.#outside.send(this.id, to, {
        type: 'append-request',
        epoch,
        leaderId: this.id,
        previous,
        spans: spansOf(entries, previous.endOffset),
        batches: entries.map((entry) => Buffer.from(JSON.stringify(entry))),
        highWatermark: status.highWatermark,
        round,
      })
      return { type: 'entries-sent', to, epoch, endOffset }
    }
    return { what: `reads for ${to}`, toDisk: () => {}, event }
  }

  #readSnapshot(effect: Extract<RaftEffect, { type: 'send-snapshot' }>): Work {
    const { to, epoch, snapshot: id, position } = effect
    const event = (): null => {
      if (this.#snapshot?.id.endOffset !== id.endOffset || this.machine.status.epoch !== epoch) return null
      const all = Buffer.from(JSON.stringify(this.#snapshot))
      const bytes = all.subarray(position, position + this.#limits.chunkBytes)
      const isLast = position + bytes.length >= all.length
      this.#outside.send(this.id, to, {
        type: 'snapshot-chunk',
        epoch,
        leaderId: this.id,
        snapshot: id,
        position,
        bytes,
        isLast,
      })
      return null
    }
    return { what: `reads snapshot for ${to}`, toDisk: () => {}, event }
  }
}
