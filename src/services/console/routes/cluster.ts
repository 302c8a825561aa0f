/** The cluster as a whole: health, brokers, the quorum, charts, replica placement, the balancer and configs. */

import { describeConfigLosses } from '../../../admin-tools/impact/config-losses.ts'
import { withCounter } from '../../../admin-tools/impact/record-counter.ts'
import { sum } from '../../../admin-tools/partial-results.ts'
import type { QuorumReplica } from '../../../client/index.ts'
import { type Cluster, callBalancer, healthProblems } from '../../../client/internal.ts'
import { resolveUnit, withoutUnits } from '../../../common/config/units.ts'
import { describePlaces } from '../../../common/reports/topic-places.ts'
import { backup } from '../../../protocol/extensions/backup.ts'
import { type BalanceResponse, balance } from '../../../protocol/extensions/balance.ts'
import { describeHealth } from '../../../protocol/extensions/describe-health.ts'
import { explain } from '../../../protocol/extensions/explain.ts'
import { usage } from '../../../protocol/extensions/usage.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { InputOf } from '../api/endpoints.ts'
import type { Reading } from '../api/readings.ts'
import type {
  BalancerView,
  ClusterView,
  Feature,
  HealthView,
  PlacementView,
  TopicView,
} from '../api/views.ts'
import { attempt } from '../errors.ts'
import { isUserTopic, type TopicsSnapshot } from '../monitoring/topics.ts'
import type { AddEndpoint, Call } from './router.ts'
import { editIfUnchanged } from './submissions.ts'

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

/** What Metadata shows, for Apache Kafka and for a user who may not describe the cluster. */
function metadataHealth({ brokers, topics }: TopicsSnapshot, basis: HealthView['basis']): HealthView {
  const problems = healthProblems({
    quorumProblem: null,
    nodes: brokers.map(({ id, isUp }) => ({ nodeId: id, isUp })),
    offlineCount: sum(topics.map(({ offlineCount }) => offlineCount)),
    underMinIsrCount: sum(topics.map(({ notWritableCount }) => notWritableCount)),
    underReplicatedCount: sum(
      topics.map((topic) => Math.max(0, topic.underReplicatedCount - topic.notWritableCount)),
    ),
  })
  // Without a quorum, the metadata still names dead leaders.
  const silentCount = sum(topics.map(({ unavailableCount }) => unavailableCount))
  if (silentCount > 0)
    problems.push(`The leaders of ${silentCount} partition${silentCount === 1 ? '' : 's'} do not respond.`)
  return { problems, quorumProblem: null, basis, brokers: brokers.map(({ id, isUp }) => ({ id, isUp })) }
}

/** It waits for no topics while there is a report, or none can be had, because those take long when brokers are down. */
async function healthView({ session: { monitor } }: Call): Promise<Reading<HealthView>> {
  const health = await monitor.health.get()
  if (health.status === 'failed') return health
  if ('value' in health && health.value !== null) {
    const { problems, nodes, report } = health.value
    const brokers = nodes
      .filter(({ isBroker }) => isBroker)
      .map(({ id, isUp, restart }) => ({ id, isUp, restart }))
    return {
      status: 'current',
      value: { problems, quorumProblem: report.quorumProblem, basis: 'report', brokers },
    }
  }

  const basis = health.status === 'denied' ? 'visible topics' : 'metadata'
  return await attempt(monitor.topics.get().then((snapshot) => metadataHealth(snapshot, basis)))
}

async function clusterView({ session: { monitor } }: Call): Promise<ClusterView> {
  const [snapshot, health] = await Promise.all([monitor.topics.get(), monitor.health.get()])
  // The metadata of a broker without a quorum lists dead brokers as live ones.
  if (health.status === 'failed') throw new HttpError(503, health.reason)
  const nodes = ('value' in health && health.value?.nodes) || []
  const brokers = snapshot.brokers.map((broker) => {
    const node = nodes.find(({ id }) => id === broker.id)
    return node ? { ...broker, ...(node.hostId && { hostId: node.hostId }), isUp: node.isUp } : broker
  })

  const topics = snapshot.topics.filter(({ isInternal }) => !isInternal)
  return {
    clusterId: snapshot.clusterId,
    brokers: [...Map.groupBy(brokers, ({ id, hostId }) => hostId ?? id).values()].flat(),
    topicCount: topics.length,
    partitionCount: sum(topics.map(({ partitionCount }) => partitionCount)),
    serviceTopicCount: topics.filter(({ service }) => service !== null).length,
    totalPartitionCount: sum(snapshot.topics.map(({ partitionCount }) => partitionCount)),
  }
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
  add('cluster/health', healthView)
  add('cluster/quorum', async ({ admin, session }) => {
    const quorum = await admin.describeQuorum({ signal: timeoutSignal(session.clock, QUORUM_TIMEOUT_MS) })
    const roleOf = (replica: QuorumReplica) =>
      replica.id === quorum.leaderId ? 'leader' : quorum.voters.includes(replica) ? 'follower' : 'observer'
    const members = [...quorum.voters, ...quorum.observers].map((replica) => {
      const { id, logEndOffset, lastFetchTimeMs } = replica
      return { id, role: roleOf(replica), logEndOffset, lastFetchTimeMs } as const
    })
    return { leaderEpoch: quorum.leaderEpoch, highWatermark: quorum.highWatermark, members }
  })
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
    placementView(await session.monitor.topics.get(), input),
  )

  add('balancer', async ({ session }) => balancerView(await callBalancer(session.cluster, 'describe')))
  for (const action of ['run', 'stop'] as const)
    add(`balancer/${action}`, async ({ session }) => {
      await callBalancer(session.cluster, action)
    })

  add('configs', async ({ admin, input }) => {
    const [described] = await admin.describeConfigs([input])
    return Object.entries(described?.configs ?? {}).map(([name, config]) => ({ name, ...config }))
  })
  add('configs/losses', ({ session, input: { type, name, config, value } }) =>
    withCounter(session.cluster, (counter) =>
      describeConfigLosses(counter, { type, name }, [
        value === undefined
          ? { kind: 'delete', name: config }
          : { kind: 'set', name: config, value: resolveUnit(config, value) },
      ]),
    ),
  )
  add('configs/alter', ({ admin, input: { type, name, config, value, seen } }) => {
    const change = value === null ? { delete: [config] } : { set: withoutUnits({ [config]: value }) }
    return editIfUnchanged({
      object: `The config ${config} of ${type} ${name}`,
      seen,
      read: async () => (await admin.describeConfigs([{ type, name }]))[0]?.configs[config]?.value ?? null,
      write: () => admin.alterConfigs([{ type, name, ...change }]),
    })
  })
}
