/**
 * The verdicts of the HTTP health paths.
 *
 * The brokers of `sluice start --brokers` stop and start together. So the first, which has the configured listener, answers for all.
 */
import { listTopics } from '../../common/reports/restart-impact.ts'
import type { HostSiblings } from '../config/broker-config.ts'
import type { Settings } from '../config/settings.ts'
import type { ClusterHealth, HealthReport, NodeHealth } from '../controller/cluster-health.ts'

export interface Verdict {
  /** Null if the check passes. */
  readonly problem: string | null
  readonly note?: string
}

/** Returns the reason why the node fails the check, or null. */
type NodeCheck = (node: NodeHealth) => string | null

export const HEALTH_PATHS = [
  '/readyz',
  '/health/serving',
  '/health/shared-address',
  '/health/in-sync',
  '/health/safe-to-restart',
] as const
export type HealthPath = (typeof HEALTH_PATHS)[number]

const NOT_READY = 'not ready'

const fenced: NodeCheck = ({ isUp }) => (isUp ? null : 'fenced')

const demoted: NodeCheck = ({ impairments }) =>
  impairments.find(({ cause }) => cause === 'broker-unreachable')?.message ?? null

const catchingUp: NodeCheck = ({ isRejoining, outOfSyncCount }) => {
  if (isRejoining) return 'cannot vote yet with its new disk'
  return outOfSyncCount > 0 ? `replicas out of sync: ${outOfSyncCount}` : null
}

export class HealthChecks {
  readonly #nodeId: number
  readonly #siblings: HostSiblings
  readonly #settings: Pick<Settings, 'boolean'>
  /** The siblings that have not been seen running. As for this node, a later fencing does not undo readiness. */
  #starting: readonly number[]

  constructor(nodeId: number, siblings: HostSiblings, settings: Pick<Settings, 'boolean'>) {
    this.#nodeId = nodeId
    this.#siblings = siblings
    this.#settings = settings
    this.#starting = [...siblings.staying, ...siblings.leaving]
  }

  /** `health` is null while this node is starting or stopping. */
  check(path: HealthPath, health: ClusterHealth | null): Verdict {
    if (health === null) return { problem: NOT_READY }
    const { staying, leaving, startLater } = this.#siblings
    this.#starting = this.#starting.filter((id) => !health.isRunning(id, startLater))
    const absent = staying.find((id) => this.#starting.includes(id))
    if (absent !== undefined) return { problem: this.#attributed(absent, NOT_READY) }
    if (path === '/readyz') return { problem: null }

    // The host serves without a leaving broker, but that broker's replicas count until they have moved.
    const report = health.report()
    const required = [this.#nodeId, ...staying]
    const all = [...required, ...leaving]
    if (path === '/health/safe-to-restart') return this.#restartVerdict(report, all)
    const problem = report.quorumProblem ?? this.#firstProblem(report, required, fenced)
    if (problem !== null || path === '/health/serving') return { problem }
    if (path === '/health/shared-address')
      return { problem: this.#firstProblem(report, [this.#nodeId], demoted) }

    // The ISRs still contain a crashed broker until it is fenced.
    const crashed: NodeCheck = ({ isUp }) => (isUp ? NOT_READY : null)
    return {
      problem:
        this.#firstProblem(report, this.#starting, crashed) ?? this.#firstProblem(report, all, catchingUp),
    }
  }

  #restartVerdict(report: HealthReport, ids: readonly number[]): Verdict {
    const problem = this.#firstProblem(report, ids, ({ restartObstacle }) => restartObstacle)
    const topics = new Set(
      report.nodes.flatMap((node) => (ids.includes(node.nodeId) ? node.interruptedTopics : [])),
    )
    if (topics.size === 0) return { problem }
    const named = this.#settings.boolean('observability.names.enable') ? [...topics] : []
    return { problem, note: `a restart stops writes to ${listTopics(named, topics.size)}` }
  }

  /** The report lacks a controller that is not yet a voter, and a broker that has left. Both pass. */
  #firstProblem({ nodes }: HealthReport, ids: readonly number[], check: NodeCheck): string | null {
    for (const node of nodes) {
      const problem = ids.includes(node.nodeId) ? check(node) : null
      if (problem !== null) return this.#attributed(node.nodeId, problem)
    }
    return null
  }

  #attributed(nodeId: number, problem: string): string {
    return nodeId === this.#nodeId ? problem : `broker ${nodeId}: ${problem}`
  }
}
