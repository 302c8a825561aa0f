/**
 * Moves a running group past the record at which it fails, for `sluice group skip` and the console.
 *
 * Every record that the group passes is first copied to its dead letter topic. After an interruption the group is where it was, and
 * the next run finds the copies.
 */

import { type Client, ClientError, type ConsumerRecord, type TopicPartition } from '../../client/index.ts'
import {
  type Cluster,
  describeGroup,
  existingOnly,
  type GroupDescription,
  type PartitionProgress,
  partitionName,
} from '../../client/internal.ts'
import { failureHeaders } from '../../common/dead-letter-headers.ts'
import { DEAD_LETTER_TOPIC_CONFIGS, deadLetterTopicOf } from '../../common/dead-letter-topic.ts'
import { closeQuietly } from '../../common/resources.ts'
import { countOf } from '../../formats/amounts.ts'
import { describeLetterTopic, readLetters, unsentRanges } from '../dead-letters/letters.ts'
import { detached, rangesOf, readRanges } from '../records/range-reader.ts'
import type { RecordTexts } from '../records/record-texts.ts'
import { Refusal } from '../refusal.ts'
import { serviceOfGroup } from '../service-state.ts'
import { fetchFailingOffset, isolateFailure } from './failing-record.ts'
import { requestMove } from './hold-requests.ts'
import { keyText } from './stuck-groups.ts'

export interface SkipRequest {
  readonly groupId: string
  /** Without a partition, each one in which the group keeps failing. */
  readonly topic?: string | undefined
  readonly partition?: number | undefined
  /** The last record to skip. The default is the one at which the group fails. */
  readonly offset?: number | undefined
}

export interface PlannedSkip extends TopicPartition {
  readonly groupId: string
  readonly topicId: string
  /** The group's position. */
  readonly fromOffset: number
  /** The last record to skip. */
  readonly offset: number
  readonly attemptCount: number
  /** All that the group passes. Empty if it is past `offset` already. */
  readonly records: readonly ConsumerRecord[]
}

const RECORDS_MAX = 1_000
const BYTES_MAX = 128 * 1024 * 1024
/** An interrupted run's copies are among the last letters. */
const RECENT_LETTERS = 10 * RECORDS_MAX

function selectPartitions(
  group: GroupDescription,
  { groupId, topic, partition, offset }: SkipRequest,
): PartitionProgress[] {
  const service = serviceOfGroup(group)
  if (service !== null)
    throw new Refusal(`group ${groupId} belongs to ${service}, whose status says how to go on`)
  if (group.type === 'share' || group.type === 'streams')
    throw new Refusal(
      `group ${groupId} is a ${group.type} group, whose members decide what becomes of a record that fails`,
    )

  const named = group.partitions.filter(
    (one) => one.topic === (topic ?? one.topic) && one.partition === (partition ?? one.partition),
  )
  if (named.length === 0) throw new Refusal(`group ${groupId} reads no such partition`, 'missing')
  const isExplicit = named.length === 1 && offset !== undefined
  const selected = isExplicit ? named : named.filter(({ failure }) => failure !== null)
  if (selected.length === 0)
    throw new Refusal(
      `group ${groupId} is not failing at a record. To skip one nevertheless, name its topic, partition and --offset`,
      'conflict',
    )
  if (selected.length > 1 && offset !== undefined)
    throw new Refusal('an offset needs a topic and a partition')
  return selected
}

async function planPartition(
  client: Client,
  groupId: string,
  progress: PartitionProgress,
  wanted?: number,
): Promise<PlannedSkip> {
  const { topic, partition, committedOffset, unreadOffset, failure } = progress
  const name = partitionName(progress)
  // The id comes first, so that the records cannot be those of an earlier topic.
  const topicId = (await client.admin.describeTopics([topic]))[0]?.topicId ?? ''
  const [log] = (await rangesOf(client.admin, { topic, partition })).ranges
  if (log === undefined || unreadOffset === null)
    throw new Refusal(
      `the group's place in ${name} is unknown. That needs a Sluice broker as its leader`,
      'conflict',
    )

  const offset = wanted ?? (failure && (await fetchFailingOffset(client, progress, failure)))
  if (offset === null) {
    const way = failure?.canIsolate
      ? 'Executing the skip finds it first. To name it yourself, use --offset'
      : "Take its offset from the application's log, and name it with --offset"
    throw new Refusal(
      `group ${groupId} fails at one of the offsets ${failure?.offset} to ${(failure?.endOffset ?? 0) - 1} of ${name}, and no broker can tell which. ${way}`,
      'conflict',
    )
  }
  const fromOffset = committedOffset ?? unreadOffset
  const planned = {
    groupId,
    topic,
    topicId,
    partition,
    fromOffset,
    offset,
    attemptCount: failure?.attemptCount ?? 0,
  }
  if (offset < fromOffset) return { ...planned, records: [] }
  if (offset < log.start || offset >= log.end)
    throw new Refusal(`${name} has no unread record at offset ${offset}`, 'missing')

  const records: ConsumerRecord[] = []
  let sizeBytes = 0
  for await (const batch of readRanges(client, topic, [
    { partition, start: Math.max(fromOffset, log.start), end: offset + 1 },
  ])) {
    sizeBytes += batch.reduce((sum, { key, value }) => sum + (key?.length ?? 0) + (value?.length ?? 0), 0)
    if (records.push(...batch.map(detached)) > RECORDS_MAX || sizeBytes > BYTES_MAX)
      throw new Refusal(
        `group ${groupId} is at offset ${fromOffset} of ${name}, and a skip copies at most ${RECORDS_MAX} records and 128 MiB. Skip an earlier offset first, or reset the group`,
      )
  }
  if (records.at(-1)?.offset !== offset)
    throw new Refusal(`${name} has no committed record at offset ${offset}`, 'missing')
  return { ...planned, records }
}

/**
 * Call before `planSkip`, unless that is only a preview. It lets a failing group handle the records before the one that it fails at, so
 * that the skip takes no other. That may take a minute.
 */
export async function approachFailures(
  client: Client,
  cluster: Cluster,
  request: SkipRequest,
): Promise<void> {
  const { groupId, offset: wanted } = request
  const approach = async (progress: PartitionProgress): Promise<void> => {
    const { failure } = progress
    if (!failure?.canIsolate || (wanted !== undefined && wanted <= failure.offset)) return
    if ((await fetchFailingOffset(client, progress, failure)) === null)
      await isolateFailure(cluster, groupId, progress, failure, wanted)
  }
  await Promise.all(
    selectPartitions(await describeGroup(cluster, groupId, { retryMs: 0 }), request).map(approach),
  )
}

export async function planSkip(
  client: Client,
  cluster: Cluster,
  request: SkipRequest,
): Promise<PlannedSkip[]> {
  const { groupId, offset } = request
  const skips: PlannedSkip[] = []
  for (const progress of selectPartitions(await describeGroup(cluster, groupId, { retryMs: 0 }), request))
    skips.push(await planPartition(client, groupId, progress, offset))
  return skips
}

/** The preview. `texts` shows the records of the topic. */
export async function describeSkip(skip: PlannedSkip, texts: RecordTexts): Promise<string> {
  const { groupId, offset, records } = skip
  const place = `offset ${offset} of ${partitionName(skip)}`
  if (records.length === 0) return `group ${groupId} is already past ${place}`

  const [key] = await texts.texts(records.slice(-1), 'key')
  const earlier =
    records.length > 1
      ? `, and ${countOf(records.length - 1, 'earlier record')} that it has not committed`
      : ''
  return `group ${groupId} skips the record at ${place}, which has ${keyText(key)}${earlier}. A copy goes to topic ${deadLetterTopicOf(groupId)}`
}

/** The offsets that an interrupted run has copied. A letter that was sent again no longer counts. */
async function findCopied(
  client: Client,
  letterTopic: string,
  { groupId, topic, partition, records }: PlannedSkip,
): Promise<Set<number>> {
  const timestamps = new Map(records.map(({ offset, timestampMs }) => [offset, timestampMs]))
  const copied = new Set<number>()
  try {
    const letters = await describeLetterTopic(client, letterTopic)
    const recent = unsentRanges(letters).map((range) => ({
      ...range,
      start: Math.max(range.start, range.end - RECENT_LETTERS),
    }))
    for await (const batch of readLetters(client, letters, recent))
      for (const { failure, isSent } of batch) {
        const isOwn =
          !isSent &&
          failure?.groupId === groupId &&
          failure.topic === topic &&
          failure.partition === partition
        if (isOwn && failure.offset !== null && timestamps.get(failure.offset) === failure.timestampMs)
          copied.add(failure.offset)
      }
  } catch (error) {
    // Without the right to look, a second copy is better than none.
    if (!(error instanceof ClientError && error.code.endsWith('AUTHORIZATION_FAILED'))) throw error
  }
  return copied
}

async function copyRecords(client: Client, skip: PlannedSkip): Promise<void> {
  const { groupId, offset, attemptCount, records } = skip
  const name = deadLetterTopicOf(groupId)
  const exists = (await existingOnly(client.admin.describeTopics([name]))).length > 0
  if (!exists)
    await client.admin.createTopics([{ name, partitions: 1, configs: DEAD_LETTER_TOPIC_CONFIGS }], {
      ifNotExists: true,
    })

  const copied = exists ? await findCopied(client, name, skip) : new Set()
  const letterOf = (record: ConsumerRecord) => {
    const errorMessage =
      record.offset === offset
        ? 'An operator skipped the record'
        : `An operator skipped offset ${offset}, and this record was not committed yet`
    const added = failureHeaders({
      ...record,
      groupId,
      attempts: attemptCount,
      errorName: 'Skipped',
      errorMessage,
    })
    return { key: record.key, value: record.value, headers: [...record.headers, ...added] }
  }
  // A record may have fitted into its topic only because it was compressed.
  const producer = client.producer({ compression: 'gzip' })
  try {
    await producer.send(name, records.filter((record) => !copied.has(record.offset)).map(letterOf))
  } finally {
    await closeQuietly(producer)
  }
}

export async function applySkip(client: Client, cluster: Cluster, skip: PlannedSkip): Promise<void> {
  if (skip.records.length === 0) return
  await copyRecords(client, skip)
  const { groupId, topic, topicId, partition, fromOffset, offset } = skip
  const partitions = [{ partition, fromOffset: BigInt(fromOffset), toOffset: BigInt(offset + 1) }]
  await requestMove(cluster, { groupId, isSkip: true, topics: [{ topic, topicId, partitions }] })
}
