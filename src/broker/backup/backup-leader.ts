/**
 * The loop of the broker that leads backups. It does one thing at a time: restores topics, has the brokers upload, takes a
 * restore point when one is due, and sweeps the bucket.
 */
import { backoffMs } from '../../common/backoff.ts'
import { bestEffort, messageOf } from '../../common/errors.ts'
import { backupLeaderOf } from '../../coordination/backup/backup-state.ts'
import { setupProblem } from '../../coordination/backup/backup-status.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { RestorePoint } from '../../protocol/stored/backup.ts'
import { pause } from '../../runtime/waiting.ts'
import type { BackupStore } from '../../storage/backup/backup-store.ts'
import { BackupError, isRetryable, isSameProblem } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'
import { LeaderTerm } from './leader-term.ts'
import type { Ledger, LedgerEnvironment } from './ledger.ts'
import { type ClusterIdentity, openLedger } from './open-ledger.ts'
import { type Clients, PointTaker } from './point-taker.ts'
import { StepClient } from './step-client.ts'
import type { StepServer } from './step-server.ts'
import { advanceRestores } from './topic-restores.ts'

const ROLE_CHECK_MS = 500
const UPLOAD_INTERVAL_MS = 2_000
const RESTORE_POLL_MS = 50
const BACKOFF = { initialMs: 200, maxMs: 10_000 }
/** A change of leader disturbs a few attempts, which is not worth a warning. */
const QUIET_RETRIES_MAX = 3
const POINTS_PER_SWEEP = 10
/** How long a missing object can go unnoticed, however rare the points are. */
const CHECK_INTERVAL_MS = 600_000
const PROBLEM_LENGTH_MAX = 1_000
const QUICK_TIMEOUT_MS = 1_500
/** Longer than the store's retries of one request. */
const SLOW_TIMEOUT_MS = 300_000

interface Session extends LedgerEnvironment {
  readonly ledger: Ledger
  readonly taker: PointTaker
  pointDueMs: number
  writtenMs: number
  checkedMs: number
  pointsUntilSweep: number
}

type Task = (session: LedgerEnvironment & { readonly ledger: Ledger }) => Promise<void>

export class BackupLeader {
  readonly #services: StoreServices
  readonly #store: BackupStore
  readonly #identity: ClusterIdentity
  readonly #clients: Clients
  readonly #tasks: { readonly run: Task; readonly done: PromiseWithResolvers<void> }[] = []
  #term: LeaderTerm | null = null
  #session: Session | null = null
  /** A point of at least this sequence was requested. */
  #requestedSequence = -1
  #isTakingPoint = false
  #wake = new AbortController()
  #isClosed = false

  constructor(services: StoreServices, store: BackupStore, local: StepServer, identity: ClusterIdentity) {
    this.#services = services
    this.#store = store
    this.#identity = identity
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

  /** Runs a change of the backup state between two steps of the loop. */
  submit(run: Task): Promise<void> {
    const done = Promise.withResolvers<void>()
    this.#tasks.push({ run, done })
    this.#wake.abort()
    return done.promise
  }

  #shouldLead(): boolean {
    const { quorum, config, settings } = this.#services
    if (!settings.boolean('backup.enable') || backupLeaderOf(quorum.image) !== config.nodeId) return false
    return setupProblem(quorum.image, config) === null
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

  async #open(): Promise<Session> {
    if (this.#term?.isOver) this.#resign()
    this.#term ??= await LeaderTerm.begin(this.#services)
    const env = { services: this.#services, store: this.#store, term: this.#term }
    if (this.#session !== null) return this.#session

    const ledger = await openLedger(env, this.#identity)
    const nowMs = this.#services.world.clock.monotonicMs()
    const times = { pointDueMs: nowMs, writtenMs: nowMs, checkedMs: nowMs }
    const taker = new PointTaker(env, ledger, this.#clients)
    this.#session = { ...env, ledger, taker, ...times, pointsUntilSweep: 0 }
    return this.#session
  }

  /** Returns how long to wait before the next step. */
  async #advance(): Promise<number> {
    const { clock } = this.#services.world
    const session = await this.#open()
    const { ledger, taker, term } = session
    for (const { run, done } of this.#tasks.splice(0)) await run(session).then(done.resolve, done.reject)
    const isRestoring = await advanceRestores(session, this.#clients.slow)

    const intervalMs = this.#services.settings.number('backup.interval.ms')
    if (!(await taker.catchUp())) {
      if (clock.monotonicMs() - session.writtenMs < intervalMs) return 0
      await ledger.write(null)
      await term.commit({ pendingBytes: taker.pendingBytes, problem: null })
      session.writtenMs = clock.monotonicMs()
      return 0
    }

    const isRequested = this.#requestedSequence > (ledger.confirmedPoints.at(-1)?.sequence ?? -1)
    // The interval may have been shortened.
    session.pointDueMs = Math.min(session.pointDueMs, clock.monotonicMs() + intervalMs)
    if (isRequested || clock.monotonicMs() >= session.pointDueMs)
      await this.#takePoint(session, isRequested, intervalMs)
    return Math.min(
      isRestoring ? RESTORE_POLL_MS : UPLOAD_INTERVAL_MS,
      session.pointDueMs - clock.monotonicMs(),
    )
  }

  async #takePoint(session: Session, isRequested: boolean, intervalMs: number): Promise<void> {
    const { clock, log } = this.#services.world
    const { ledger, taker, term } = session
    const startMs = clock.monotonicMs()
    const hadProblem = term.state.problem !== null
    if (isRequested || startMs - session.checkedMs >= CHECK_INTERVAL_MS) {
      await ledger.check()
      session.checkedMs = startMs
    }

    this.#isTakingPoint = true
    const point = await taker.take(isRequested).finally(() => {
      this.#isTakingPoint = false
    })
    await ledger.write(point)
    session.pointDueMs = startMs + intervalMs
    session.writtenMs = clock.monotonicMs()
    if (hadProblem) log.info(`Backups work again: wrote the restore point ${point.id}`, { point: point.id })

    if (--session.pointsUntilSweep <= 0 && (await ledger.sweep(intervalMs)))
      session.pointsUntilSweep = POINTS_PER_SWEEP
  }

  async #onFailure(error: unknown, earlierFailures: number): Promise<void> {
    this.#failTasks(error)
    const isTransient = isRetryable(error) || this.#term?.isOver !== false
    if (this.#isClosed || (isTransient && earlierFailures < QUIET_RETRIES_MAX)) return

    const problem = messageOf(error).slice(0, PROBLEM_LENGTH_MAX)
    if (isSameProblem(problem, this.#term?.state.problem ?? null)) return
    this.#services.world.log.warn(`Backups are interrupted; retrying. ${problem}`)
    // If this fails, the term is over, and the next one meets the problem again.
    if (this.#term !== null) await bestEffort(this.#term.commit({ problem }))
  }
}
