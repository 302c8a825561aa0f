/**
 * Finds out whether the metadata can be trusted, for the CLI and the console. It needs no right.
 *
 * Only the controller fences a broker. So without a quorum, the metadata goes on listing dead brokers as leaders and in the ISR.
 */
import { ClientError } from '../client/index.ts'
import type { Cluster } from '../client/internal.ts'
import { describeHealth } from '../protocol/extensions/describe-health.ts'
import { describeCluster } from '../protocol/messages/describe-cluster.ts'
import { withTimeout } from '../runtime/scheduling/waiting.ts'

type Lane = ReturnType<Cluster['lane']>
type Connection = Awaited<ReturnType<Lane['connection']>>

export interface BrokerProbe {
  /** Set if no broker that responds has a quorum. Apache Kafka does not report that. */
  readonly quorumProblem: string | null
  /** Every registered broker, by ascending id. A `silent` one is not fenced, but has not responded. */
  readonly brokers: readonly { readonly id: number; readonly state: 'up' | 'fenced' | 'silent' }[]
}

const TIMEOUT_MS = 3_000
/** The first version of DescribeCluster that lists fenced brokers. */
const FENCED_BROKERS_VERSION = 2

/** A request on the usual connection could wait behind one that needs the quorum. The lane stays open, to spare the logins. */
const lanes = new WeakMap<Cluster, Lane>()

function inTime<Value>({ world }: Cluster, work: Promise<Value>): Promise<Value> {
  const late = (): Error => new ClientError('REQUEST_TIMED_OUT', `no response within ${TIMEOUT_MS} ms`, true)
  return withTimeout(world.clock, TIMEOUT_MS, work, late)
}

async function fetchQuorumProblem(connection: Connection): Promise<string | null> {
  if (connection.versionOf(describeHealth) === null) return null
  return (await connection.request(describeHealth, { isQuorumOnly: true })).quorumProblem
}

/** Why the metadata of the broker that this client uses may be stale. Null if that broker reports no reason. */
export async function fetchStaleWarning(cluster: Cluster): Promise<string | null> {
  // If no broker is reachable, the caller's own request reports that.
  const problem = await inTime(cluster, cluster.connection(null).then(fetchQuorumProblem)).catch(() => null)
  return problem && `${problem} Its metadata may be stale.`
}

async function probeBroker(lane: Lane, id: number) {
  const connection = await lane.connection(id)
  const [{ brokers: registered }, quorumProblem] = await Promise.all([
    connection.request(describeCluster, {
      includeClusterAuthorizedOperations: false,
      includeFencedBrokers: (connection.versionOf(describeCluster) ?? 0) >= FENCED_BROKERS_VERSION,
    }),
    fetchQuorumProblem(connection),
  ])
  return { id, registered, quorumProblem }
}

/** Sends a request to every broker in the metadata. Rejects if none responds. */
export async function probeBrokers(cluster: Cluster): Promise<BrokerProbe> {
  if (cluster.nodes.length === 0) await inTime(cluster, cluster.refresh([]))
  const lane = lanes.getOrInsertComputed(cluster, () => cluster.lane())
  const askedIds = cluster.nodes.map(({ nodeId }) => nodeId)
  const probes = askedIds.map((id) => inTime(cluster, probeBroker(lane, id)))
  const responses = (await Promise.allSettled(probes)).flatMap((one) =>
    one.status === 'fulfilled' ? one.value : [],
  )

  // A broker that alone is cut off from the controller says nothing about the cluster.
  const best = responses.find(({ quorumProblem }) => quorumProblem === null) ?? responses[0]
  if (best === undefined) {
    await probes[0]
    throw new ClientError('BROKER_NOT_AVAILABLE', 'the metadata lists no broker', true)
  }

  const isSilent = (id: number): boolean => askedIds.includes(id) && !responses.some((one) => one.id === id)
  const brokers = best.registered.map(({ brokerId: id, isFenced }) => ({
    id,
    state: isFenced ? ('fenced' as const) : isSilent(id) ? ('silent' as const) : ('up' as const),
  }))
  return { quorumProblem: best.quorumProblem, brokers: brokers.sort((a, b) => a.id - b.id) }
}
