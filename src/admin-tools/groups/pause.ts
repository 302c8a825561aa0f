/** Pauses and resumes a running group, for `sluice group pause` and `resume`, and the console. */

import { type Cluster, describeGroup, type GroupDescription } from '../../client/internal.ts'
import { isStreamProcessor } from '../../protocol/consumer-protocol.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { Refusal } from '../refusal.ts'
import { serviceOfGroup } from '../service-state.ts'
import { requestPause, supportsHolds } from './hold-requests.ts'

export interface PauseRequest {
  readonly groupId: string
  /** The default is the whole group. */
  readonly topics?: readonly string[] | undefined
  readonly durationMs?: number | undefined
}

const POLL_MS = 100

/** Throws unless the coordinator may take partitions from the group's members. `instead` says what to do otherwise. */
export async function checkHoldable(
  cluster: Cluster,
  group: GroupDescription,
  instead: string,
): Promise<void> {
  const { groupId } = group
  const service = serviceOfGroup(group)
  if (service !== null) throw new Refusal(`group ${groupId} belongs to ${service}. ${instead}`, 'conflict')
  if (group.type === 'streams' || isStreamProcessor(group.assignor))
    throw new Refusal(
      `group ${groupId} is a stream processor, whose state depends on its offsets. ${instead}`,
      'conflict',
    )
  if (!(await supportsHolds(cluster, groupId)))
    throw new Refusal(
      `the coordinator of group ${groupId} does not run Sluice 0.8.0 or later. ${instead}`,
      'conflict',
    )
}

/** The members may still be reading when this resolves. */
export async function pauseGroup(
  cluster: Cluster,
  { groupId, topics = [], durationMs = -1 }: PauseRequest,
): Promise<void> {
  const group = await describeGroup(cluster, groupId, { retryMs: 0 })
  await checkHoldable(cluster, group, 'Stop its consumers instead')
  // A misspelt name would pause nothing, and report success.
  const unread = topics.find((name) => !group.partitions.some(({ topic }) => topic === name))
  if (unread !== undefined) throw new Refusal(`group ${groupId} does not read topic ${unread}`, 'missing')
  await requestPause(cluster, { groupId, topics, isPaused: true, durationMs: BigInt(durationMs) })
}

/** Resolves to false if a member still has a paused partition after `timeoutMs`. */
export async function awaitPaused(cluster: Cluster, groupId: string, timeoutMs: number): Promise<boolean> {
  const { clock } = cluster.world
  for (
    const endMs = clock.monotonicMs() + timeoutMs;
    clock.monotonicMs() < endMs;
    await pause(clock, POLL_MS)
  ) {
    const { partitions } = await describeGroup(cluster, groupId, { retryMs: 0 })
    if (partitions.every(({ progress }) => progress !== 'pausing')) return true
  }
  return false
}

/** Resolves to false if nothing of that was paused. */
export async function resumeGroup(
  cluster: Cluster,
  { groupId, topics = [] }: PauseRequest,
): Promise<boolean> {
  const { pauses, hiddenTopicCount } = await describeGroup(cluster, groupId, { retryMs: 0 })
  const isPaused = pauses.some(({ topic }) => topic === null || topics.length === 0 || topics.includes(topic))
  if (!isPaused && hiddenTopicCount === 0) return false
  await requestPause(cluster, { groupId, topics, isPaused: false, durationMs: -1n })
  return true
}
