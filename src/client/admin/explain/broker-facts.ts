/** Collects the Explain responses of all brokers. */
import { partitionName } from '../../../common/partitions.ts'
import {
  EXPLAIN_PARTITIONS_MAX,
  type ExplainResponse,
  explain,
} from '../../../protocol/extensions/explain.ts'
import { ClientError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import type { TopicPartition } from '../../types.ts'
import { checked, nestByTopic } from '../batch.ts'
import { type Finding, findingOf } from './explanation.ts'

/** An explanation is often needed because a broker is unwell, so it does not wait long for one. */
const TIMEOUT_MS = 3_000

export type LeaderFacts = ExplainResponse['leaders'][number] & { readonly windowMs: number }

export interface BrokerFacts {
  readonly responses: readonly ExplainResponse[]
  /** By partition name. */
  readonly leaders: ReadonlyMap<string, LeaderFacts>
  readonly missingBrokers: readonly number[]
  /** The brokers that the metadata lists as running. */
  readonly liveBrokers: readonly number[]
  /** About running brokers that this client cannot reach at their advertised address. */
  readonly addressFindings: readonly Finding[]
  /** The names of the partitions that those brokers lead. */
  readonly unreachablePartitions: ReadonlySet<string>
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

interface AddressProblem {
  readonly brokerIds: readonly number[]
  readonly message: string
}

function findAddressProblems(
  { nodes }: Cluster,
  failures: ReadonlyMap<number, ClientError>,
): AddressProblem[] {
  const byAddress = Map.groupBy(nodes, ({ host, port }) => `${host}:${port}`)
  return [...byAddress].flatMap(([address, sharing]) => {
    const brokerIds = sharing.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
    if (brokerIds.length > 1)
      return {
        brokerIds,
        message: `Brokers ${brokerIds.join(', ')} all advertise ${address}, so clients reach only one of them`,
      }

    const error = failures.get(brokerIds[0] as number)
    if (error === undefined || ClientError.originOf(error)?.advertiserId === undefined) return []
    // A frozen broker accepts the connection, and one with a bad certificate responds. Both are at their address.
    if (error.code === 'TIMED_OUT' || error.code === 'TLS_FAILED') return []
    return {
      brokerIds,
      message: error.message.replace(
        /^(broker|the) /,
        (word) => word.charAt(0).toUpperCase() + word.slice(1),
      ),
    }
  })
}

/** Rejects if no broker responds, or if the client is not authorized. */
export async function collectFacts(
  cluster: Cluster,
  groupId: string | null,
  partitions: readonly TopicPartition[],
): Promise<BrokerFacts> {
  const names = [...new Set(partitions.map(({ topic }) => topic))]
  const { topics } = await cluster.retrying(() => cluster.refresh(names))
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

  const problems = cluster.isShared ? [] : findAddressProblems(cluster, failures)
  const unreachable = problems.flatMap(({ brokerIds }) => brokerIds)
  const unreachablePartitions = topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ leaderId }) => unreachable.includes(leaderId))
      .map(({ partitionIndex }) => partitionName({ topic: name ?? '', partition: partitionIndex })),
  )
  return {
    responses,
    leaders: new Map(leaders),
    missingBrokers: [...failures.keys()].sort((a, b) => a - b),
    liveBrokers: cluster.nodes.map(({ nodeId }) => nodeId),
    addressFindings: problems.map(({ message }) => findingOf(null, 'address-unreachable', message)),
    unreachablePartitions: new Set(unreachablePartitions),
  }
}
