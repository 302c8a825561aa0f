/** The cluster as a whole: health, brokers, the quorum, charts, replica placement and the balancer. */

import { sum } from '../../../admin-tools/partial-results.ts'
import type { QuorumReplica } from '../../../client/index.ts'
import { Admin, type Cluster, callBalancer } from '../../../client/internal.ts'
import { describeClientMoves, describePlaces } from '../../../common/reports/topic-places.ts'
import { backup } from '../../../protocol/extensions/backup.ts'
import { type BalanceResponse, balance } from '../../../protocol/extensions/balance.ts'
import { describeHealth } from '../../../protocol/extensions/describe-health.ts'
import { explain } from '../../../protocol/extensions/explain.ts'
import { usage } from '../../../protocol/extensions/usage.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { InputOf } from '../api/endpoints.ts'
import type {
  BalancerView,
  ClusterView,
  Feature,
  PlacementView,
  QuorumView,
  TopicView,
} from '../api/views.ts'
import { fetchConfirmedSnapshot, findOutage, readHealth } from '../monitoring/health.ts'
import { isUserTopic, type TopicsSnapshot } from '../monitoring/topics.ts'
import type { AddEndpoint, Call } from './router.ts'

const EXTENSIONS = { health: describeHealth, balancer: balance, explain, usage, backup } as const
const QUORUM_TIMEOUT_MS = 5_000
const PLACEMENT_TOPICS_MAX = 40
const PLACEMENT_PARTITIONS_MAX = 64

async function fetchExtensions(cluster: Cluster): Promise<Feature[]> {
  const connection = await cluster.retrying(() => cluster.connection(null))
  return Object.entries(EXTENSIONS).flatMap(([name, api]) =>
    connection.versionOf(api) === null ? [] : [name as Feature],
  )
}

async function clusterView({ session: { monitor } }: Call): Promise<ClusterView> {
  const snapshot = await fetchConfirmedSnapshot(monitor)
  const topics = snapshot.topics.filter(({ isInternal }) => !isInternal)
  return {
    clusterId: snapshot.clusterId,
    brokers: [...Map.groupBy(snapshot.brokers, ({ id, hostId }) => hostId ?? id).values()].flat(),
    topicCount: topics.length,
    partitionCount: sum(topics.map(({ partitionCount }) => partitionCount)),
    serviceTopicCount: topics.filter(({ service }) => service !== null).length,
    totalPartitionCount: sum(snapshot.topics.map(({ partitionCount }) => partitionCount)),
  }
}

/** Rejects at once without a quorum, with the reason in place of a timeout. */
async function reachController({ session }: Call): Promise<Cluster> {
  const outage = await findOutage(session.monitor)
  if (outage !== null) throw new HttpError(503, outage)
  return session.controllerReads
}

async function quorumView(call: Call): Promise<QuorumView> {
  const admin = new Admin(await reachController(call))
  const quorum = await admin.describeQuorum({ signal: timeoutSignal(call.session.clock, QUORUM_TIMEOUT_MS) })
  const roleOf = (replica: QuorumReplica) =>
    replica.id === quorum.leaderId ? 'leader' : quorum.voters.includes(replica) ? 'follower' : 'observer'
  const members = [...quorum.voters, ...quorum.observers].map((replica) => {
    const { id, logEndOffset, lastFetchTimeMs } = replica
    return { id, role: roleOf(replica), logEndOffset, lastFetchTimeMs } as const
  })
  return { leaderEpoch: quorum.leaderEpoch, highWatermark: quorum.highWatermark, members }
}

/** Shows the topics with problems first, then the largest. */
function placementView(
  { brokers, topics }: TopicsSnapshot,
  { search = '', hidesInternal }: InputOf<'cluster/placement'>,
): PlacementView {
  const rank = (topic: TopicView): number =>
    topic.offlineCount + topic.notWritableCount > 0 ? 2 : Math.sign(topic.underReplicatedCount)
  const matching = topics.filter(
    (topic) =>
      topic.name.toLowerCase().includes(search.toLowerCase()) && (!hidesInternal || isUserTopic(topic)),
  )
  const shown = matching
    .sort((a, b) => rank(b) - rank(a) || (b.sizeBytes ?? 0) - (a.sizeBytes ?? 0))
    .slice(0, PLACEMENT_TOPICS_MAX)
    .sort(
      (a, b) =>
        rank(b) - rank(a) || Number(isUserTopic(b)) - Number(isUserTopic(a)) || (a.name < b.name ? -1 : 1),
    )
  return {
    brokers,
    topicCount: matching.length,
    topics: shown.map(({ name, partitionCount, partitions }) => ({
      name,
      partitionCount,
      partitions: partitions.slice(0, PLACEMENT_PARTITIONS_MAX),
    })),
  }
}

function balancerView(response: BalanceResponse): BalancerView {
  const { isEnabled, isRequested, obstacles, runningCount, plannedCount } = response
  const shareOf = (share: BalanceResponse['brokers'][number]['before']) => ({
    ...share,
    bytes: Number(share.bytes),
  })
  return {
    isEnabled,
    isRequested,
    obstacles,
    places: describePlaces(response),
    clientMoves: describeClientMoves(response),
    runningCount,
    plannedCount,
    remainingBytes: Number(response.remainingBytes),
    moves: response.moves.map((move) => ({ ...move, sizeBytes: Number(move.sizeBytes) })),
    brokers: response.brokers.map((one) => ({
      id: one.brokerId,
      before: shareOf(one.before),
      after: shareOf(one.after),
      busyPercent: one.busyShare < 0 ? null : Math.round(100 * one.busyShare),
    })),
  }
}

export function addClusterRoutes(add: AddEndpoint, services: readonly Feature[]): void {
  add('features', async ({ session }) => [...(await fetchExtensions(session.cluster)), ...services])
  add('cluster', clusterView)
  add('cluster/health', ({ session }) => readHealth(session.monitor))
  add('cluster/outage', async ({ session }) => ({ problem: await findOutage(session.monitor) }))
  add('cluster/quorum', quorumView)
  add('cluster/charts', async ({ session }) => {
    const { history } = session.monitor
    return {
      throughput: history.throughput(),
      lag: history.lag(),
      disk: history.disk(),
      lags: history.latestLags(),
    }
  })
  add('cluster/placement', async ({ session, input }) =>
    placementView(await fetchConfirmedSnapshot(session.monitor), input),
  )

  add('balancer', async (call) => balancerView(await callBalancer(await reachController(call), 'describe')))
  for (const action of ['run', 'stop'] as const)
    add(`balancer/${action}`, async ({ session }) => {
      await callBalancer(session.cluster, action)
    })
}
