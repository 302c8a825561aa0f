/**
 * A seeded random history of one partition: broker operations, disk faults, crashes and restarts, with a
 * readable trace.
 *
 * The process may crash before any disk call. The disk and the model are copied at that moment, and the next
 * incarnation continues from both.
 */
import type { DiskErrorCode } from '../../../src/runtime/disk.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { DiskFault, DiskOperation, MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { CleanupScheduler } from '../../../src/storage/cleanup/cleanup-scheduler.ts'
import { ReplicaMove } from '../../../src/storage/directories/replica-move.ts'
import type { Log } from '../../../src/storage/log/log.ts'
import type { LogConfig } from '../../../src/storage/log/log-config.ts'
import { SYNC_FAILED_FILE } from '../../../src/storage/recovery/tail-rewrite.ts'
import { stepUntilSettled } from '../../support/wait.ts'
import { checkLookups } from './lookups.ts'
import { dice, ManagedWorld } from './managed-world.ts'
import { PartitionModel } from './partition-model.ts'
import { RandomAppends } from './random-appends.ts'
import { TestClock } from './world.ts'

const DIRECTORIES = ['/data', '/other']
const ENDS_WITHIN_MS = 20_000
const SETTLED_MS = 500

interface Fault {
  readonly operation: DiskOperation
  readonly fault: DiskFault
  /** The number of calls that succeed first, and of those that then fail. */
  wait: number
  count: number
}

interface Moment {
  readonly disk: MemoryDisk
  readonly model: PartitionModel
  readonly call: string
}

type Operation = (history: RandomHistory) => void | Promise<void>

export class RandomHistory {
  readonly trace: string[] = []
  readonly #roll: (limit: number) => number
  readonly #appends: RandomAppends
  readonly #config: Partial<LogConfig>
  #world: ManagedWorld
  #model = new PartitionModel()
  #cleanup: CleanupScheduler
  #topics = 0
  #leaderEpoch = 0
  #isTruncating = false
  #fault: Fault | null = null
  #hadFaults = false
  /** The number of disk calls until the crash, or 0 if none is scheduled. */
  #callsLeft = 0
  #crashPoint: Moment | null = null

  constructor(seed: number) {
    this.#roll = dice(seed)
    this.#appends = new RandomAppends(this.#roll)
    const compacts = this.#roll(4) === 0
    this.#model.compacts = compacts
    this.#config = {
      compacts,
      deletes: !compacts,
      minCleanableDirtyRatio: 0,
      segmentBytes: this.#roll(6) === 0 ? 100 : 500 + this.#roll(2_000),
      segmentIndexBytes: this.#roll(6) === 0 ? 24 : 10_000,
      indexIntervalBytes: [1, 300, 300, 1_500][this.#roll(4)] ?? 300,
      fileDeleteDelayMs: 1 + this.#roll(40),
      retentionMs: this.#roll(5) === 0 ? 300 : -1,
      retentionBytes: this.#roll(3) * 700 + 100,
      verifiesTransactions: false,
      ...(this.#roll(4) === 0 && {
        durability: { kind: 'operating-system', flushMessages: 4, flushMs: 30 },
      }),
    }
    this.#world = this.#worldOn(null)
    this.#cleanup = this.#maintain()
    this.#trace(`${compacts ? 'compacted' : 'retained'}, ${JSON.stringify(this.#config)}`)
  }

  #trace(line: string): void {
    this.trace.push(`${this.#world.clock.nowMs % 1_000_000} ${line}`)
  }

  #worldOn(held: MemoryDisk | null): ManagedWorld {
    const clock = new TestClock()
    if (held !== null) clock.nowMs = this.#world.clock.nowMs
    const world = new ManagedWorld(this.#config, DIRECTORIES, 1 + this.#roll(1_000), clock, held)
    const slowestMs = 1 + this.#roll(12)
    world.later = (callback) => clock.schedule(1 + this.#roll(slowestMs), callback)
    return world
  }

  #maintain(): CleanupScheduler {
    const { manager, clock } = this.#world
    const options = {
      retentionCheckIntervalMs: 0,
      cleanerBackoffMs: () => 0,
      cleans: true,
      producerCheckIntervalMs: 0,
    }
    return new CleanupScheduler(manager, clock, silentLog, options)
  }

  /** Runs before every disk call. */
  #beforeDiskCall(operation: DiskOperation, path: string): DiskFault | null {
    // A crash between a failed sync and its marker causes a loss that no process can detect, so exclude it.
    const canDie = this.#crashPoint === null && !path.endsWith(SYNC_FAILED_FILE)
    if (this.#callsLeft > 0 && canDie && --this.#callsLeft === 0) {
      const disk = this.#world.disk.copy({ later: () => {}, tracksDurability: true, wallMs: () => 0 })
      this.#crashPoint = { disk, model: this.#model.copy(), call: `${operation} ${path}` }
    }
    const fault = this.#fault
    if (fault === null || fault.operation !== operation) return null
    if (fault.wait > 0) {
      fault.wait--
      return null
    }
    if (--fault.count <= 0) this.#fault = null
    return fault.fault
  }

  async run(operations: number): Promise<void> {
    await this.#begin()
    for (let turn = 0; turn < operations; turn++) {
      if (this.#crashPoint !== null || this.#isOffline) await this.#end()
      else await this.#pick()(this)
    }
    await this.#end()
    await this.#end()
  }

  get #isOffline(): boolean {
    return this.#world.manager.directories.some(({ isOffline }) => isOffline)
  }

  #pick(): Operation {
    const sum = OPERATIONS.reduce((total, [weight]) => total + weight, 0)
    let at = this.#roll(sum)
    for (const [weight, operation] of OPERATIONS) {
      at -= weight
      if (at < 0) return operation
    }
    throw new Error('no operation was drawn')
  }

  async pass(ms = 1 + this.#roll(30)): Promise<void> {
    for (let at = 0; at < ms; at++) {
      this.#world.clock.advance(1)
      for (let turn = 0; turn < 4; turn++) await Promise.resolve()
    }
  }

  #finish<T>(promise: Promise<T>): Promise<T> {
    return stepUntilSettled(promise, ENDS_WITHIN_MS, () => this.pass(1))
  }

  /** Starts a process on the disk and checks what it loads against the model. */
  async #begin(): Promise<void> {
    const { disk } = this.#world
    disk.fault = (operation, path) => this.#beforeDiskCall(operation, path)
    this.#isTruncating = false
    this.#fault = null
    this.#hadFaults = false
    // The process may crash again during startup.
    if (this.#roll(6) === 0) this.#callsLeft = 1 + this.#roll(80)
    await this.#world.start()
    this.#cleanup = this.#maintain()
    const log = this.#claim()
    if (log === null) return
    this.#follow(log)
    const bytes = this.#world.read(log, log.logStartOffset)
    this.#model.check(log, bytes)
    if (!this.#model.compacts) checkLookups(this.#world, this.#model, bytes, this.#roll)
    this.#trace(`found ${log.logStartOffset}…${log.logEndOffset} in ${log.directoryPath}`)
    if (this.#world.manager.futureLog('t', 0) !== null) this.#copy()
    if (this.#roll(2) === 0) log.assignLeaderEpoch(++this.#leaderEpoch)
  }

  /** Adopts or sets aside the log with the partition's name, as the broker does. */
  #claim(): Log | null {
    const { manager } = this.#world
    const { topicId, durableOffset } = this.#model
    for (let known = manager.log('t', 0); known !== null; known = manager.log('t', 0)) {
      const isSynced = known.logEndOffset === 0 || known.durableOffset > known.logStartOffset
      const isOf = (known.topicId ?? (isSynced ? topicId : null)) === topicId
      if (topicId !== null && isOf) {
        if (known.topicId === null) known.assignTopicId(topicId)
        manager.setDuplicatesAside(known)
        return known
      }
      this.#trace(
        `set aside: ${known.logStartOffset}…${known.logEndOffset} of ${known.topicId} in ${known.directoryPath}`,
      )
      manager.remove(known, 'stray')
    }
    if (topicId === null) return null
    if (durableOffset > 0) throw new Error('the log is gone')
    return this.#create(topicId)
  }

  #create(topicId: string): Log | null {
    const model = this.#model
    model.begin(topicId)
    const outcome = this.#world.manager.create('t', 0, topicId)
    if (!outcome.ok) {
      this.#trace(`no log: ${outcome.message}`)
      model.begin(null)
      return null
    }
    this.#follow(outcome.log)
    return outcome.log
  }

  #follow(log: Log): void {
    log.setListener({
      onWritten() {},
      onDurable: (endOffset) => this.#model.acknowledged(endOffset),
      onFailed: (fromOffset) => {
        this.#trace(`rolled back from ${fromOffset}`)
        this.#model.rollBack(fromOffset)
      },
      onLogStartOffsetMoved() {},
      onOffline: (reason) => this.#trace(reason),
    })
  }

  /** Crashes or stops the process, possibly with a power loss, and starts the next one. */
  async #end(): Promise<void> {
    const isStopped = this.#crashPoint === null && this.#roll(3) === 0
    if (isStopped) await this.#stop()
    const moment = this.#crashPoint ?? { disk: this.#world.disk, model: this.#model, call: 'anything' }
    this.#crashPoint = null
    this.#callsLeft = 0
    const isPowerCut = this.#roll(2) === 0
    this.#trace(`${isPowerCut ? 'power loss' : 'killed'} before ${moment.call}`)
    this.#model = moment.model
    this.#world = this.#worldOn(moment.disk)
    if (isPowerCut) this.#world.disk.crash(this.#roll)
    await this.#begin()
  }

  async #stop(): Promise<void> {
    const { manager, disk } = this.#world
    // After an abandoned truncation, the recovery point is below the log end offset.
    const isFaultFree = !this.#hadFaults && !this.#isTruncating && manager.futureLog('t', 0) === null
    const log = manager.log('t', 0)
    this.#trace('stopped')
    await this.#finish(manager.stop(5))
    const isMarked = DIRECTORIES.map((path) => disk.status(`${path}/.kafka_cleanshutdown`) !== null)
    if (isFaultFree && isMarked.includes(false)) throw new Error('no clean shutdown marker')
    if (log === null || isMarked.includes(false)) return
    this.#model.acknowledged(log.logEndOffset)
    this.#model.startMin = log.logStartOffset
  }

  /** The log, if the broker may use it now. */
  get #log(): Log | null {
    return this.#isTruncating ? null : this.#world.manager.log('t', 0)
  }

  async append(): Promise<void> {
    const log = this.#log
    if (log === null) return
    const before = log.logEndOffset
    const { nowMs } = this.#world.clock
    this.#appends.appendRandom(log, this.#model, { leaderEpoch: this.#leaderEpoch, nowMs })
    this.#trace(`append ${before}…${log.logEndOffset}`)
    if (this.#roll(4) > 0) log.requestDurable()
    if (this.#roll(2) === 0) await this.pass()
  }

  replicate(): void {
    const log = this.#log
    log?.setHighWatermark(log.persistedOffset)
    this.#model.committedOffset = Math.max(this.#model.committedOffset, log?.highWatermark ?? 0)
  }

  checkpoint(): void {
    this.#trace('checkpoint begins')
    void this.#world.manager.checkpoint()
  }

  /** Waits until the checkpoint files are current. */
  async settle(): Promise<void> {
    this.#fault = null
    // Wait for several checkpoints, because one that was already in flight has older values.
    await this.pass(SETTLED_MS)
    const log = this.#log
    if (log === null || log.isOffline) return
    this.#trace(`settled, begins at ${log.logStartOffset}`)
    this.#model.startMin = log.logStartOffset
  }

  configure(): void {
    const log = this.#log
    if (log === null) return
    const segmentBytes = 100 + this.#roll(2_000)
    const indexIntervalBytes = 1 + this.#roll(500)
    log.updateConfig({ ...log.config, segmentBytes, indexIntervalBytes })
    this.#trace(`segments of ${segmentBytes} bytes, an index entry every ${indexIntervalBytes}`)
  }

  roll(): void {
    this.#trace('roll')
    this.#log?.roll(this.#world.clock.nowMs)
  }

  async retain(): Promise<void> {
    const log = this.#log
    if (log === null || this.#model.compacts) return
    this.replicate()
    this.#model.startDeletion(log.highWatermark)
    // With relaxed durability, more may be lost than retention deleted.
    this.#model.mayLoseProducers ||= this.#fault !== null || log.highWatermark > log.durableOffset
    await this.#finish(this.#cleanup.applyRetention())
    this.#trace(`retention: begins at ${log.logStartOffset}`)
  }

  deleteRecords(): void {
    const log = this.#log
    if (log === null) return
    this.replicate()
    const offset = log.logStartOffset + this.#roll(log.highWatermark - log.logStartOffset + 1)
    this.#model.startDeletion(offset)
    log.deleteRecordsBefore(offset)
    this.#trace(`deleted below ${offset}`)
  }

  clean(): void {
    if (!this.#model.compacts || this.#log === null) return
    this.replicate()
    this.#trace('cleaning begins')
    void this.#cleanup.clean()
  }

  /** Never truncates committed records. */
  async truncate(): Promise<void> {
    const log = this.#log
    if (log === null) return
    const committed = Math.min(this.#model.committedOffset, log.logEndOffset)
    const from = this.#model.compacts ? Math.max(log.highWatermark, committed) : log.logStartOffset
    const offset = from + this.#roll(log.logEndOffset - from + 1)
    this.#trace(`truncate to ${offset} of ${log.logStartOffset}…${log.logEndOffset}`)
    this.#isTruncating = true
    const model = this.#model
    const { topicId } = model
    model.startTruncation(offset)
    log.truncateTo(offset, (isTruncated) => {
      if (model.topicId !== topicId) return
      if (!log.isOffline && (isTruncated || !log.isClosing))
        model.finishTruncation(log.logEndOffset, isTruncated)
      this.#onTruncated(log)
    })
    await this.pass()
  }

  async restartLog(): Promise<void> {
    const log = this.#log
    if (log === null) return
    const offset = log.logStartOffset + this.#roll(30)
    this.#trace(`truncate fully, to start at ${offset}`)
    this.#isTruncating = true
    const model = this.#model
    const { topicId } = model
    model.startRestart(offset)
    log.truncateFullyAndStartAt(offset, () => {
      if (model.topicId !== topicId) return
      if (!log.isOffline && !log.isClosing) model.restarted(offset)
      this.#onTruncated(log)
    })
    await this.pass()
  }

  #onTruncated(log: Log): void {
    this.#trace(`truncated, ends at ${log.logEndOffset}`)
    this.#isTruncating = false
    if (!log.isOffline) log.assignLeaderEpoch(++this.#leaderEpoch)
  }

  async deleteTopic(): Promise<void> {
    if (this.#model.topicId !== null) {
      this.#trace('topic deleted')
      this.#model.begin(null)
      this.#world.manager.delete('t', 0)
      this.#isTruncating = false
      if (this.#roll(2) === 0) await this.pass()
    }
    if (this.#roll(3) > 0) this.createTopic()
  }

  createTopic(): void {
    if (this.#model.topicId !== null) return
    this.#trace('topic created')
    this.#create(Buffer.alloc(16, ++this.#topics).toString('base64url'))
  }

  move(): void {
    const log = this.#log
    if (log === null) return
    const path = DIRECTORIES.find((directory) => directory !== log.directoryPath) ?? ''
    if (!this.#world.manager.createFuture('t', 0, path).ok) return
    this.#trace(`move to ${path}`)
    this.#copy()
  }

  #copy(): void {
    const { manager, clock } = this.#world
    const move = new ReplicaMove(manager, clock, 't', 0, (outcome) => {
      this.#trace(outcome.kind === 'moved' ? 'moved' : `not moved: ${outcome.reason}`)
      if (outcome.kind === 'moved') this.#follow(outcome.log)
    })
    move.start()
  }

  fail(): void {
    const passing: readonly DiskErrorCode[] = ['ENOSPC', 'EMFILE']
    const faults: ReadonlyArray<Pick<Fault, 'operation' | 'fault'>> = [
      { operation: 'open', fault: passing[this.#roll(2)] ?? 'ENOSPC' },
      { operation: 'write', fault: 'ENOSPC' },
      { operation: 'write', fault: { kind: 'short-write', code: 'ENOSPC', writtenBytes: this.#roll(600) } },
      { operation: 'rename', fault: 'ENOSPC' },
      { operation: 'makeDirectory', fault: 'ENOSPC' },
      { operation: 'sync', fault: 'EIO' },
      { operation: 'sync', fault: 'EIO' },
      { operation: 'sync', fault: 'ENOSPC' },
      { operation: 'syncDirectory', fault: 'EIO' },
      { operation: 'truncate', fault: 'EIO' },
      { operation: 'rename', fault: 'EIO' },
      { operation: 'remove', fault: 'EIO' },
    ]
    const drawn = faults[this.#roll(faults.length)]
    if (drawn === undefined) return
    const isLast = drawn.operation === 'sync' || drawn.fault === 'EIO'
    this.#fault = { ...drawn, wait: this.#roll(isLast ? 30 : 8), count: isLast ? 1 : 1 + this.#roll(12) }
    this.#hadFaults = true
    this.#trace(`to fail: ${JSON.stringify(this.#fault)}`)
  }

  /** Schedules a crash before a later disk call. */
  scheduleCrash(): void {
    if (this.#callsLeft === 0) this.#callsLeft = 1 + this.#roll(60)
  }

  async end(): Promise<void> {
    await this.#end()
  }
}

/** The operations with their relative weights. */
const OPERATIONS: ReadonlyArray<readonly [weight: number, operation: Operation]> = [
  [30, (history) => history.append()],
  [10, (history) => history.pass()],
  [8, (history) => history.replicate()],
  [5, (history) => history.checkpoint()],
  [4, (history) => history.settle()],
  [4, (history) => history.roll()],
  [2, (history) => history.configure()],
  [6, (history) => history.retain()],
  [4, (history) => history.deleteRecords()],
  [6, (history) => history.clean()],
  [4, (history) => history.truncate()],
  [2, (history) => history.restartLog()],
  [3, (history) => history.deleteTopic()],
  [4, (history) => history.createTopic()],
  [4, (history) => history.move()],
  [5, (history) => history.fail()],
  [6, (history) => history.scheduleCrash()],
  [3, (history) => history.end()],
]
