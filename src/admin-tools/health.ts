/** The verdict on a cluster, for `sluice status` and the console's overview. */
import { type Cluster, clusterHealth, healthProblems, restartVerdict } from '../client/internal.ts'

export type HealthReport = Awaited<ReturnType<typeof clusterHealth>>

export interface NodeVerdict {
  readonly id: number
  readonly hostId: string | null
  readonly isBroker: boolean
  /** Without a quorum no broker is fenced, so only one that has responded counts. */
  readonly isUp: boolean
  readonly roles: string
  /** `up` or `down`, followed by whatever else applies, such as `cordoned`. */
  readonly state: string
  readonly outOfSyncCount: number
  readonly restart: { readonly isSafe: boolean; readonly interruptsWrites: boolean; readonly verdict: string }
}

export interface HealthVerdict {
  /** Empty if the cluster is healthy. */
  readonly problems: readonly string[]
  readonly warnings: readonly string[]
  /** The nodes of a host are together. */
  readonly nodes: readonly NodeVerdict[]
  readonly report: HealthReport
}

/** With the start of its process, the CLI has the verdict within 5 s. */
const TIMEOUT_MS = 4_000

function nodeVerdict(node: HealthReport['nodes'][number], hasQuorum: boolean): NodeVerdict {
  const { nodeId: id, hostId, isBroker, isUp, outOfSyncCount } = node
  const state = [
    isUp ? 'up' : 'down',
    ...(!isUp && node.isReachable === true ? ['responding'] : []),
    ...(isUp && node.isReachable === false ? ['unreachable'] : []),
    ...(node.isRejoining ? ['rejoining'] : []),
    ...(node.isCordoned ? ['cordoned'] : []),
    ...node.impairments.map(({ cause }) => cause),
  ].join(', ')
  const roles = [isBroker && 'broker', node.isVoter && 'voter'].filter(Boolean).join()
  const restart = {
    isSafe: node.restartObstacle === null,
    interruptsWrites: node.interruptedTopicCount > 0,
    verdict: restartVerdict(node),
  }
  const isConfirmed = hasQuorum || node.isReachable !== false
  return { id, hostId, isBroker, isUp: isUp && isConfirmed, roles, state, outOfSyncCount, restart }
}

/** Rejects if no broker responds, on Apache Kafka, and without DESCRIBE on the cluster. */
export async function fetchHealthVerdict(cluster: Cluster): Promise<HealthVerdict> {
  const report = await clusterHealth(cluster, TIMEOUT_MS, 'always')
  const byHost = Map.groupBy(report.nodes, ({ nodeId, hostId }) => hostId ?? nodeId)
  return {
    problems: healthProblems(report),
    warnings: report.warnings,
    nodes: [...byHost.values()].flat().map((node) => nodeVerdict(node, report.quorumProblem === null)),
    report,
  }
}
