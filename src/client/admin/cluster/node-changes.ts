/**
 * The steps for adding and removing nodes: promote to voter, cordon, drain, and unregister.
 *
 * Each step is safe to repeat when its outcome is unknown. If a node is not ready for a step, the step
 * reports that instead of waiting. Only `awaitDrained` waits, and `removeNode` for a node that is stopping.
 */

import type { Cluster } from '../../cluster.ts'
import { type ConfigChange, changeConfigs } from '../configs.ts'
import {
  type PartitionMove,
  type PlacedPartition,
  placesOf,
  planMoves,
  planReplicationFactor,
} from '../reassignment/plan.ts'
import { describeTopics } from '../topics.ts'
import {
  addVoter,
  describeBrokers,
  describedHosts,
  isCordoned,
  listReassignments,
  quorumOf,
  removeVoter,
  unregister,
} from './cluster.ts'

const POLL_MS = 50
const DRAIN_POLL_MS = 500
/** Covers a controller failover, and a broker whose metadata is behind the controller's. */
const DRAIN_PATIENCE_MS = 60_000
/** A killed broker stays unfenced until its session expires, which takes 9 s with Kafka's default. */
const STOP_PATIENCE_MS = 10_000
/** A running node responds to the quorum's leader several times within this. */
const QUORUM_SILENCE_MS = 2_000

/**
 * Promotes a node to voter at the given address. Returns false if it is not an observer of the quorum yet.
 */
export async function addNode(
  cluster: Cluster,
  node: { readonly id: number; readonly host: string; readonly port: number },
): Promise<boolean> {
  const { quorum } = await quorumOf(cluster)
  const observer = quorum.observers.find(({ replicaId }) => replicaId === node.id)
  if (observer === undefined) return false
  await addVoter(cluster, { ...node, directoryId: observer.replicaDirectoryId })
  return true
}

/**
 * Cordons or uncordons a broker, and resolves when the broker has applied that. A fenced broker (`away`)
 * cannot be changed. It receives no new replicas while fenced, and keeps its previous state when it returns.
 */
export async function cordon(
  cluster: Cluster,
  node: number,
  wanted: boolean,
): Promise<'applied' | 'away' | 'unknown'> {
  const broker = (await describeBrokers(cluster)).find(({ brokerId }) => brokerId === node)
  if (broker === undefined) return 'unknown'
  if (broker.isFenced) return 'away'
  const name = 'cordoned.log.dirs'
  const change: ConfigChange = wanted ? { kind: 'set', name, value: '*' } : { kind: 'delete', name }
  await changeConfigs(cluster, 'broker', String(node), [change])
  while ((await isCordoned(cluster, node)) !== wanted) await cluster.pause(POLL_MS)
  return 'applied'
}

/**
 * Plans the reassignments that empty a node, assuming that those in progress complete. Throws if too few
 * brokers remain.
 */
export async function drainPlan(cluster: Cluster, node: number): Promise<PartitionMove[]> {
  const placed = await targetPlacements(cluster)
  const registered = await describeBrokers(cluster)
  const others = await takingReplicas(
    cluster,
    registered.filter(({ brokerId }) => brokerId !== node),
  )
  const held = placed.filter(({ replicas }) => replicas.includes(node))
  // Replace only this node. The other replicas stay, even on cordoned brokers.
  return planMoves(held, others, (broker) => broker !== node, placed, describedHosts(registered))
}

/** Plans a topic's change to `factor` replicas, assuming that the reassignments in progress complete. */
export async function replicationFactorPlan(
  cluster: Cluster,
  topic: string,
  factor: number,
): Promise<PartitionMove[]> {
  // Throws if the topic does not exist.
  await describeTopics(cluster, [topic])
  const placed = await targetPlacements(cluster)
  const registered = await describeBrokers(cluster)
  const racks = new Map(registered.map(({ brokerId, rack }) => [brokerId, rack]))
  const brokers = {
    candidates: await takingReplicas(cluster, registered),
    hosts: describedHosts(registered),
    rackOf: (broker: number) => racks.get(broker) ?? null,
  }
  return planReplicationFactor(
    placed.filter((place) => place.topic === topic),
    factor,
    brokers,
    placed,
  )
}

async function takingReplicas(
  cluster: Cluster,
  brokers: readonly { readonly brokerId: number; readonly isFenced: boolean }[],
): Promise<number[]> {
  const ids: number[] = []
  for (const { brokerId, isFenced } of brokers)
    if (!isFenced && !(await isCordoned(cluster, brokerId))) ids.push(brokerId)
  return ids
}

/** The replicas of every partition after the reassignments in progress complete. */
async function targetPlacements(cluster: Cluster): Promise<PlacedPartition[]> {
  // List reassignments first. If one completes in between, its removed replicas are already gone from the
  // metadata.
  const removing = new Map<string, readonly number[]>()
  for (const { name, partitions } of await listReassignments(cluster))
    for (const { partitionIndex, removingReplicas } of partitions)
      removing.set(`${name}\0${partitionIndex}`, removingReplicas)
  return placesOf(await describeTopics(cluster, null)).map((place) => {
    const removed = removing.get(`${place.topic}\0${place.partition}`) ?? []
    return { ...place, replicas: place.replicas.filter((broker) => !removed.includes(broker)) }
  })
}

async function holdsReplicas(cluster: Cluster, node: number): Promise<boolean> {
  const topics = await describeTopics(cluster, null)
  return topics.some(({ partitions }) => partitions.some(({ replicaNodes }) => replicaNodes.includes(node)))
}

async function isLosingReplicas(cluster: Cluster, node: number): Promise<boolean> {
  const topics = await listReassignments(cluster)
  return topics.some(({ partitions }) => partitions.some((one) => one.removingReplicas.includes(node)))
}

/**
 * Waits until a node has no replicas, also for the reassignments that `drainPlan` found in progress. Returns false
 * if it keeps one that no reassignment removes.
 */
export async function awaitDrained(cluster: Cluster, node: number): Promise<boolean> {
  const holds = (check: typeof holdsReplicas): Promise<boolean> =>
    cluster.retrying(() => check(cluster, node), DRAIN_PATIENCE_MS)

  let idleMs = 0
  while (await holds(holdsReplicas)) {
    idleMs = (await holds(isLosingReplicas)) ? 0 : idleMs + DRAIN_POLL_MS
    if (idleMs > DRAIN_PATIENCE_MS) return false
    await cluster.pause(DRAIN_POLL_MS)
  }
  return true
}

/**
 * Resolves to false if the node keeps running. The quorum also knows a node that is no broker, or is fenced because it is still
 * starting. The time of its last response only has to stop changing, because the leader's clock may have jumped since.
 */
async function awaitStopped(cluster: Cluster, node: number): Promise<boolean> {
  const { clock } = cluster.world
  const deadlineMs = clock.monotonicMs() + STOP_PATIENCE_MS
  let last = { responses: '', changedMs: Number.NEGATIVE_INFINITY }
  for (;;) {
    const isUnfenced = (await describeBrokers(cluster)).some(
      ({ brokerId, isFenced }) => brokerId === node && !isFenced,
    )
    const { quorum } = await quorumOf(cluster)
    const responses = [...quorum.currentVoters, ...quorum.observers]
      .flatMap(({ replicaId, lastFetchTimestamp }) => (replicaId === node ? [lastFetchTimestamp] : []))
      .join()
    const nowMs = clock.monotonicMs()
    if (responses !== last.responses) last = { responses, changedMs: nowMs }

    if (!isUnfenced && nowMs - last.changedMs >= QUORUM_SILENCE_MS) return true
    if (nowMs > deadlineMs) return false
    await cluster.pause(DRAIN_POLL_MS)
  }
}

/**
 * Removes a stopped node from the quorum and unregisters it. A running node is refused, because it would
 * register again.
 */
export async function removeNode(
  cluster: Cluster,
  node: number,
): Promise<'removed' | 'has-replicas' | 'running'> {
  if (await holdsReplicas(cluster, node)) return 'has-replicas'
  if (!(await awaitStopped(cluster, node))) return 'running'

  // If the node was the controller, its successor may not be ready yet.
  return cluster.retrying(async () => {
    // The node may have received replicas during the wait.
    if (await holdsReplicas(cluster, node)) return 'has-replicas'
    const { quorum } = await quorumOf(cluster)
    const voter = quorum.currentVoters.find(({ replicaId }) => replicaId === node)
    if (voter !== undefined) await removeVoter(cluster, node, voter.replicaDirectoryId)
    const registered = (await describeBrokers(cluster)).find(({ brokerId }) => brokerId === node)
    if (registered !== undefined) await unregister(cluster, node)
    return 'removed'
  })
}
