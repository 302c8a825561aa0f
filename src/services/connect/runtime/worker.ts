/**
 * Runs what the configs and the assignment say that this worker should run, and publishes its states.
 *
 * Only tasks are spread over the workers. Connector instances run on the leader, which alone may write their task configs, so
 * workers need no credentials to call each other.
 */

import { isDeepStrictEqual } from 'node:util'
import { abortable } from '../../../client/internal.ts'
import { reportedElsewhere } from '../../../common/errors.ts'
import { SOFTWARE_VERSION } from '../../../protocol/software-version.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { repeat, timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import type { Properties } from '../api/index.ts'
import {
  type RestartRequest,
  type StoredConnector,
  type TargetState,
  taskKey,
} from '../storage/config-state.ts'
import { commitAgeMs, PROBLEM_KINDS, type Problem, type Status, statusKeys } from '../storage/status-state.ts'
import { runConnector } from './connector-runner.ts'
import type { TaskMetrics } from './metrics.ts'
import type { Report } from './run-health.ts'
import { type Run, Supervisor } from './supervisor.ts'
import { runTask } from './task-runner.ts'
import type { WorkerContext } from './worker-context.ts'

export interface Assignment {
  readonly generation: number
  readonly taskKeys: ReadonlySet<string>
  readonly leaderUrl: string | null
  /** Null unless this worker leads. It aborts when that ends. */
  readonly term: AbortSignal | null
}

export const NO_ASSIGNMENT: Assignment = { generation: -1, taskKeys: new Set(), leaderUrl: null, term: null }

/** A connector instance or a task. It restarts when one of its `inputs` changes. */
interface Spec {
  readonly connector: string
  readonly task: number | null
  readonly target: TargetState
  readonly inputs: readonly unknown[]
  readonly version: string
  run(run: Run, metrics: TaskMetrics): Promise<void>
}

interface Unit {
  readonly spec: Spec
  readonly metrics: TaskMetrics
  supervisor: Supervisor | null
  status: Status | null
  problems: readonly Problem[]
  nextFiguresMs: number
}

/** A former owner's last write can overwrite a status, so the owner compares and repeats its own. */
const STATUS_CHECK_MS = 2_000
/** Each change of the figures is a record in the status topic. */
const FIGURES_INTERVAL_MS = 10_000
/** A status must fit in a record. The log and the metric have the rest. */
const STORED_PROBLEMS_MAX = 100

export class Worker {
  /** Called when this worker becomes the leader. */
  onElected: (term: AbortSignal) => void = () => {}
  /** Called when a connector or task on this worker stays down. */
  onFailed: (trace: string) => void = () => {}
  readonly #context: WorkerContext
  readonly #workerId: string
  /** By status key. */
  readonly #units = new Map<string, Unit>()
  readonly #stopping = new Map<string, Promise<void>>()
  readonly #publishing = new Set<string>()
  readonly #timer: Timer
  #assignment = NO_ASSIGNMENT
  #isClosed = false

  constructor(context: WorkerContext, workerId: string) {
    this.#context = context
    this.#workerId = workerId
    this.#timer = repeat(context.world.clock, STATUS_CHECK_MS, () => this.#repairStatuses())
    context.configs.onRestart = (request) => this.#restart(request)
    context.metrics.observe('leader', '1 if this worker is the leader.', [], () => [
      [{}, this.#assignment.term ? 1 : 0],
    ])
    context.metrics.observe(
      'state',
      '1 for the state of each task and connector on this worker.',
      ['connector', 'task', 'state'],
      () =>
        [...this.#units.values()].map(({ spec, status }) => [
          { connector: spec.connector, task: String(spec.task ?? ''), state: status?.state ?? 'UNASSIGNED' },
          1,
        ]),
    )
    context.metrics.observe(
      'problems',
      'Halted partitions, retried and stalled calls, and warnings of each task on this worker.',
      ['connector', 'task', 'kind'],
      () =>
        [...this.#units.values()].flatMap(({ spec, problems }) =>
          PROBLEM_KINDS.map((kind): [Properties, number] => [
            { connector: spec.connector, task: String(spec.task ?? ''), kind },
            problems.filter((problem) => problem.kind === kind).length,
          ]),
        ),
    )
    context.metrics.observe(
      'last_commit_age_seconds',
      'Time since a sink that reports its commits last made records visible.',
      ['connector', 'task'],
      () =>
        [...this.#units.values()].flatMap(({ spec, status }): [Properties, number][] => {
          const ageMs = commitAgeMs(status, context.world.clock.wallMs())
          return ageMs === null
            ? []
            : [[{ connector: spec.connector, task: String(spec.task) }, ageMs / 1_000]]
        }),
    )
  }

  get assignment(): Assignment {
    return this.#assignment
  }

  /** Resolves when what was taken away has stopped. */
  async assign(assignment: Assignment): Promise<void> {
    const previousTerm = this.#assignment.term
    if (!this.#isClosed) this.#assignment = assignment
    const { term } = this.#assignment
    if (term !== null && term !== previousTerm) this.onElected(term)
    const previous = [...this.#units.keys()]
    this.reconcile()
    await Promise.all(previous.map((key) => (this.#units.has(key) ? null : this.#stopping.get(key))))
  }

  reconcile(): void {
    const wanted = new Map(
      [...this.#context.configs.connectors.values()].flatMap((stored) => this.#specsOf(stored)),
    )
    for (const [key, { spec }] of this.#units)
      if (!wanted.get(key)?.inputs.every((input, index) => input === spec.inputs[index])) this.#stop(key)
    for (const [key, spec] of wanted) if (!this.#units.has(key)) this.#start(key, spec)
  }

  async close(): Promise<void> {
    this.#timer.cancel()
    this.#isClosed = true
    this.#assignment = NO_ASSIGNMENT
    this.reconcile()
    await Promise.all(this.#stopping.values())
  }

  #specsOf({ name: connector, properties, tasks: configs, isFenced }: StoredConnector): [string, Spec][] {
    const context = this.#context
    const { term, taskKeys } = this.#assignment
    const target = context.configs.targetState(connector)
    const entryOf = (own: Properties | undefined) =>
      context.plugins.entry(own?.['connector.class']?.trim() ?? '', 'connector')
    const shared = { connector, target, version: entryOf(properties)?.version ?? SOFTWARE_VERSION }
    const specs: [string, Spec][] = []
    if (term !== null) {
      const run: Spec['run'] = (own) => runConnector(context, properties, term, own)
      specs.push([
        statusKeys.connector(connector),
        { ...shared, task: null, inputs: [properties, target, term], run },
      ])
    }

    const awaitsFencing = context.config.isExactlyOnce && !isFenced && entryOf(configs[0])?.type === 'source'
    if (awaitsFencing && target === 'STARTED') return specs
    for (const task of configs.keys()) {
      if (!taskKeys.has(taskKey(connector, task))) continue
      const run: Spec['run'] = (own, metrics) => runTask(context, { connector, task, configs }, metrics, own)
      specs.push([statusKeys.task(connector, task), { ...shared, task, inputs: [configs, target], run }])
    }
    return specs
  }

  #start(key: string, spec: Spec): void {
    const { log, config, metrics, world, statuses } = this.#context
    const { connector, task, target, version } = spec
    const unit: Unit = {
      spec,
      metrics: metrics.forTask(connector, task ?? -1),
      supervisor: null,
      status: null,
      problems: [],
      nextFiguresMs: 0,
    }
    const report: Report = (state, trace, problems = [], lastCommitMs = unit.status?.last_commit_ms) => {
      if (state === 'RESTARTING' && task !== null) unit.metrics.count('task_restarts_total')
      if (state === 'FAILED' && problems.length === 0) this.onFailed(trace ?? '')
      unit.problems = problems
      unit.status = {
        state,
        trace,
        ...(problems.length > 0 && { problems: problems.slice(0, STORED_PROBLEMS_MAX) }),
        ...(lastCommitMs !== undefined && { last_commit_ms: lastCommitMs }),
        ...(unit.status?.figures && { figures: unit.status.figures }),
        worker_id: this.#workerId,
        generation: this.#assignment.generation,
        version,
      }
      if (this.#units.get(key) !== unit) return
      statuses.own.set(key, unit.status)
      void this.#publish(key, unit.status)
    }

    // Pausing stops a task, which commits its offsets and releases its connections.
    const run = async (own: Run): Promise<void> =>
      target === 'STARTED' ? spec.run(own, unit.metrics) : report(target, null)
    const supervised = { log: log.child({ connector, ...(task !== null && { task }) }), run, report }
    unit.supervisor = new Supervisor(supervised, config, world.clock, this.#stopping.get(key))
    this.#units.set(key, unit)
  }

  #stop(key: string): void {
    const unit = this.#units.get(key)
    if (!unit?.supervisor) return
    this.#units.delete(key)
    this.#context.statuses.own.delete(key)
    const stopped = unit.supervisor.stop().then(async () => {
      unit.metrics.remove()
      await this.#publishStopped(key, unit)
      if (this.#stopping.get(key) === stopped) this.#stopping.delete(key)
    })
    this.#stopping.set(key, stopped)
  }

  /** It waits briefly, so that the next owner's status comes later. */
  async #publishStopped(key: string, { spec, status }: Unit): Promise<void> {
    const stored = this.#context.configs.connectors.get(spec.connector)
    const exists = stored !== undefined && (spec.task ?? -1) < stored.tasks.length
    const owner = this.#context.statuses.statuses.get(key)?.worker_id ?? this.#workerId
    if (status === null || (exists && owner !== this.#workerId)) return
    const successor = this.#units.get(key)?.spec
    // A paused or stopped successor publishes its own state at once.
    if (successor !== undefined && successor.target !== 'STARTED') return

    const isRestarting = successor?.inputs.every((input, index) => input === spec.inputs[index])
    const state = isRestarting ? 'RESTARTING' : 'UNASSIGNED'
    const published = this.#publish(
      key,
      exists ? { ...status, state, trace: null, problems: undefined, figures: undefined } : null,
    )
    await reportedElsewhere(abortable(published, timeoutSignal(this.#context.world.clock, STATUS_CHECK_MS)))
  }

  async #publish(key: string, status: Status | null): Promise<void> {
    this.#publishing.add(key)
    await this.#context.statusLog
      .append([{ key, value: status && JSON.stringify(status) }])
      .catch(
        (error: Error) =>
          this.#isClosed || this.#context.log.warn(`Could not store a status: ${error.message}`),
      )
    this.#publishing.delete(key)
  }

  #updateFigures(key: string, unit: Unit): void {
    const { status, metrics } = unit
    const nowMs = this.#context.world.clock.monotonicMs()
    if (
      status === null ||
      nowMs < unit.nextFiguresMs ||
      isDeepStrictEqual(metrics.figures, status.figures ?? {})
    )
      return
    unit.nextFiguresMs = nowMs + FIGURES_INTERVAL_MS
    unit.status = { ...status, figures: structuredClone(metrics.figures) }
    this.#context.statuses.own.set(key, unit.status)
  }

  #repairStatuses(): void {
    for (const [key, unit] of this.#units) {
      this.#updateFigures(key, unit)
      const { status } = unit
      const stored = this.#context.statuses.statuses.get(key)
      const isStored =
        stored?.state === status?.state &&
        stored?.trace === status?.trace &&
        isDeepStrictEqual(stored?.figures, status?.figures) &&
        stored?.worker_id === this.#workerId
      if (status !== null && !isStored && !this.#publishing.has(key)) void this.#publish(key, status)
    }
  }

  #restart({ connector, task, includeTasks, onlyFailed }: RestartRequest): void {
    for (const [key, { spec, status }] of this.#units) {
      const isSelected = task === undefined ? spec.task === null || includeTasks : spec.task === task
      if (spec.connector === connector && isSelected && (!onlyFailed || status?.state === 'FAILED'))
        this.#stop(key)
    }
    this.reconcile()
  }
}
