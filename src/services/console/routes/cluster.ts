/** The cluster as a whole: health, brokers, the quorum, charts, replica placement, the balancer and configs. */

import { describeConfigLosses } from '../../../admin-tools/impact/config-losses.ts'
import { withCounter } from '../../../admin-tools/impact/record-counter.ts'
import { sum } from '../../../admin-tools/partial-results.ts'
import { ClientError, type QuorumReplica } from '../../../client/index.ts'
import {
  type Cluster,
  callBalancer,
  clusterHealth,
  healthProblems,
  restartVerdict,
} from '../../../client/internal.ts'
import { type BrokenLinkReport, brokenLinkText } from '../../../common/reports/broken-link.ts'
import { backup } from '../../../protocol/extensions/backup.ts'
import { type BalanceResponse, balance } from '../../../protocol/extensions/balance.ts'
import { describeHealth } from '../../../protocol/extensions/describe-health.ts'
import { explain } from '../../../protocol/extensions/explain.ts'
import { usage } from '../../../protocol/extensions/usage.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import type { InputOf } from '../api/endpoints.ts'
import type {
  BalancerView,
  ClusterView,
  Feature,
  OutageView,
  PlacementView,
  TopicView,
} from '../api/views.ts'
import { orNull } from '../errors.ts'
import { consoleLimits } from '../limits.ts'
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
function visibleProblems({ brokers, topics }: TopicsSnapshot): string[] {
  return healthProblems({
    quorumProblem: null,
    nodes: brokers.map(({ id, isUp }) => ({ nodeId: id, isUp })),
    offlineCount: sum(topics.map(({ offlineCount }) => offlineCount)),
    underMinIsrCount: sum(topics.map(({ notWritableCount }) => notWritableCount)),
    underReplicatedCount: sum(
      topics.map((topic) => Math.max(0, topic.underReplicatedCount - topic.notWritableCount)),
    ),
  })
}

/** As in `cluster health`, a broken link alone is no problem. It explains the others. */
function withBrokenLinks(problems: string[], links: readonly BrokenLinkReport[]): string[] {
  return problems.length === 0 ? problems : [...problems, ...links.map((link) => `${brokenLinkText(link)}.`)]
}

async function clusterView({ session }: Call): Promise<ClusterView> {
  const [snapshot, health] = await Promise.all([
    session.monitor.topics.get(),
    clusterHealth(session.cluster, consoleLimits.healthTimeoutMs, 'on-trouble').catch(orNull),
  ])
  const brokers = snapshot.brokers.map((broker) => {
    const node = health?.nodes.find(({ nodeId }) => nodeId === broker.id)
    if (node === undefined) return broker
    const restart = {
      isSafe: node.restartObstacle === null,
      interruptsWrites: node.interruptedTopicCount > 0,
      verdict: restartVerdict(node),
    }
    return { ...broker, ...(node.hostId && { hostId: node.hostId }), isUp: broker.isUp && node.isUp, restart }
  })
  const topics = snapshot.topics.filter(({ isInternal }) => !isInternal)
  return {
    clusterId: snapshot.clusterId,
    problems:
      health === null
        ? visibleProblems(snapshot)
        : withBrokenLinks(healthProblems(health), health.brokenLinks),
    isPartial: health === null && session.user !== null,
    brokers: [...Map.groupBy(brokers, ({ id, hostId }) => hostId ?? id).values()].flat(),
    topicCount: topics.length,
    partitionCount: sum(topics.map(({ partitionCount }) => partitionCount)),
    serviceTopicCount: topics.filter(({ service }) => service !== null).length,
    totalPartitionCount: sum(snapshot.topics.map(({ partitionCount }) => partitionCount)),
  }
}

async function outageView({ session }: Call): Promise<OutageView> {
  try {
    const { quorumProblem } = await clusterHealth(
      session.cluster,
      consoleLimits.healthTimeoutMs,
      'on-trouble',
    )
    return { isKnown: true, problem: quorumProblem }
  } catch (error) {
    if (error instanceof ClientError && error.retriable)
      return { isKnown: true, problem: `No broker responds: ${error.message.replace(/\.$/, '')}.` }
    return { isKnown: false, problem: orNull(error) }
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
    runningCount,
    plannedCount,
    remainingBytes: Number(response.remainingBytes),
    moves: response.moves.map((move) => ({ ...move, sizeBytes: Number(move.sizeBytes) })),
    brokers: response.brokers.map((one) => ({
      id: one.brokerId,
      before: shareOf(one.before),
      after: shareOf(one.after),
    })),
  }
}

export function addClusterRoutes(add: AddEndpoint, services: readonly Feature[]): void {
  add('features', async ({ session }) => [...(await fetchExtensions(session.cluster)), ...services])
  add('cluster', clusterView)
  add('cluster/outage', outageView)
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
        value === undefined ? { kind: 'delete', name: config } : { kind: 'set', name: config, value },
      ]),
    ),
  )
  add('configs/alter', ({ admin, input: { type, name, config, value, seen } }) => {
    const change = value === null ? { delete: [config] } : { set: { [config]: value } }
    return editIfUnchanged({
      object: `The config ${config} of ${type} ${name}`,
      seen,
      read: async () => (await admin.describeConfigs([{ type, name }]))[0]?.configs[config]?.value ?? null,
      write: () => admin.alterConfigs([{ type, name, ...change }]),
    })
  })
}
