/**
 * Checks one broker's health report against the others.
 *
 * A broker cannot tell a dead peer from a broken link. One that is cut off from the controller reports a lost quorum, which
 * would send the operator to `sluice recover` while the cluster works.
 */
import { formatAddress } from '../../../common/address.ts'
import { messageOf } from '../../../common/errors.ts'
import { type BrokenLinkReport, brokenLinkText } from '../../../common/reports/broken-link.ts'
import { type DescribeHealthResponse, describeHealth } from '../../../protocol/extensions/describe-health.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { withTimeout } from '../../../runtime/scheduling/waiting.ts'
import { brokerError } from '../../client-error.ts'
import type { Cluster, Lane } from '../../cluster.ts'
import { describeBrokers } from './cluster.ts'

type Report = DescribeHealthResponse
type Broker = Awaited<ReturnType<typeof describeBrokers>>[number]

export interface SurveyedHealth extends Omit<Report, 'nodes'> {
  readonly nodes: readonly (Report['nodes'][number] & {
    /** Whether the node responded to this client. Null if it was not asked, as a dedicated controller never is. */
    readonly isReachable: boolean | null
    /** What is wrong with a node that responded, such as "cut off from the controller". */
    readonly linkProblem: string | null
  })[]
}

/** A broker's own report, or why there is none. */
type Outcome = Report | string

/** A frozen broker uses up all of it. */
const SURVEY_MS_MAX = 2_000

/** The lane of a survey to which all brokers responded. The console surveys every few seconds, and would log in as often. */
const idleLanes = new WeakMap<Cluster, Lane>()

/** Unlike a quorum that commits nothing, this may be true of the reporting node alone. */
const lacksController = ({ quorumProblem }: Report): boolean =>
  quorumProblem?.startsWith('No controller quorum') === true

const downIdsOf = ({ nodes }: Report): number[] =>
  nodes.filter(({ isUp }) => !isUp).map(({ nodeId }) => nodeId)

async function askBroker(cluster: Cluster, lane: Lane, broker: Broker): Promise<Outcome> {
  const connection = await lane.connectionTo({ ...broker, nodeId: broker.brokerId })
  const report = await connection.request(describeHealth, {})
  if (report.errorCode !== 0)
    throw brokerError(report.errorCode, `broker ${broker.brokerId}`, report.errorMessage)
  // A broker with stale metadata forwards the request to the controller, and serves no other.
  const isForwarded = report.nodes.some(
    ({ nodeId, impairments }) =>
      nodeId === broker.brokerId && impairments.some(({ cause }) => cause === 'metadata-stalled'),
  )
  if (isForwarded) return report
  if (report.reportingNodeId !== broker.brokerId) return `node ${report.reportingNodeId} responds there`
  const { clusterId } = await connection.request(describeCluster, {
    includeClusterAuthorizedOperations: false,
  })
  return clusterId === cluster.clusterId ? report : 'a node of another cluster responds there'
}

/** By broker id. Empty if no broker lists the others in time. */
async function askBrokers(cluster: Cluster, timeoutMs: number): Promise<Map<Broker, Outcome>> {
  const { clock } = cluster.world
  const deadlineMs = clock.monotonicMs() + timeoutMs
  const inTime = <T>(work: Promise<T>): Promise<T> =>
    withTimeout(clock, Math.max(0, deadlineMs - clock.monotonicMs()), work, () => new Error('no response'))

  // The refresh supplies the cluster's id, and the list includes fenced brokers.
  const listing = cluster.retrying(() => cluster.refresh([]), timeoutMs).then(() => describeBrokers(cluster))
  const brokers = await inTime(listing).catch(() => [])
  const lane = idleLanes.get(cluster) ?? cluster.lane()
  idleLanes.delete(cluster)
  const outcomes = await Promise.all(
    brokers.map(
      async (broker) => [broker, await inTime(askBroker(cluster, lane, broker)).catch(messageOf)] as const,
    ),
  )
  if (idleLanes.has(cluster) || outcomes.some(([, outcome]) => typeof outcome === 'string'))
    await lane.close()
  else idleLanes.set(cluster, lane)
  return new Map(outcomes)
}

/** Of the reports with a controller, the one that calls the fewest responding nodes down. `first` wins a tie, and if there is none. */
function bestReport(first: Report, reports: ReadonlyMap<number, Report>): Report {
  const mistakesOf = (report: Report): number => downIdsOf(report).filter((id) => reports.has(id)).length
  const candidates = [first, ...reports.values()].filter((report) => !lacksController(report))
  return candidates.sort((a, b) => mistakesOf(a) - mistakesOf(b))[0] ?? first
}

/** Why stopping this node would leave no connected majority of voters, or null. The node itself knows only its own links. */
function findLinkObstacle(
  { nodes }: Report,
  links: readonly BrokenLinkReport[],
  nodeId: number,
): string | null {
  const voters = nodes.filter(({ isVoter }) => isVoter)
  const runningIds = voters
    .filter(({ isUp, isRejoining }) => isUp && !isRejoining)
    .map((voter) => voter.nodeId)
  if (!runningIds.includes(nodeId)) return null

  const leftIds = runningIds.filter((id) => id !== nodeId)
  const broken = links.filter(
    ({ port, fromNodeId, toNodeId }) =>
      port === 'quorum' && leftIds.includes(fromNodeId) && leftIds.includes(toNodeId),
  )
  // One end of each broken link does not count towards the majority.
  const lostIds = new Set<number>()
  for (const { fromNodeId, toNodeId } of broken) if (!lostIds.has(fromNodeId)) lostIds.add(toNodeId)

  const [first] = broken
  if (first === undefined || 2 * (leftIds.length - lostIds.size) > voters.length) return null
  return `the quorum needs it while node ${first.fromNodeId} cannot connect to the quorum port of node ${first.toNodeId}`
}

function combine(first: Report, outcomes: ReadonlyMap<Broker, Outcome>): SurveyedHealth {
  const reports = new Map<number, Report>()
  for (const [{ brokerId }, outcome] of outcomes)
    if (typeof outcome !== 'string') reports.set(brokerId, outcome)
  const best = bestReport(first, reports)
  const downIds = downIdsOf(best)
  const askedIds = [...outcomes.keys()].map(({ brokerId }) => brokerId)

  const linkProblemOf = (nodeId: number): string | null => {
    const own = reports.get(nodeId)
    const isDown = downIds.includes(nodeId)
    // Replacing the first report must not hide its problem.
    const isOverruled = nodeId === first.reportingNodeId && best !== first
    if (own === undefined || !(isDown || isOverruled)) return null
    if (lacksController(own) && !lacksController(best)) return 'cut off from the controller'
    if (isDown) return 'fenced or cut off'
    const peers = downIdsOf(own).filter((id) => id !== nodeId && !downIds.includes(id))
    return peers.length === 0 ? null : `cut off from ${peers.map((id) => `node ${id}`).join(' and ')}`
  }

  // The client may be outside the cluster's network, so the cluster is not unhealthy for that.
  const unreachable = [...outcomes].flatMap(([broker, outcome]) =>
    typeof outcome === 'string' && !downIds.includes(broker.brokerId)
      ? [
          `Cannot reach node ${broker.brokerId} from here at its advertised address ${formatAddress(broker)}: ${outcome}`,
        ]
      : [],
  )
  // A port of a node that is down is no broken link. A forwarded report has the links of another node.
  const brokenLinks = [
    ...new Map([first, ...reports.values()].map((one) => [one.reportingNodeId, one.brokenLinks])).values(),
  ]
    .flat()
    .filter(({ toNodeId }) => reports.has(toNodeId) || !downIds.includes(toNodeId))
    .sort((a, b) => a.toNodeId - b.toNodeId || a.fromNodeId - b.fromNodeId)
  return {
    ...best,
    brokenLinks,
    nodes: best.nodes.map((node) => ({
      ...node,
      restartObstacle: node.restartObstacle ?? findLinkObstacle(best, brokenLinks, node.nodeId),
      isReachable: askedIds.includes(node.nodeId) ? reports.has(node.nodeId) : null,
      linkProblem: linkProblemOf(node.nodeId),
    })),
    warnings: [...best.warnings, ...brokenLinks.map(brokenLinkText), ...unreachable],
  }
}

/**
 * When to ask the other brokers too. `on-trouble` does so before it reports a lost quorum, or a node that is down or unreachable, and `always`
 * also finds the brokers that only this client cannot reach.
 */
export type Survey = 'never' | 'on-trouble' | 'always'

/** Never rejects. Without further reports within `timeoutMs`, `first` stands. */
export async function surveyHealth(
  cluster: Cluster,
  first: Report,
  survey: Survey,
  timeoutMs: number,
): Promise<SurveyedHealth> {
  const isUnreachable = first.nodes.some(({ impairments }) =>
    impairments.some(({ cause }) => cause === 'broker-unreachable'),
  )
  const hasTrouble = lacksController(first) || downIdsOf(first).length > 0 || isUnreachable
  const needsOthers = survey === 'always' || (survey === 'on-trouble' && hasTrouble)
  return combine(
    first,
    needsOthers ? await askBrokers(cluster, Math.min(SURVEY_MS_MAX, timeoutMs)) : new Map(),
  )
}
