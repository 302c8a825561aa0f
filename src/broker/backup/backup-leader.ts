/**
 * The loop of the broker that leads backups. It does one thing at a time: restores topics, has the brokers upload, takes a
 * restore point when one is due, and sweeps the bucket. Without `backup.enable`, it only restores topics.
 */

import { backoffMs } from '../../common/backoff.ts'
import { bestEffort, messageOf } from '../../common/errors.ts'
import { backupLeaderOf, backupStateOf } from '../../coordination/backup/backup-state.ts'
import { setupProblem } from '../../coordination/backup/backup-status.ts'
import { spreadMsOf, UPLOAD_INTERVAL_MS } from '../../coordination/backup/upload-plan.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { RestorePoint } from '../../protocol/stored/backup.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { type BackupStore, backupKeys } from '../../storage/backup/backup-store.ts'
import { BackupError, isRetryable, isSameProblem } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { WriterGuard } from '../object-store/writer-guard.ts'
import { BackupSweeper } from './backup-sweeper.ts'
import { LeaderTerm } from './leader-term.ts'
import type { Ledger, LedgerEnvironment } from './ledger.ts'
import { type ClusterIdentity, openLedger } from './open-ledger.ts'
import { type Clients, PointTaker } from './point-taker.ts'
import { StepClient } from './step-client.ts'
import type { StepServer } from './step-server.ts'
import { advanceRestores } from './topic-restores.ts'

const ROLE_CHECK_MS = 500
const RESTORE_POLL_MS = 50
const BACKOFF = { initialMs: 200, maxMs: 10_000 }
/** A change of leader disturbs a few attempts, which is not worth a warning. */
const QUIET_RETRIES_MAX = 3
const POINTS_PER_SWEEP = 10
/** While no point can be written, as in a full bucket. */
const FAILING_SWEEP_INTERVAL_MS = 10_000
const PROBLEM_LENGTH_MAX = 1_000
const QUICK_TIMEOUT_MS = 1_500
/** Longer than the store's retries of one request. */
const SLOW_TIMEOUT_MS = 300_000

interface Session extends LedgerEnvironment {
  readonly ledger: Ledger
  readonly taker: PointTaker
  readonly sweeper: BackupSweeper
  pointDueMs: number
  sweptMs: number
  pointsUntilSweep: number
}

export interface TaskEnvironment extends LedgerEnvironment {
  /** Both are null without `backup.enable`. */
  readonly ledger: Ledger | null
  readonly sweeper: BackupSweeper | null
}

type Task = (env: TaskEnvironment) => Promise<void>

export class BackupLeader {
  readonly #services: StoreServices
  readonly #store: BackupStore
  readonly #identity: ClusterIdentity
  readonly #guard: WriterGuard
  readonly #clients: Clients
  readonly #tasks: { readonly run: Task; readonly done: PromiseWithResolvers<void> }[] = []
  #term: LeaderTerm | null = null
  #session: Session | null = null
  /** A point of at least this sequence was requested. */
  #requestedSequence = -1
  #isTakingPoint = false
  #wake = new AbortController()
  #isClosed = false

  constructor(
    services: StoreServices,
    store: BackupStore,
    local: StepServer,
    identity: ClusterIdentity,
    guard: WriterGuard,
  ) {
    this.#services = services
    this.#store = store
    this.#identity = identity
    this.#guard = guard
    this.#clients = {
      quick: new StepClient(services, local, QUICK_TIMEOUT_MS),
      slow: new StepClient(services, local, SLOW_TIMEOUT_MS),
    }
  }

  async run(): Promise<void> {
    let failures = 0
    while (!this.#isClosed) {
      this.#wake = new AbortController()
      let waitMs = ROLE_CHECK_MS
      try {
        if (this.#shouldLead()) waitMs = await this.#advance()
        else this.#resign()
        failures = 0
      } catch (error) {
        await this.#onFailure(error, failures)
        // The failure is reported, and the store may be down altogether.
        await bestEffort(this.#sweepWhileFailing())
        // A client that polls for its point must not shorten the back-off.
        await pause(this.#services.world.clock, backoffMs(BACKOFF, failures++))
        continue
      }
      await pause(this.#services.world.clock, waitMs, this.#wake.signal)
    }
    this.#resign()
  }

  close(): void {
    this.#isClosed = true
    this.#wake.abort()
    this.#resign()
  }

  /**
   * Requests a point whose cut begins after the first call. `sequence` is 0 in that call, and then what the last one returned.
   * Returns the point once it is complete.
   */
  requestPoint(sequence: number): { readonly sequence: number; readonly point: RestorePoint | undefined } {
    const ledger = this.#session?.ledger
    if (ledger === undefined) return { sequence, point: undefined }

    const nextSequence = ledger.sequence + (this.#isTakingPoint ? 2 : 1)
    const wanted = sequence === 0 ? nextSequence : Math.min(sequence, nextSequence)
    const point = ledger.confirmedPoints.find((one) => one.sequence >= wanted)
    if (point === undefined) {
      this.#requestedSequence = Math.max(this.#requestedSequence, wanted)
      this.#wake.abort()
    }
    return { sequence: wanted, point }
  }

  /** Has the next point taken at once, because the newest is damaged. */
  renewPoint(): void {
    if (this.#session !== null) this.#session.pointDueMs = 0
    this.#wake.abort()
  }

  /** Runs a change of the backup state between two steps of the loop. */
  submit(run: Task): Promise<void> {
    const done = Promise.withResolvers<void>()
    this.#tasks.push({ run, done })
    this.#wake.abort()
    return done.promise
  }

  /** The points of a history that may never take writes would look like the cluster's newest. */
  get #takesPoints(): boolean {
    const { quorum, settings } = this.#services
    return settings.boolean('backup.enable') && !quorum.awaitsVoters
  }

  #shouldLead(): boolean {
    const { quorum, config } = this.#services
    const hasWork = this.#tasks.length > 0 || backupStateOf(quorum.image).restores.length > 0
    if (!(this.#takesPoints || hasWork) || backupLeaderOf(quorum.image) !== config.nodeId) return false
    return setupProblem(config) === null
  }

  #resign(): void {
    this.#term = null
    this.#session = null
    this.#requestedSequence = -1
    this.#clients.quick.close()
    this.#clients.slow.close()
    this.#failTasks(new BackupError(errorCode.NOT_LEADER_OR_FOLLOWER, 'This broker does not lead backups'))
  }

  #failTasks(error: unknown): void {
    for (const { done } of this.#tasks.splice(0)) done.reject(error)
  }

  async #openSession(env: LedgerEnvironment): Promise<Session> {
    const ledger = await openLedger(env, this.#identity)
    const nowMs = this.#services.world.clock.monotonicMs()
    const times = { pointDueMs: nowMs, sweptMs: nowMs }
    const taker = new PointTaker(env, ledger, this.#clients)
    const sweeper = new BackupSweeper(env, ledger)
    return { ...env, ledger, taker, sweeper, ...times, pointsUntilSweep: 0 }
  }

  /** Returns how long to wait before the next step. */
  async #advance(): Promise<number> {
    const isEnabled = this.#takesPoints
    if (this.#term?.isOver || (!isEnabled && this.#session !== null)) this.#resign()
    this.#term ??= await LeaderTerm.begin(this.#services)
    const env = { services: this.#services, store: this.#store, term: this.#term, guard: this.#guard }
    if (isEnabled) this.#session ??= await this.#openSession(env)

    const session = this.#session
    for (const { run, done } of this.#tasks.splice(0))
      await run(session ?? { ...env, ledger: null, sweeper: null }).then(done.resolve, done.reject)
    const isRestoring = await advanceRestores(env, this.#clients.slow)
    const waitMs = session === null ? ROLE_CHECK_MS : await this.#backUp(session)
    return isRestoring ? Math.min(waitMs, RESTORE_POLL_MS) : waitMs
  }

  async #backUp(session: Session): Promise<number> {
    const { clock } = this.#services.world
    const { ledger, taker, term } = session
    if (!ledger.hasWritten) await ledger.write(null)

    const intervalMs = this.#services.settings.number('backup.interval.ms')
    const uploadDueMs = clock.monotonicMs() + UPLOAD_INTERVAL_MS
    const isUrgent = this.#isPointRequested(ledger) || term.state.restores.length > 0
    taker.spreadMs = isUrgent ? 0 : spreadMsOf(intervalMs)
    if (!(await taker.catchUp())) {
      if (clock.monotonicMs() - ledger.writtenMs < intervalMs) return 0
      await ledger.write(null)
      await term.commit({ pendingBytes: taker.pendingBytes, problem: null })
      return 0
    }

    const isRequested = this.#isPointRequested(ledger)
    // The interval may have been shortened.
    session.pointDueMs = Math.min(session.pointDueMs, clock.monotonicMs() + intervalMs)
    if (isRequested || clock.monotonicMs() >= session.pointDueMs)
      await this.#takePoint(session, isRequested, intervalMs)
    return Math.min(uploadDueMs, session.pointDueMs) - clock.monotonicMs()
  }

  #isPointRequested({ confirmedPoints }: Ledger): boolean {
    return this.#requestedSequence > (confirmedPoints.at(-1)?.sequence ?? -1)
  }

  async #takePoint(session: Session, isRequested: boolean, intervalMs: number): Promise<void> {
    const { clock, log } = this.#services.world
    const { ledger, taker, term } = session
    const startMs = clock.monotonicMs()
    const hadProblem = term.state.problem !== null
    if (isRequested) {
      const present = new Set(await this.#store.objects.list(backupKeys.data(ledger.backupId)))
      if (ledger.dropPacks((key) => !present.has(key))) return
    }

    if (isRequested) taker.spreadMs = 0
    this.#isTakingPoint = true
    const point = await taker.take(isRequested).finally(() => {
      this.#isTakingPoint = false
    })
    await ledger.write(point)
    session.pointDueMs = startMs + intervalMs
    if (hadProblem) log.info(`Backups work again: wrote the restore point ${point.id}`, { point: point.id })

    if (--session.pointsUntilSweep <= 0 && (await session.sweeper.sweep(intervalMs)))
      session.pointsUntilSweep = POINTS_PER_SWEEP
  }

  async #sweepWhileFailing(): Promise<void> {
    const session = this.#session
    const nowMs = this.#services.world.clock.monotonicMs()
    if (session === null || session.term.state.problem === null) return
    if (nowMs - session.sweptMs < FAILING_SWEEP_INTERVAL_MS) return
    session.sweptMs = nowMs
    await session.sweeper.sweep(FAILING_SWEEP_INTERVAL_MS)
  }

  async #onFailure(error: unknown, earlierFailures: number): Promise<void> {
    if (this.#session === null) this.#failTasks(error)
    const isTransient = isRetryable(error) || this.#term?.isOver !== false
    if (this.#isClosed || (isTransient && earlierFailures < QUIET_RETRIES_MAX)) return

    const problem = messageOf(error).slice(0, PROBLEM_LENGTH_MAX)
    if (isSameProblem(problem, this.#term?.state.problem ?? null)) return
    this.#services.world.log.warn(`Backups are interrupted; retrying. ${problem}`)
    // If this fails, the term is over, and the next one meets the problem again.
    if (this.#term !== null) await bestEffort(this.#term.commit({ problem }))
  }
}
