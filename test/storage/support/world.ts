/** A small deterministic environment for storage tests: a memory disk, a manual clock and logs. */

import type { Clock, Timer } from '../../../src/runtime/clock.ts'
import type { DiskError } from '../../../src/runtime/disk.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { RateLimitedWarning } from '../../../src/runtime/rate-limited-warning.ts'
import { DirectorySyncer } from '../../../src/storage/directories/directory-syncer.ts'
import { Journal } from '../../../src/storage/journal/journal.ts'
import type { AppendOptions, AppendOutcome } from '../../../src/storage/log/append/append-outcome.ts'
import { WriteLatency } from '../../../src/storage/log/append/write-latency.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../../src/storage/log/log-config.ts'
import type { LogEnvironment } from '../../../src/storage/log/log-environment.ts'
import { CachedReads } from '../../../src/storage/log/read/cached-reads.ts'
import type { LogSlice, ReadOptions, ReadOutcome } from '../../../src/storage/log/read/read-outcome.ts'
import { RecentAppends } from '../../../src/storage/log/read/recent-appends.ts'
import { DEFAULT_PRODUCER_LIMITS, ProducerBudget } from '../../../src/storage/producers/producer-budget.ts'
import { createLog, type LogCheckpoints, openLog } from '../../../src/storage/recovery/log-open.ts'
import { BufferPool } from '../../../src/storage/segment/buffer-pool.ts'
import { OpenFiles } from '../../../src/storage/segment/open-files.ts'
import { PayloadStreams } from '../../../src/storage/segment/payload-streams.ts'
import { Semaphore } from '../../../src/storage/semaphore.ts'
import { unmonitoredVolume } from '../../../src/storage/volumes/log-volume.ts'

interface Scheduled {
  readonly atMs: number
  readonly order: number
  readonly callback: () => void
}

export class TestClock implements Clock {
  nowMs = 1_700_000_000_000
  #order = 0
  #timers: Scheduled[] = []
  #endOfTurn: Array<() => void> = []

  wallMs(): number {
    return this.nowMs
  }

  monotonicMs(): number {
    return this.nowMs
  }

  schedule(delayMs: number, callback: () => void): Timer {
    const entry = { atMs: this.nowMs + delayMs, order: this.#order++, callback }
    this.#timers.push(entry)
    return {
      cancel: () => {
        this.#timers = this.#timers.filter((timer) => timer !== entry)
      },
    }
  }

  endOfTurn(callback: () => void): void {
    this.#endOfTurn.push(callback)
  }

  /** Ends the turn, running end-of-turn callbacks until none is left. */
  turn(): void {
    while (this.#endOfTurn.length > 0) this.#endOfTurn.shift()?.()
  }

  forget(): void {
    this.#timers = []
    this.#endOfTurn = []
  }

  /** Advances the clock, running each due timer in its own turn. */
  advance(ms: number): void {
    const until = this.nowMs + ms
    this.turn()
    for (;;) {
      const due = this.#timers.filter((timer) => timer.atMs <= until)
      due.sort((a, b) => a.atMs - b.atMs || a.order - b.order)
      const next = due[0]
      if (next === undefined) break
      this.#timers = this.#timers.filter((timer) => timer !== next)
      this.nowMs = Math.max(this.nowMs, next.atMs)
      next.callback()
      this.turn()
    }
    this.nowMs = until
  }
}

export const DIRECTORY = '/data'

export class TestWorld {
  readonly clock = new TestClock()
  readonly disk: MemoryDisk
  environment: LogEnvironment
  failures: DiskError[] = []
  loweredTo: number[] = []
  logs: Log[] = []

  constructor() {
    this.disk = new MemoryDisk({
      later: (callback) => this.clock.schedule(1, callback),
      tracksDurability: true,
      wallMs: () => this.clock.nowMs,
    })
    this.disk.makeDirectory(DIRECTORY)
    this.disk.syncDirectorySync('/')
    this.environment = this.#environment()
  }

  #environment(): LogEnvironment {
    return {
      clock: this.clock,
      disk: this.disk,
      logger: silentLog,
      files: new OpenFiles(this.disk, 100),
      recentAppends: new RecentAppends(),
      cachedReads: new CachedReads(),
      payloads: new PayloadStreams(this.clock, undefined),
      buffers: new BufferPool(),
      producerBudget: new ProducerBudget(this.clock, silentLog, DEFAULT_PRODUCER_LIMITS, () => []),
      rollbackWarnings: new RateLimitedWarning(
        this.clock,
        silentLog,
        'Rolled back appends after a failed write',
      ),
      syncs: new Semaphore(limits.syncsPerDirectoryMax),
      epochWrites: new Semaphore(limits.epochWritesPerDirectoryMax),
      indexRebuilds: new Semaphore(limits.indexRebuildsPerDirectoryMax),
      writeLatency: new WriteLatency(this.clock),
      volume: unmonitoredVolume(this.clock),
      journal: new Journal({
        directoryPath: DIRECTORY,
        volume: unmonitoredVolume(this.clock),
        journalBytes: () => 0,
      }),
      directorySyncer: new DirectorySyncer(this.disk, DIRECTORY),
      directoryPath: DIRECTORY,
      directoryFailed: (error) => {
        this.failures.push(error)
        for (const log of this.logs) log.goOffline(error)
      },
      lowerRecoveryPoint: (_topic, _partition, recoveryPoint, done) => {
        this.loweredTo.push(recoveryPoint)
        done()
      },
      lowerCleanedOffset: (_topic, _partition, _offset, done) => done(),
      saveLogStarts: (done) => done(),
      onTruncated: () => {},
      corruptionFound() {},
      checkpointsChanged: () => {},
    }
  }

  create(config: Partial<LogConfig> = {}, startOffset = 0): Log {
    const log = createLog(
      this.environment,
      { topic: 't', partition: 0, folder: `${DIRECTORY}/t-0` },
      { ...defaultLogConfig, timestampAfterMaxMs: Number.POSITIVE_INFINITY, ...config },
      null,
      startOffset,
    )
    this.logs.push(log)
    return log
  }

  open(facts: Partial<LogCheckpoints>, config: Partial<LogConfig> = {}): Log {
    const log = openLog(
      this.environment,
      { topic: 't', partition: 0, folder: `${DIRECTORY}/t-0` },
      { ...defaultLogConfig, timestampAfterMaxMs: Number.POSITIVE_INFINITY, ...config },
      {
        wasClean: false,
        recoveryPoint: null,
        logStartOffset: null,
        highWatermark: null,
        cleanedOffset: -1,
        rewritesTail: false,
        ...facts,
      },
    )
    if (log === null) throw new Error('the log was deleted')
    this.logs.push(log)
    return log
  }

  /** Kills the process. With `dice`, the machine loses power too. */
  die(dice?: (limit: number) => number): void {
    this.logs = []
    this.clock.forget()
    if (dice !== undefined) this.disk.crash(dice)
    this.environment = this.#environment()
  }

  /** Completes all pending work. */
  settle(): void {
    this.clock.advance(50)
  }

  append(log: Log, records: Buffer, options: Partial<AppendOptions> = {}): AppendOutcome {
    return log.append(records, { origin: 'client', leaderEpoch: 0, nowMs: this.clock.nowMs, ...options })
  }

  read(log: Log, fromOffset: number, options: Partial<ReadOptions> = {}): ReadOutcome {
    let answer: ReadOutcome | null = null
    const wish = {
      sizeBytesMax: 1024 * 1024,
      upperBoundOffset: Number.POSITIVE_INFINITY,
      atLeastOneBatch: true,
      skipsEmptyBatches: true,
      ...options,
    }
    log.read(fromOffset, wish, (outcome) => {
      answer = outcome
    })
    this.settle()
    if (answer === null) throw new Error('the read never completed')
    return answer
  }

  /** Returns the base offsets of the batches in a read, and releases it. */
  offsets(log: Log, fromOffset: number, options: Partial<ReadOptions> = {}): number[] {
    const outcome = this.read(log, fromOffset, options)
    if (!outcome.ok) throw new Error(`read failed: ${outcome.errorCode} ${outcome.message}`)
    return batchOffsets(outcome)
  }

  files(): string[] {
    return this.disk
      .list(`${DIRECTORY}/t-0`)
      .map((entry) => entry.name)
      .sort()
  }

  content(name: string): Buffer {
    const path = `${DIRECTORY}/t-0/${name}`
    const bytes = Buffer.alloc(this.disk.status(path)?.sizeBytes ?? 0)
    this.disk.open(path, 'read').readSync(bytes, 0, bytes.length, 0)
    return bytes
  }
}

/** Makes the log write as earlier releases did: a batch does not wait for its epoch's checkpoint, which may then lag. */
export function withoutTailMark(log: Log): Log {
  const { environment, dir, tailMark } = log.state
  environment.disk.remove(`${dir}/gapless-from-${tailMark}.deleted`)
  log.state.tailMark = null
  return log
}

export function batchOffsets(slice: LogSlice): number[] {
  const bytes = Buffer.concat(slice.buffers)
  slice.release()
  const offsets: number[] = []
  for (let at = 0; at < bytes.length; at += 12 + bytes.readInt32BE(at + 8))
    offsets.push(Number(bytes.readBigInt64BE(at)))
  return offsets
}

export function corruptOffsets(log: Log): number[][] {
  return log.integrity.corruptRanges.map(({ fromOffset, toOffset }) => [fromOffset, toOffset])
}
