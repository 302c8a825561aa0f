/**
 * Kafka's throttle configs (KIP-73), for Apache Kafka, which cannot throttle a reassignment itself.
 * The configs stay until a client removes them.
 */

import { ClientError } from '../../client/index.ts'
import {
  type AnyResource,
  brokerError,
  type Cluster,
  type ConfigChange,
  changeConfigs,
  describeTopics,
  fetchConfigs,
  type PartitionMove,
  pendingMoves,
} from '../../client/internal.ts'
import { readThrottle, writeThrottle } from '../../protocol/extensions/admin-tags.ts'
import { alterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { type CommandWords, commandList, commandWords } from '../command-line.ts'
import type { ConnectionFlags } from '../profile.ts'

export interface Throttled extends AnyResource {
  readonly type: 'broker' | 'topic'
}

export const REPLICA_CONFIGS = [
  'leader.replication.throttled.replicas',
  'follower.replication.throttled.replicas',
]
const CONFIGS = {
  broker: ['leader.replication.throttled.rate', 'follower.replication.throttled.rate'],
  topic: REPLICA_CONFIGS,
}
/** DescribeConfigs' sources of a value that is set on the topic or broker itself. */
const OWN_SOURCES = [1, 2]
const PROBE_TIMEOUT_MS = 5_000

/** A request without reassignments changes nothing, and its response shows whether the cluster obeys a throttle in it. */
export function needsThrottleConfigs(cluster: Cluster): Promise<boolean> {
  return cluster.retrying(async () => {
    const response = await cluster.request(null, alterPartitionReassignments, {
      timeoutMs: PROBE_TIMEOUT_MS,
      topics: [],
      _unknownTaggedFields: [writeThrottle(1)],
    })
    if (response.errorCode !== 0)
      throw brokerError(response.errorCode, 'the reassignments', response.errorMessage)
    return readThrottle(response._unknownTaggedFields) === null
  })
}

/** The brokers and topics that the moves involve. */
export function resourcesOf(moves: readonly PartitionMove[]): Throttled[] {
  const brokers = new Set(moves.flatMap(({ replicas, target }) => [...replicas, ...target]))
  return [
    ...[...brokers].sort((a, b) => a - b).map((id): Throttled => ({ type: 'broker', name: String(id) })),
    ...[...new Set(moves.map(({ topic }) => topic))].map((name): Throttled => ({ type: 'topic', name })),
  ]
}

/** Leaves out what a reassignment in progress involves, because that may rely on the throttle. */
export async function fetchIdle(cluster: Cluster, resources: readonly Throttled[]): Promise<Throttled[]> {
  const keyOf = ({ type, name }: Throttled): string => `${type} ${name}`
  const busy = new Set(resourcesOf(await pendingMoves(cluster)).map(keyOf))
  return resources.filter((resource) => !busy.has(keyOf(resource)))
}

/** Removes the throttle if the rate is null. Returns the resources that it changed: a broker that is down cannot be. */
export async function changeThrottle(
  cluster: Cluster,
  resources: readonly Throttled[],
  bytesPerSecond: number | null,
): Promise<Throttled[]> {
  await cluster.refresh([])
  const live = new Set(cluster.nodes.map(({ nodeId }) => String(nodeId)))
  const reachable = resources.filter(({ type, name }) => type === 'topic' || live.has(name))
  for (const { type, name } of reachable) {
    const value = type === 'topic' ? '*' : String(bytesPerSecond)
    const changes = CONFIGS[type].map(
      (config): ConfigChange =>
        bytesPerSecond === null ? { kind: 'delete', name: config } : { kind: 'set', name: config, value },
    )
    await changeConfigs(cluster, type, name, changes).catch((error: unknown) => {
      // The topic was deleted after planning. The other topics must still be updated.
      if (!(error instanceof ClientError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
    })
  }
  return reachable
}

export function removalLines(
  purpose: string,
  resources: readonly Throttled[],
  connection?: ConnectionFlags,
): string[] {
  const commandOf = ({ type, name }: Throttled): CommandWords =>
    commandWords(
      'config alter',
      [name],
      ['-t', type, ...CONFIGS[type].flatMap((config) => ['--unset', config])],
    )
  return commandList(purpose, resources.map(commandOf), connection)
}

/** Says how to remove the throttles of topics and running brokers that no reassignment involves. Empty if there are none. */
export async function fetchLeftoverLines(cluster: Cluster, connection?: ConnectionFlags): Promise<string[]> {
  const topics = await describeTopics(cluster, null)
  const idle = await fetchIdle(cluster, [
    ...cluster.nodes.map(({ nodeId }): Throttled => ({ type: 'broker', name: String(nodeId) })),
    ...topics.map(({ name }): Throttled => ({ type: 'topic', name: name ?? '' })),
  ])
  const found = await fetchConfigs(
    cluster,
    idle,
    ({ type }) => CONFIGS[type],
    ({ configs }, resource) =>
      configs.some(({ configSource, value }) => OWN_SOURCES.includes(configSource) && value !== '')
        ? [resource]
        : [],
    {},
  )
  return removalLines(
    'A replication throttle is set without a reassignment, and slows replicas that catch up. Unless you want that, run',
    found.flat(),
    connection,
  )
}
