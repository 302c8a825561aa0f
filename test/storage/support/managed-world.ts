/** A log manager on the memory disk, for tests with crashes, power losses and restarts. */
import { silentLog } from '../../../src/runtime/log.ts'
import { type DiskOperation, MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import type { Random } from '../../../src/runtime/random.ts'
import { type LoadedLogs, LogManager } from '../../../src/storage/directories/log-manager.ts'
import type { AppendOutcome } from '../../../src/storage/log/append/append-outcome.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import { defaultLogConfig, type LogConfig } from '../../../src/storage/log/log-config.ts'
import type { ProducerLimits } from '../../../src/storage/producers/producer-budget.ts'
import { stepUntilSettled } from '../../support/wait.ts'
import { TestClock } from './world.ts'

/** A seeded random number generator (mulberry32). */
export function dice(seed: number): (limit: number) => number {
  let state = seed
  return (limit) => {
    state = (state + 0x6d2b79f5) | 0
    let t = Math.imul(state ^ (state >>> 15), 1 | state)
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t
    return ((t ^ (t >>> 14)) >>> 0) % limit
  }
}

export class ManagedWorld {
  readonly clock: TestClock
  /** Completes an asynchronous disk call. A test may replace it to delay calls. */
  later: (callback: () => void, operation: DiskOperation) => void
  readonly disk: MemoryDisk
  readonly random: Random
  readonly directories: readonly string[]
  config: LogConfig
  /** The logged warnings. */
  readonly warnings: string[] = []
  readonly errors: string[] = []
  journalBytes = 0
  producerLimits: ProducerLimits | undefined
  manager: LogManager

  constructor(
    config: Partial<LogConfig> = {},
    directories: readonly string[] = ['/data'],
    seed = 1,
    clock = new TestClock(),
    /** The initial disk, or null for an empty one. */
    held: MemoryDisk | null = null,
  ) {
    const roll = dice(seed)
    this.clock = clock
    this.later = (callback) => this.clock.schedule(1, callback)
    this.random = {
      bytes: (sizeBytes) => Buffer.from(Array.from({ length: sizeBytes }, () => roll(256))),
      below: roll,
    }
    const options = {
      later: (callback: () => void, operation: DiskOperation) => this.later(callback, operation),
      tracksDurability: true,
      wallMs: () => this.clock.nowMs,
    }
    this.disk = held?.copy(options) ?? new MemoryDisk(options)
    this.directories = directories
    this.config = { ...defaultLogConfig, timestampAfterMaxMs: Number.POSITIVE_INFINITY, ...config }
    this.manager = this.#create()
  }

  static async started(...args: ConstructorParameters<typeof ManagedWorld>): Promise<ManagedWorld> {
    const world = new ManagedWorld(...args)
    await world.start()
    return world
  }

  /** Another manager on the same disk: a second broker, or the next incarnation. */
  another(): LogManager {
    return this.#create()
  }

  #create(): LogManager {
    const log = {
      ...silentLog,
      warn: (event: string) => this.warnings.push(event),
      error: (event: string) => this.errors.push(event),
    }
    return new LogManager(
      { clock: this.clock, disk: this.disk, random: this.random, log },
      {
        directories: this.directories,
        configOf: () => this.config,
        openFilesMax: 100,
        checkpointIntervalMs: 100,
        producerLimits: this.producerLimits,
      },
    )
  }

  /** Opens, formats and loads the directories. */
  async start(): Promise<LoadedLogs> {
    this.manager = this.#create()
    this.manager.journalBytes = () => this.journalBytes
    this.manager.openDirectories()
    this.manager.format(1, 'cluster')
    return this.#finish(this.manager.load())
  }

  /** Advances the clock until the promise settles. */
  #finish<T>(promise: Promise<T>): Promise<T> {
    return stepUntilSettled(promise, Number.POSITIVE_INFINITY, () => this.clock.advance(1))
  }

  async stop(): Promise<void> {
    await this.#finish(this.manager.stop(5))
    this.clock.forget()
  }

  async checkpoint(): Promise<void> {
    await this.#finish(this.manager.checkpoint())
  }

  /** Kills the process. With `power`, the machine loses power too. */
  kill(power?: (limit: number) => number): void {
    this.clock.forget()
    this.manager.abandon()
    if (power !== undefined) this.disk.crash(power)
  }

  /** Kills the process, deletes the producer snapshots, restarts and syncs the log. */
  async restartWithoutSnapshots(): Promise<void> {
    this.kill()
    for (const { name } of this.disk.list('/data/t-0'))
      if (name.endsWith('.snapshot')) this.disk.remove(`/data/t-0/${name}`)
    await this.start()
    this.log().whenDurable(() => {})
    this.settle()
    await this.checkpoint()
  }

  log(partition = 0): Log {
    const log = this.manager.log('t', partition)
    if (log === null) throw new Error(`no log t-${partition}`)
    return log
  }

  create(partition = 0): Log {
    const outcome = this.manager.create('t', partition, 'AAAAAAAAAAAAAAAAAAAAAQ')
    if (!outcome.ok) throw new Error(outcome.message)
    return outcome.log
  }

  /** Appends as the leader does for a client. */
  append(batch: Buffer): AppendOutcome {
    return this.log().append(batch, { origin: 'client', leaderEpoch: 0, nowMs: 0 })
  }

  settle(): void {
    this.clock.advance(50)
  }

  /** Reads the log from `fromOffset` to its end. */
  read(log: Log, fromOffset: number): Buffer {
    const parts: Buffer[] = []
    let offset = fromOffset
    for (;;) {
      let next = offset
      let failure: string | null = null
      const options = {
        sizeBytesMax: 1024 * 1024,
        upperBoundOffset: Number.POSITIVE_INFINITY,
        atLeastOneBatch: true,
        skipsEmptyBatches: false,
      }
      log.read(offset, options, (outcome) => {
        if (!outcome.ok) {
          failure = outcome.message
          return
        }
        parts.push(...outcome.buffers.map((buffer) => Buffer.from(buffer)))
        outcome.release()
        next = outcome.nextOffset
      })
      this.settle()
      if (failure !== null) throw new Error(failure)
      if (next === offset) return Buffer.concat(parts)
      offset = next
    }
  }
}
