/** Asks a Sluice broker for the health of its cluster. */

import { partitionName } from '../../../common/partitions.ts'
import { corruptionRemedy, corruptionText } from '../../../common/reports/corruption.ts'
import { listTopics } from '../../../common/reports/restart-impact.ts'
import { type DescribeHealthResponse, describeHealth } from '../../../protocol/extensions/describe-health.ts'
import { withTimeout } from '../../../runtime/scheduling/waiting.ts'
import { brokerError, ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import { type Survey, type SurveyedHealth, surveyHealth } from './health-survey.ts'

/** Each broker's impairment has the full count. */
const LISTED_MAX = 10

const FIRST_BROKER_WAIT_MS = 1_000

/**
 * The broker that this client has been using may be frozen or gone, which says nothing of the others. Or the request is queued behind
 * one that waits for a quorum, so the further ones have their own connections.
 */
async function requestFromAnyBroker(cluster: Cluster): Promise<DescribeHealthResponse> {
  const first = cluster.request(null, describeHealth, {})
  try {
    const late = () => new ClientError('REQUEST_TIMED_OUT', 'the first broker is late', true)
    return await withTimeout(cluster.world.clock, FIRST_BROKER_WAIT_MS, first, late)
  } catch (error) {
    if (!(error instanceof ClientError && error.retriable)) throw error
    const lane = cluster.lane()
    const others = cluster.nodes.map(async ({ nodeId }) =>
      (await lane.connection(nodeId)).request(describeHealth, {}),
    )
    return await Promise.any([first, ...others])
      .catch(() => first)
      .finally(() => lane.close())
  }
}

/** Asks the first broker that responds, and the others as `survey` says. Rejects if none responds within `timeoutMs`. */
export async function clusterHealth(
  cluster: Cluster,
  timeoutMs: number,
  survey: Survey = 'never',
): Promise<SurveyedHealth> {
  const { clock } = cluster.world
  const deadlineMs = clock.monotonicMs() + timeoutMs
  const response = await withTimeout(
    clock,
    timeoutMs,
    requestFromAnyBroker(cluster),
    () => new ClientError('REQUEST_TIMED_OUT', `no broker answered within ${timeoutMs} ms`, true),
  )
  if (response.errorCode !== 0) throw brokerError(response.errorCode, 'the cluster', response.errorMessage)
  return surveyHealth(cluster, response, survey, deadlineMs - clock.monotonicMs())
}

/** Whether the node is safe to restart, and which writes that would stop. */
export function restartVerdict(node: DescribeHealthResponse['nodes'][number]): string {
  const { restartObstacle, interruptedTopics, interruptedTopicCount } = node
  const verdict = restartObstacle === null ? 'yes' : `no: ${restartObstacle}`
  if (interruptedTopicCount <= 0) return verdict
  const writes = `writes to ${listTopics(interruptedTopics, interruptedTopicCount)}`
  return restartObstacle === null ? `${verdict}, but ${writes} stop` : `${verdict}; ${writes} would stop`
}

export interface HealthFacts
  extends Pick<
    DescribeHealthResponse,
    'quorumProblem' | 'offlineCount' | 'underMinIsrCount' | 'underReplicatedCount'
  > {
  readonly unwritableCount?: number
  readonly historyProblems?: readonly string[]
  readonly addressProblems?: readonly string[]
  readonly corruptions?: DescribeHealthResponse['corruptions']
  readonly impairedPartitions?: DescribeHealthResponse['impairedPartitions']
  readonly nodes: readonly {
    readonly nodeId: number
    readonly hostId?: string | null
    readonly isUp: boolean
    readonly isRejoining?: boolean
    /** Set only for a node that responds, which is then not reported as down. */
    readonly linkProblem?: string | null
    readonly impairments?: readonly { readonly cause?: string; readonly message: string }[]
  }[]
}

/** The nodes of a host that is down as a whole are one problem. */
function downProblems(nodes: HealthFacts['nodes']): string[] {
  return [...Map.groupBy(nodes, ({ nodeId, hostId }) => hostId ?? nodeId)].flatMap(([host, members]) => {
    const down = members.filter(({ isUp, linkProblem }) => !isUp && !linkProblem).map(({ nodeId }) => nodeId)
    return down.length > 1 && down.length === members.length
      ? [`Host ${host} is down, with nodes ${down.join(', ')}.`]
      : down.map((nodeId) => `Node ${nodeId} is down.`)
  })
}

/** A sentence that names the partitions of an impairment, if it has any. */
function affected(
  { impairedPartitions = [] }: HealthFacts,
  nodeId: number,
  cause: string | undefined,
): string {
  const names = impairedPartitions
    .filter((one) => one.brokerId === nodeId && one.cause === cause)
    .map(partitionName)
  if (names.length === 0) return ''
  return ` Affected: ${names.slice(0, LISTED_MAX).join(', ')}${names.length > LISTED_MAX ? ' and more' : ''}.`
}

/** One entry per problem. Empty if the cluster is healthy. */
export function healthProblems(health: HealthFacts): string[] {
  const partitions = (count: number, text: string): string[] =>
    count === 0 ? [] : [`${count} ${count === 1 ? 'partition is' : 'partitions are'} ${text}.`]
  return [
    ...(health.quorumProblem === null ? [] : [health.quorumProblem]),
    ...(health.historyProblems ?? []),
    ...(health.addressProblems ?? []),
    ...downProblems(health.nodes),
    ...health.nodes.flatMap(({ nodeId, linkProblem }) =>
      linkProblem ? [`Node ${nodeId} is running, but ${linkProblem}.`] : [],
    ),
    ...health.nodes
      .filter(({ isRejoining }) => isRejoining)
      .map(({ nodeId }) => `Node ${nodeId} has a new disk, and cannot vote yet.`),
    ...health.nodes.flatMap(({ nodeId, impairments = [] }) =>
      impairments.map(
        ({ cause, message }) => `Node ${nodeId} is impaired: ${message}.${affected(health, nodeId, cause)}`,
      ),
    ),
    ...(health.corruptions ?? [])
      .slice(0, LISTED_MAX)
      .map((one) => `${corruptionText(one.brokerId, one)}. ${corruptionRemedy(one)}`),
    ...partitions(health.offlineCount, 'offline'),
    ...partitions(health.underMinIsrCount, 'below min ISR, so writes with acks=all fail'),
    ...partitions(health.unwritableCount ?? 0, 'unwritable, because too few healthy replicas are in sync'),
    ...partitions(health.underReplicatedCount, 'under-replicated'),
  ]
}
