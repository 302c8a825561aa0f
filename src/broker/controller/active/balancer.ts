/**
 * Runs the balancer on the active controller: plans at an interval, and executes the plan a few moves at a time.
 *
 * Running moves are in the metadata, so a new controller finishes them and plans the rest again.
 */
import {
  type ClusterFacts,
  clusterFacts,
  type Observations,
} from '../../../coordination/balancer/cluster-facts.ts'
import { flagRecords, hasFlag } from '../../../coordination/balancer/marks.ts'
import { type Move, type Plan, planBalance } from '../../../coordination/balancer/plan.ts'
import { decideBalancerStep } from '../../../coordination/balancer/step.ts'
import { ClusterWatch } from '../../../coordination/balancer/watch.ts'
import type { BrokerWork } from '../../../coordination/balancer/work-history.ts'
import { coordinationLimits } from '../../../coordination/limits.ts'
import type { NodeFacts } from '../../../coordination/metadata/config-layers.ts'
import type { ReportLoadRequest, ReportWorkRequest } from '../../../protocol/extensions/report-load.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import { runInSlices } from '../../../runtime/scheduling/slices.ts'
import type { World } from '../../../runtime/world.ts'
import type { Settings } from '../../config/settings.ts'
import { NotController } from '../../quorum/errors.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import { Gatherer } from './gatherer.ts'
import { submitChanges } from './submit-changes.ts'

/** Time between plans while an operator waits for the balancer. */
const BALANCER_REQUESTED_PLAN_MS = 2_000

export interface Proposal {
  readonly plan: Plan
  readonly obstacles: readonly string[]
  /** What the plan is based on. */
  readonly image: ClusterQuorum['image']
  readonly loads: ClusterFacts['loads']
}

/** The state of one term as the active controller. */
interface Term {
  readonly watch: ClusterWatch
  readonly gatherer: Gatherer
  /** The part of the current plan that has not started. */
  moves: readonly Move[]
  plannedMs: number
  steppedMs: number
  runningCount: number
  planning: Promise<Proposal> | null
}

export class Balancer {
  readonly #quorum: ClusterQuorum
  readonly #node: NodeFacts
  readonly #world: Pick<World, 'clock' | 'log'>
  readonly #settings: Pick<Settings, 'number' | 'boolean'>
  #term: Term | null = null
  #timer: Timer | null = null

  constructor(
    quorum: ClusterQuorum,
    node: NodeFacts,
    world: Pick<World, 'clock' | 'log'>,
    settings: Pick<Settings, 'number' | 'boolean'>,
  ) {
    this.#quorum = quorum
    this.#node = node
    this.#world = world
    this.#settings = settings
    quorum.listen(async (image, delta) => {
      if (delta.brokersChanged.length > 0) this.#term?.watch.onImage(image, world.clock.monotonicMs())
    })
    quorum.onLeadership({ lead: () => this.#onElected(), resign: () => this.#onResigned() })
  }

  get isEnabled(): boolean {
    return this.#settings.boolean('balancer.enable')
  }

  /** By broker id. Empty unless this node is the active controller. */
  get work(): ReadonlyMap<number, BrokerWork> {
    const intervalMs = this.#settings.number('balancer.interval.ms')
    return this.#term?.gatherer.history.current(this.#world.clock.monotonicMs(), intervalMs) ?? new Map()
  }

  onReport(report: ReportLoadRequest): void {
    this.#term?.watch.onReport(report)
  }

  onWorkReport(report: ReportWorkRequest): void {
    this.#term?.gatherer.history.onReport(report, this.#world.clock.monotonicMs())
  }

  /** Plans from the current state. Callers share a plan that is being computed. */
  propose(): Promise<Proposal> {
    const term = this.#term
    if (term === null) return Promise.reject(new NotController(-1, 'this node is not the active controller'))
    term.planning ??= runInSlices(this.#world.clock, this.#plan(term)).finally(() => {
      term.planning = null
    })
    return term.planning
  }

  *#plan(term: Term): Generator<void, Proposal> {
    const { watch } = term
    const { image } = this.#quorum
    const observations = this.#observe(watch)
    const obstacles = watch.obstacles(image, observations.lostBrokers)
    const facts = yield* clusterFacts(image, observations)
    // A moved replica keeps its disk space until `file.delete.delay.ms` has passed, and until the next report.
    const staleMs =
      this.#settings.number('log.segment.delete.delay.ms') + 2 * this.#settings.number('balancer.interval.ms')
    const plan = yield* planBalance({
      ...facts,
      onlyRepairs: obstacles.length > 0,
      limits: {
        diskShareMax: this.#settings.number('balancer.disk.max.percent') / 100,
        relievesDisks: this.#world.clock.monotonicMs() - watch.finishedMs >= staleMs,
        bytesDifferenceMin: coordinationLimits.balancerBytesDifferenceMin,
        trafficBytesPerSecondMin: coordinationLimits.balancerTrafficBytesPerSecondMin,
        movesLeaders: this.#settings.boolean('auto.leader.rebalance.enable'),
      },
    })
    // A new plan may stop short of the one that is being executed, because it only starts above the tolerance.
    const moves = term.moves.length > 0 ? term.moves : plan.moves
    return { plan: { ...plan, moves }, obstacles, image, loads: facts.loads }
  }

  #observe(watch: ClusterWatch): Observations {
    const nowMs = this.#world.clock.monotonicMs()
    watch.onImage(this.#quorum.image, nowMs)
    return watch.observations(nowMs, this.#settings.number('balancer.broker.lost.ms'))
  }

  #onElected(): void {
    const nowMs = this.#world.clock.monotonicMs()
    this.#term = {
      watch: new ClusterWatch(nowMs),
      gatherer: new Gatherer(this.#quorum, this.#world),
      moves: [],
      plannedMs: nowMs,
      steppedMs: Number.NEGATIVE_INFINITY,
      runningCount: 0,
      planning: null,
    }
    this.#schedule(this.#term)
  }

  #onResigned(): void {
    this.#term = null
    this.#timer?.cancel()
  }

  #schedule(term: Term): void {
    if (term !== this.#term) return
    this.#timer = this.#world.clock.schedule(limits.balancerStepMs, () => {
      this.#tick(term)
        .catch((error: unknown) => {
          if (term === this.#term)
            this.#world.log.warn('The balancer failed and will retry', { reason: String(error) })
        })
        .finally(() => this.#schedule(term))
    })
  }

  async #tick(term: Term): Promise<void> {
    const { watch } = term
    const isRequested = hasFlag(this.#quorum.image, 'requested')
    const nowMs = this.#world.clock.monotonicMs()
    const intervalMs = this.#settings.number('balancer.interval.ms')
    // The plan was made for other brokers.
    if (watch.changedMs > term.plannedMs || !(this.isEnabled || isRequested)) term.moves = []
    // Waiting for a quiet interval lets brokers that are added together share one plan.
    const isDue = this.isEnabled && nowMs - Math.max(term.plannedMs, watch.changedMs) >= intervalMs
    const isUrgent =
      isRequested && term.runningCount === 0 && nowMs - term.plannedMs >= BALANCER_REQUESTED_PLAN_MS
    const mayPlan = term.moves.length === 0 && (isDue || isUrgent)
    let isBalanced = false
    if (mayPlan) {
      term.plannedMs = nowMs
      const { plan, obstacles } = await this.propose()
      if (term !== this.#term) return
      term.moves = plan.moves
      isBalanced = plan.moves.length === 0 && obstacles.length === 0
      if (plan.moves.length > 0) this.#logPlan(plan)
    }
    const isIdle = !mayPlan && term.moves.length === 0 && term.runningCount === 0
    if (!isIdle || nowMs - term.steppedMs >= intervalMs) await this.#step(term, isRequested && isBalanced)
    if (term === this.#term) await this.#maybeGather(term)
  }

  async #maybeGather({ watch, gatherer }: Term): Promise<void> {
    if (!this.isEnabled || !this.#settings.boolean('auto.leader.rebalance.enable')) return
    const facts = { node: this.#node, lostBrokers: this.#observe(watch).lostBrokers, movesLeaders: true }
    await gatherer.run(facts, this.#settings.number('balancer.interval.ms'))
  }

  async #step(term: Term, endsRequest: boolean): Promise<void> {
    const { lostBrokers } = this.#observe(term.watch)
    const facts = {
      node: this.#node,
      lostBrokers,
      movesLeaders: this.#settings.boolean('auto.leader.rebalance.enable'),
    }
    const decide = (image: ClusterQuorum['image']) => {
      const { records, reply } = decideBalancerStep(image, term.moves, facts)
      return {
        records:
          endsRequest && reply.runningCount === 0
            ? [...records, ...flagRecords(image, 'requested', false)]
            : records,
        reply,
      }
    }
    const { started, waiting, finishedCount, runningCount } = await submitChanges(this.#quorum, decide)
    const nowMs = this.#world.clock.monotonicMs()
    term.steppedMs = nowMs
    term.moves = waiting
    term.runningCount = runningCount
    term.watch.onStarted(started, nowMs)
    if (finishedCount === 0) return
    term.watch.finishedMs = nowMs
    if (runningCount === 0 && waiting.length === 0)
      this.#world.log.info('The balancer has completed its reassignments')
  }

  #logPlan({ moves }: Plan): void {
    const reasons = [...Map.groupBy(moves, ({ reason }) => reason)].map(
      ([reason, all]) => `${reason}: ${all.length}`,
    )
    this.#world.log.info(`The balancer is reassigning ${moves.length} partitions (${reasons.join(', ')})`, {
      partitions: moves.length,
      bytes: moves.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    })
  }
}
