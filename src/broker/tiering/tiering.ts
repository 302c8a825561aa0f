/** A broker's tiered storage (KIP-405, Kafka's RemoteLogManager): schedules the work of its leaders and the sweeps, serves reads, and reports failures. */

import { backoffMs } from '../../common/backoff.ts'
import { bestEffort, messageOf } from '../../common/errors.ts'
import { backupLeaderOf } from '../../coordination/backup/backup-state.ts'
import { type TierState, tierProblemOf, tierStateOf } from '../../coordination/tiering/tier-state.ts'
import { parseTierKeys, type RemoteSegment } from '../../protocol/stored/tier.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import { Pacer, pause, repeat } from '../../runtime/scheduling/waiting.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { ReadOptions, TieredSlice, TimestampedOffset } from '../../storage/log/read/read-outcome.ts'
import { Semaphore } from '../../storage/semaphore.ts'
import { fetchSegments, isPlaceholder } from '../../storage/tiering/manifest-rebuild.ts'
import { TierReader } from '../../storage/tiering/tier-reader.ts'
import { TierStore } from '../../storage/tiering/tier-store.ts'
import type { Backups } from '../backup/backups.ts'
import { isRetryable, isSameProblem } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { Partition } from '../partitions/partition.ts'
import type { RemoteRecords } from '../partitions/tiered-log.ts'
import { Committer } from './committer.ts'
import type { TierEnvironment } from './environment.ts'
import { ObjectAccounts } from './object-accounts.ts'
import { Owner } from './owner.ts'
import { Sweeper } from './sweeper.ts'
import { registerTierMetrics } from './tier-metrics.ts'
import { TierTask } from './tier-task.ts'

const TICK_MS = 250
const WORKERS_MAX = 32
const UPLOADS_AT_ONCE_MAX = 4
const BACKOFF = { initialMs: 250, maxMs: 10_000 }
const TASK_INTERVALS_PER_SWEEP = 10
/** A failed read is reported for this long, since its reader may have given up. */
const READ_PROBLEM_MS = 30_000
const PROBLEM_LENGTH_MAX = 1_000

/** Something that is attempted again and again. */
interface Job {
  isRunning: boolean
  failures: number
  dueMs: number
  problem: string | null
}

interface LedPartition {
  readonly task: TierTask
  readonly steps: Job
  readonly deletions: Job
}

const newJob = (): Job => ({ isRunning: false, failures: 0, dueMs: 0, problem: null })

export class Tiering implements RemoteRecords {
  readonly accounts: ObjectAccounts
  readonly owner: Owner
  readonly #env: TierEnvironment
  readonly #dropUploaded: () => void
  readonly #sweeper: Sweeper
  readonly #fetchPacer: Pacer
  readonly #led = new Map<Partition, LedPartition>()
  readonly #waiting = new Set<LedPartition>()
  readonly #sweeps = newJob()
  readonly #reports = newJob()
  #readProblem: { readonly text: string; readonly untilMs: number } | null = null
  #workerCount = 0
  #isStartRequested = false
  #timer: Timer | null = null

  /** `dropUploaded` applies local retention to the tiered logs. */
  constructor(
    services: StoreServices,
    registry: MetricsRegistry,
    backups: Backups,
    dropUploaded: () => void,
  ) {
    const { world, settings } = services
    const { clock } = world
    const store = new TierStore(backups.store)
    const reader = new TierReader({
      clock,
      store,
      cacheBytes: () => settings.number('remote.log.cache.bytes'),
      readManifest: (key) => this.#readManifest(key),
      load: (sizeBytes, request) => this.#load(sizeBytes, request),
    })
    const committer = new Committer(services)
    const metrics = registerTierMetrics(registry, {
      ledPartitions: () => this.#led.keys(),
      cachedBytes: () => reader.cachedBytes,
    })
    const pacer = (kind: string): Pacer =>
      new Pacer(clock, () => settings.number(`remote.log.manager.${kind}.max.bytes.per.second`))

    const owner = new Owner(services, store, committer)
    const uploadSlots = new Semaphore(UPLOADS_AT_ONCE_MAX)
    this.#env = { services, store, reader, committer, owner, metrics, copyPacer: pacer('copy'), uploadSlots }
    this.#fetchPacer = pacer('fetch')
    this.#dropUploaded = dropUploaded
    this.owner = owner
    this.accounts = new ObjectAccounts(this.#env, backups.holdings)
    this.#sweeper = new Sweeper(this.#env, this.accounts, backups.guard)
  }

  start(): void {
    this.#timer = repeat(this.#env.services.world.clock, TICK_MS, () => this.#tick())
  }

  close(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#led.clear()
    this.#waiting.clear()
  }

  read(
    manifestKey: string,
    offset: number,
    options: ReadOptions,
    lost: TierState['lostRanges'],
  ): TieredSlice | number {
    return this.#env.reader.read(manifestKey, offset, options, lost)
  }

  async findTimestamp(
    state: TierState,
    timestampMs: number,
    log: PartitionLog,
  ): Promise<TimestampedOffset | null> {
    if (state.manifestKey === null) return null
    const { world, settings } = this.#env.services
    const ended = new AbortController()
    const query = {
      timestampMs,
      startOffset: state.startOffset,
      lost: state.lostRanges,
      payloads: log.payloads,
      signal: ended.signal,
    }
    const timeoutMs = settings.number('remote.list.offsets.request.timeout.ms')
    const timeout = pause(world.clock, timeoutMs, ended.signal).then(() => {
      throw new Error(`Tiered storage did not respond within ${timeoutMs} ms`)
    })
    return await Promise.race([this.#env.reader.findTimestamp(state.manifestKey, query), timeout]).finally(
      () => ended.abort(),
    )
  }

  onStartRequested(): void {
    if (this.#isStartRequested) return
    this.#isStartRequested = true
    this.#env.services.world.clock.endOfTurn(() => this.#commitStarts())
  }

  /** The result is cached, so a bucket that is merely out of sight must not yield placeholders. */
  async #readManifest(key: string): Promise<readonly RemoteSegment[]> {
    const { store, services, owner } = this.#env
    const [name] = parseTierKeys([key])
    const state = name && tierStateOf(services.quorum.image, name.topicId, name.partition)
    if (state?.manifestKey !== key) return await store.readManifest(key)

    const segments = await fetchSegments(store, state, services.world.calendar.wallMs())
    if (segments.every(isPlaceholder)) await owner.check()
    return segments
  }

  async #load<T>(sizeBytes: number, request: () => Promise<T>): Promise<T> {
    await this.#fetchPacer.wait(sizeBytes)
    try {
      return await this.#env.metrics.fetches.count(sizeBytes, request())
    } catch (error) {
      const untilMs = this.#env.services.world.clock.monotonicMs() + READ_PROBLEM_MS
      this.#readProblem = { text: messageOf(error), untilMs }
      throw error
    }
  }

  #tick(): void {
    this.#followLeaders()
    this.#commitStarts()
    this.#queueSteps()
    this.#dropUploaded()
    this.#maybeSweep()
    this.#maybeReport()
  }

  #followLeaders(): void {
    for (const [partition, { task }] of this.#led) if (task.isOver) this.#led.delete(partition)

    for (const partition of this.#env.services.partitions.all()) {
      const isTiered = partition.records.state !== null || partition.log.config.tiering !== null
      if (isTiered && partition.isElected && !this.#led.has(partition))
        this.#led.set(partition, {
          task: new TierTask(this.#env, partition),
          steps: newJob(),
          deletions: newJob(),
        })
    }
  }

  #commitStarts(): void {
    this.#isStartRequested = false
    for (const [{ records, log }, { task, deletions }] of this.#led) {
      const offset = Math.min(records.requestedStartOffset, log.highWatermark)
      if (offset > (records.state?.startOffset ?? offset) && this.#isDue(deletions))
        void this.#run(deletions, () => task.commitStart(offset))
    }
  }

  #queueSteps(): void {
    for (const led of this.#led.values()) {
      if (!this.#isDue(led.steps) || this.#waiting.has(led)) continue
      if (led.task.nextStep() === null) led.steps.problem = null
      else this.#waiting.add(led)
    }
    while (this.#workerCount < WORKERS_MAX && this.#waiting.size > 0) void this.#work()
  }

  /** A partition goes to the back of the queue after each step, so that none starves. */
  async #work(): Promise<void> {
    this.#workerCount++
    for (const led of this.#waiting) {
      this.#waiting.delete(led)
      const step = led.task.nextStep()
      if (step !== null && (await this.#run(led.steps, step)) && this.#isDue(led.steps))
        this.#waiting.add(led)
    }
    this.#workerCount--
  }

  #maybeSweep(): void {
    const { quorum, config, settings, world } = this.#env.services
    if (backupLeaderOf(quorum.image) !== config.nodeId) this.#sweeps.problem = null
    else if (this.#isDue(this.#sweeps))
      void this.#run(this.#sweeps, () => this.#sweeper.sweep()).then(() => {
        const intervalMs = TASK_INTERVALS_PER_SWEEP * settings.number('remote.log.manager.task.interval.ms')
        this.#sweeps.dueMs = world.clock.monotonicMs() + intervalMs
      })
  }

  /** The problem is in the metadata, so that the health report of every node has it. */
  #maybeReport(): void {
    const { services, committer } = this.#env
    const { world, quorum, config } = services
    if (world.clock.monotonicMs() > (this.#readProblem?.untilMs ?? 0)) this.#readProblem = null
    const failed = [...this.#led.values()].find(({ steps }) => steps.problem !== null)
    const found = failed?.steps.problem ?? this.#readProblem?.text ?? this.#sweeps.problem
    const problem = found?.slice(0, PROBLEM_LENGTH_MAX) ?? null

    if (!isSameProblem(problem, committer.problem)) {
      committer.problem = problem
      if (problem === null) world.log.info('Tiered storage works again')
      else world.log.warn(`Tiered storage fails; retrying. ${problem}`)
    }
    if (committer.problem !== tierProblemOf(quorum.image, config.nodeId) && this.#isDue(this.#reports))
      void this.#run(this.#reports, () => bestEffort(committer.send({})))
  }

  #isDue({ isRunning, dueMs }: Job): boolean {
    return !isRunning && this.#timer !== null && this.#env.services.world.clock.monotonicMs() >= dueMs
  }

  /** Returns whether the attempt succeeded. */
  async #run(job: Job, attempt: () => Promise<unknown>): Promise<boolean> {
    job.isRunning = true
    try {
      await attempt()
      Object.assign(job, newJob())
      return true
    } catch (error) {
      job.isRunning = false
      job.dueMs = this.#env.services.world.clock.monotonicMs() + backoffMs(BACKOFF, job.failures++)
      if (!isRetryable(error)) job.problem = messageOf(error)
      return false
    }
  }
}
