/** Collects the Explain responses of all brokers. */
import {
  EXPLAIN_PARTITIONS_MAX,
  type ExplainResponse,
  explain,
} from '../../../protocol/extensions/explain.ts'
import { ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import { partitionName } from '../../group/partitions.ts'
import type { TopicPartition } from '../../types.ts'
import { checked, nestByTopic } from '../batch.ts'

/** An explanation is often needed because a broker is unwell, so it does not wait long for one. */
const TIMEOUT_MS = 3_000

export type LeaderFacts = ExplainResponse['leaders'][number] & { readonly windowMs: number }

export interface BrokerFacts {
  readonly responses: readonly ExplainResponse[]
  /** By partition name. */
  readonly leaders: ReadonlyMap<string, LeaderFacts>
  readonly missingBrokers: readonly number[]
}

async function askBroker(
  cluster: Cluster,
  nodeId: number,
  groupId: string | null,
  partitions: readonly TopicPartition[],
): Promise<ExplainResponse[]> {
  const responses: ExplainResponse[] = []
  do {
    const start = responses.length * EXPLAIN_PARTITIONS_MAX
    const topics = nestByTopic(
      partitions.slice(start, start + EXPLAIN_PARTITIONS_MAX),
      ({ partition }) => partition,
    )
    const response = await cluster.request(nodeId, explain, { groupId, topics }, { timeoutMs: TIMEOUT_MS })
    checked(response, groupId === null ? `topic ${partitions[0]?.topic}` : `group ${groupId}`)
    // Every response repeats the group's history.
    responses.push(start === 0 ? response : { ...response, groupEvents: [] })
  } while (responses.length * EXPLAIN_PARTITIONS_MAX < partitions.length)
  return responses
}

/** Rejects if no broker responds, or if the client is not authorized. */
export async function collectFacts(
  cluster: Cluster,
  groupId: string | null,
  partitions: readonly TopicPartition[],
): Promise<BrokerFacts> {
  await cluster.retrying(() => cluster.refresh([]))
  const failures = new Map<number, ClientError>()
  const ask = (nodeId: number): Promise<ExplainResponse[]> =>
    askBroker(cluster, nodeId, groupId, partitions).catch((error: unknown) => {
      if (!(error instanceof ClientError) || error.code.endsWith('AUTHORIZATION_FAILED')) throw error
      failures.set(nodeId, error)
      return []
    })
  const responses = (await Promise.all(cluster.nodes.map(({ nodeId }) => ask(nodeId)))).flat()
  const [failure] = failures.values()
  if (responses.length === 0 && failure !== undefined) throw failure
  const leaders = responses.flatMap(({ leaders, windowMs }) =>
    leaders.map((leader) => [partitionName(leader), { ...leader, windowMs }] as const),
  )
  return { responses, leaders: new Map(leaders), missingBrokers: [...failures.keys()].sort((a, b) => a - b) }
}
