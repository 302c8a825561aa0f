/** The verdict on the cluster and the states of its brokers, from the best evidence that the user may have. */
import { sum } from '../../../admin-tools/partial-results.ts'
import type { BrokerProbe } from '../../../admin-tools/stale-metadata.ts'
import { healthProblems } from '../../../client/internal.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Reading } from '../api/readings.ts'
import type { BrokerView, HealthView, TopicView } from '../api/views.ts'
import { attempt } from '../errors.ts'
import type { Monitor } from './monitor.ts'
import type { TopicsSnapshot } from './topics.ts'

function required<Value>(reading: Reading<Value>): Value {
  if ('value' in reading) return reading.value
  throw new HttpError(503, reading.reason)
}

function probedProblems({ quorumProblem, brokers }: BrokerProbe, topics: readonly TopicView[]): string[] {
  const problems = healthProblems({
    quorumProblem,
    nodes: brokers.map(({ id, state }) => ({ nodeId: id, isUp: state !== 'fenced' })),
    offlineCount: sum(topics.map(({ offlineCount }) => offlineCount)),
    underMinIsrCount: sum(topics.map(({ notWritableCount }) => notWritableCount)),
    underReplicatedCount: sum(
      topics.map((topic) => Math.max(0, topic.underReplicatedCount - topic.notWritableCount)),
    ),
  })
  for (const { id, state } of brokers) if (state === 'silent') problems.push(`Node ${id} does not respond.`)

  const silentCount = sum(topics.map(({ unavailableCount }) => unavailableCount))
  if (silentCount > 0)
    problems.push(`The leaders of ${silentCount} partition${silentCount === 1 ? '' : 's'} do not respond.`)
  return problems
}

const statesOf = ({ brokers }: BrokerProbe): HealthView['brokers'] =>
  brokers.map(({ id, state }) => ({ id, isUp: state === 'up' }))

/** For Apache Kafka, and for a user who may not describe the cluster. */
async function probedHealth(monitor: Monitor, basis: HealthView['basis']): Promise<HealthView> {
  const probe = required(await monitor.probe.get())
  // Without a quorum the topics are stale, and take long to load.
  const topics = probe.quorumProblem === null ? (await monitor.topics.get()).topics : []
  return { problems: probedProblems(probe, topics), basis, brokers: statesOf(probe) }
}

/** It waits for no topics while there is a report, or none can be had, because those take long when brokers are down. */
export async function readHealth(monitor: Monitor): Promise<Reading<HealthView>> {
  const health = await monitor.health.get()
  if (health.status === 'failed') return health
  if (!('value' in health) || health.value === null)
    return await attempt(probedHealth(monitor, health.status === 'denied' ? 'visible topics' : 'metadata'))

  const { problems, nodes } = health.value
  const brokers = nodes
    .filter(({ isBroker }) => isBroker)
    .map(({ id, isUp, restart }) => ({ id, isUp, restart }))
  return { status: 'current', value: { problems, basis: 'report', brokers } }
}

function unlistedBroker(id: number): BrokerView {
  const sizes = { sizeBytes: null, totalBytes: null, usableBytes: null }
  return { id, address: null, rack: null, isUp: false, replicaCount: 0, leaderCount: 0, ...sizes }
}

async function fetchStates(
  monitor: Monitor,
): Promise<readonly { id: number; isUp: boolean; hostId?: string | null }[]> {
  const health = await monitor.health.get()
  const verdict = health.status === 'denied' ? null : required(health)
  return verdict?.nodes.filter(({ isBroker }) => isBroker) ?? statesOf(required(await monitor.probe.get()))
}

/** The topics and brokers, of which only those are up that the verdict counts as up. Rejects if no broker responds. */
export async function fetchConfirmedSnapshot(monitor: Monitor): Promise<TopicsSnapshot> {
  const [snapshot, states] = await Promise.all([monitor.topics.get(), fetchStates(monitor)])
  // The metadata omits a fenced broker, unless it has a replica that the user may describe.
  const unlisted = states.filter(({ id }) => !snapshot.brokers.some((broker) => broker.id === id))
  const all = [...snapshot.brokers, ...unlisted.map(({ id }) => unlistedBroker(id))].sort(
    (a, b) => a.id - b.id,
  )
  const brokers = all.map((broker): BrokerView => {
    const { isUp = broker.isUp, hostId } = states.find(({ id }) => id === broker.id) ?? {}
    return { ...broker, ...(hostId && { hostId }), isUp }
  })
  return { ...snapshot, brokers }
}

/** Why the cluster as a whole does not work, or null. */
export async function findOutage(monitor: Monitor): Promise<string | null> {
  const probe = await monitor.probe.get()
  return 'value' in probe
    ? probe.value.quorumProblem
    : `No broker responds: ${probe.reason.replace(/\.$/, '')}.`
}
