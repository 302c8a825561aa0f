/** Says which groups are stuck, and at which record, in the words that the CLI and the console share. */

import { type Client, ClientError } from '../../client/index.ts'
import {
  type Cluster,
  explainGroup,
  type Finding,
  type GroupLag,
  type PartitionProgress,
  partitionName,
  surveyGroups,
} from '../../client/internal.ts'
import type { GroupPause } from '../../common/reports/pauses.ts'
import { durationText } from '../../protocol/durations.ts'
import { timeoutSignal } from '../../runtime/scheduling/waiting.ts'
import { orUnknown } from '../impact/record-counter.ts'
import { readRanges } from '../records/range-reader.ts'
import type { RecordTexts } from '../records/record-texts.ts'
import { serviceOfGroup } from '../service-state.ts'

export interface StuckGroup {
  readonly groupId: string
  readonly cause: 'failing' | 'stalled' | 'down'
  /** It continues a sentence that starts with the group's name. */
  readonly message: string
}

/** Longer than a restart or a deploy. */
const DOWN_MS = 5 * 60_000
/** After this, a group without members counts as abandoned. */
const ABANDONED_MS = 24 * 3_600_000
const KEY_TIMEOUT_MS = 3_000
const KEY_LENGTH_MAX = 200
/** Each key takes a fetch. */
const KEYS_READ_MAX = 10

function longestWaiting(partitions: readonly PartitionProgress[]): PartitionProgress | undefined {
  return partitions.toSorted((a, b) => (b.standstillMs ?? 0) - (a.standstillMs ?? 0))[0]
}

/** Null for the group of a service, which reports its own failures. */
export function stuckGroupOf(group: GroupLag): StuckGroup | null {
  const { groupId, partitions, memberCount, idleMs } = group
  if (typeof partitions === 'string' || serviceOfGroup(group) !== null) return null
  const since = ({ standstillMs }: PartitionProgress): string => durationText(standstillMs ?? 0)

  const failing = longestWaiting(partitions.filter(({ failure }) => failure !== null))
  if (failing !== undefined) {
    const { offset = 0, endOffset } = failing.failure ?? {}
    const message = `keeps failing ${endOffset === offset + 1 ? 'at' : 'at or after'} offset ${offset} of ${partitionName(failing)}, for ${since(failing)}`
    return { groupId, cause: 'failing', message }
  }

  const unwritable = partitions.find(({ deadLetterProblem }) => deadLetterProblem !== null)
  if (unwritable !== undefined)
    return {
      groupId,
      cause: 'stalled',
      message: `cannot write the dead letters of ${partitionName(unwritable)}`,
    }

  const stalled = longestWaiting(partitions.filter(({ progress }) => progress === 'stalled'))
  if (stalled !== undefined)
    return {
      groupId,
      cause: 'stalled',
      message: `has not advanced in ${partitionName(stalled)} for ${since(stalled)}`,
    }

  const waiting = longestWaiting(
    partitions.filter(
      ({ committedOffset, progress }) => committedOffset !== null && progress === 'unassigned',
    ),
  )
  const isDown = memberCount === 0 && idleMs !== null && idleMs >= DOWN_MS && idleMs < ABANDONED_MS
  if (!isDown || group.isDiscarded || waiting === undefined) return null
  return {
    groupId,
    cause: 'down',
    message: `has had no members for ${durationText(idleMs)}, and has unread records in ${waiting.topic}`,
  }
}

/** It does not wait for a broker that is down, because the caller reports that. `uncheckedCount` is null if the groups could not be listed. */
export async function findStuckGroups(cluster: Cluster): Promise<{
  readonly stuck: StuckGroup[]
  readonly paused: (GroupPause & { readonly groupId: string })[]
  readonly uncheckedCount: number | null
}> {
  // A broker serves a connection's requests in order.
  const own = cluster.fork()
  const groups = await orUnknown(own, surveyGroups(own, { retryMs: 0 })).finally(() => own.close())
  const isUnchecked = ({ partitions, hiddenTopicCount }: GroupLag): boolean =>
    hiddenTopicCount > 0 ||
    typeof partitions === 'string' ||
    partitions.some(({ progress }) => progress === 'unknown')
  return {
    stuck: groups?.flatMap((group) => stuckGroupOf(group) ?? []) ?? [],
    paused: groups?.flatMap(({ groupId, pauses }) => pauses.map((one) => ({ groupId, ...one }))) ?? [],
    uncheckedCount: groups?.filter(isUnchecked).length ?? null,
  }
}

export function keyText(key: string | null | undefined): string {
  if (typeof key !== 'string') return 'no key'
  return `the key ${JSON.stringify(key.length > KEY_LENGTH_MAX ? `${key.slice(0, KEY_LENGTH_MAX)}…` : key)}`
}

/** Like `explainGroup`, with the key of each record at which the group fails. `textsOf` shows a topic's records. */
export async function explainGroupWithKeys(
  client: Client,
  cluster: Cluster,
  groupId: string,
  textsOf: (topic: string) => RecordTexts,
): ReturnType<typeof explainGroup> {
  const readKey = async (topic: string, partition: number, start: number): Promise<string> => {
    const signal = timeoutSignal(cluster.calendar, KEY_TIMEOUT_MS)
    try {
      for await (const records of readRanges(client, topic, [{ partition, start, end: start + 1 }], signal))
        return `has ${keyText((await textsOf(topic).texts(records, 'key'))[0])}`
      return 'has been deleted'
    } catch (error) {
      if (!(error instanceof ClientError) && !signal.aborted) throw error
      return `could not be read (${error instanceof ClientError ? error.code : 'TIMED_OUT'})`
    }
  }
  const withKey = async (finding: Finding, index: number): Promise<Finding> => {
    const { topic, partition, offset, message } = finding
    if (topic === null || partition === null || offset === undefined || index >= KEYS_READ_MAX) return finding
    return {
      ...finding,
      message: `${message}. ${finding.canIsolate === undefined ? 'The record' : 'The first of them'} ${await readKey(topic, partition, offset)}`,
    }
  }

  const explanation = await explainGroup(cluster, groupId)
  return { ...explanation, findings: await Promise.all(explanation.findings.map(withKey)) }
}
