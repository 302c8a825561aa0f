/** Says what a change of records, replicas or offsets destroys, in the words that the CLI and the console share. Empty if nothing. */
import type { PartitionOffset } from '../../client/index.ts'
import { type GroupPosition, partitionName } from '../../client/internal.ts'
import { listTopics } from '../../common/reports/restart-impact.ts'
import { countOf, sizeText } from '../../formats/amounts.ts'
import type { OffsetRange, RecordCount, RecordCounter, UnreadCounts } from './record-counter.ts'

const LISTED_GROUPS_MAX = 5
const UNKNOWN_RECORDS = 'an unknown number of records'

export function topicsText(topics: readonly string[]): string {
  return `${topics.length === 1 ? 'topic' : 'topics'} ${listTopics(topics)}`
}

function isNone({ records, uncountedPartitions }: RecordCount): boolean {
  return records + uncountedPartitions === 0
}

function amountText({ records, bytes, uncountedPartitions }: RecordCount): string {
  if (records === 0 && uncountedPartitions > 0) return UNKNOWN_RECORDS
  const size = bytes === null || records === 0 ? '' : ` (about ${sizeText(bytes)})`
  const others = ` and the uncounted ones of ${countOf(uncountedPartitions, 'unavailable partition')}`
  return countOf(records, 'record') + size + (uncountedPartitions > 0 ? others : '')
}

function unreadText({ groups, isComplete }: UnreadCounts): string {
  const listed = groups
    .slice(0, LISTED_GROUPS_MAX)
    .map(({ groupId, records }) => `${records} by group ${groupId}`)
  const more = groups.length - listed.length
  if (more > 0) listed.push(`and some by ${countOf(more, 'other group')}`)
  const known = listed.length > 0 ? `; not read yet: ${listed.join(', ')}` : ''
  return isComplete ? known : `${known}; the offsets of some groups could not be read`
}

/** Such as `12 records (about 3 kB)`. Null ranges are unknown. */
export async function describeAmount(
  counter: RecordCounter,
  ranges: readonly OffsetRange[] | null,
): Promise<string> {
  return ranges === null ? UNKNOWN_RECORDS : amountText(await counter.count(ranges))
}

/** Like `describeAmount`, with the groups that have not read the records. Null if there are no records. */
export async function describeRecords(
  counter: RecordCounter,
  ranges: readonly OffsetRange[] | null,
): Promise<string | null> {
  if (ranges === null) return UNKNOWN_RECORDS
  const count = await counter.count(ranges)
  return isNone(count) ? null : amountText(count) + unreadText(await counter.countUnread(ranges))
}

/** For deleting topics, and for emptying them. */
export async function describeTopicDeletion(
  counter: RecordCounter,
  topics: readonly string[],
): Promise<string[]> {
  const partitions = await counter.fetchPartitions(topics)
  const records = await describeRecords(counter, partitions)
  const existing = partitions === null ? topics : [...new Set(partitions.map(({ topic }) => topic))]
  return records === null ? [] : [`from ${topicsText(existing)}, this deletes ${records}`]
}

export async function describeRecordDeletion(counter: RecordCounter, range: OffsetRange): Promise<string[]> {
  const records = await describeRecords(counter, [range])
  return records === null ? [] : [`from partition ${partitionName(range)}, this deletes ${records}`]
}

export async function describeReplicaRemoval(
  counter: RecordCounter,
  moves: readonly (OffsetRange & {
    readonly replicas: readonly number[]
    readonly target: readonly number[]
  })[],
): Promise<string[]> {
  const shrinking = moves.filter(({ replicas, target }) => target.length < replicas.length)
  const sentences = [...Map.groupBy(shrinking, ({ target }) => target.length)].map(
    async ([left, ofCount]) => {
      const topics = topicsText([...new Set(ofCount.map(({ topic }) => topic))])
      const ranges = ofCount.map(({ topic, partition }) => ({ topic, partition }))
      return `in ${topics}, this leaves ${countOf(left, 'replica')} of ${await describeAmount(counter, ranges)}`
    },
  )
  return Promise.all(sentences)
}

export async function describeOffsetReset(
  counter: RecordCounter,
  groupId: string,
  before: readonly GroupPosition[],
  after: readonly PartitionOffset[],
): Promise<string[]> {
  const previous = new Map(before.map((one) => [partitionName(one), one.offset]))
  const topics = new Set(before.map(({ topic }) => topic))
  const skipped = after.flatMap(({ topic, partition, offset }) => {
    // A group that reads a topic also reads its partitions without an offset.
    const from = previous.get(partitionName({ topic, partition })) ?? (topics.has(topic) ? 0 : offset)
    return from < offset ? [{ topic, partition, from, to: offset }] : []
  })
  if (skipped.length === 0) return []

  const count = await counter.count(skipped)
  return isNone(count) ? [] : [`group ${groupId} skips ${amountText(count)} that it has not read`]
}

export async function describeOffsetRepeat(
  counter: RecordCounter,
  groupId: string,
  changes: readonly (GroupPosition & { readonly previousOffset: number | null })[],
): Promise<string[]> {
  const repeated = changes.flatMap(({ topic, partition, offset: from, previousOffset: to }) =>
    from !== null && to !== null && from < to ? { topic, partition, from, to } : [],
  )
  if (repeated.length === 0) return []

  const count = await counter.count(repeated)
  return isNone(count) ? [] : [`group ${groupId} gets ${amountText(count)} again`]
}

/** The records from each position on, or null if there are none. */
export async function describeUnread(
  counter: RecordCounter,
  positions: readonly GroupPosition[],
): Promise<string | null> {
  if (positions.length === 0) return null
  const count = await counter.count(
    positions.map(({ topic, partition, offset }) => ({ topic, partition, from: offset ?? 0 })),
  )
  return isNone(count) ? null : amountText(count)
}

export async function describeOffsetDeletion(
  counter: RecordCounter,
  groupId: string,
  positions: readonly GroupPosition[],
): Promise<string[]> {
  const known = positions.flatMap(({ topic, partition, offset }) =>
    offset === null ? [] : [{ topic, partition, offset }],
  )
  if (known.length === 0) return []

  const [unread, read] = await Promise.all([
    describeAmount(
      counter,
      known.map(({ offset, ...partition }) => ({ ...partition, from: offset })),
    ),
    describeAmount(
      counter,
      known.map(({ offset, ...partition }) => ({ ...partition, to: offset })),
    ),
  ])
  const topics = topicsText([...new Set(known.map(({ topic }) => topic))])
  return [
    `group ${groupId} loses its position in ${topics}; depending on auto.offset.reset, its consumers then skip ${unread} or repeat ${read}`,
  ]
}

export function describeConnectorDeletion(name: string, config: Readonly<Record<string, string>>): string[] {
  const loss = `connector ${name} stops and loses its config, with the secrets in it`
  if (!/(^|\.)Postgres(Connector)?$/.test(config['connector.class']?.trim() ?? '')) return [loss]
  const slot = config['slot.name']?.trim() || 'debezium'
  return [
    loss,
    `its replication slot ${slot} stays, and retains WAL until the database's disk is full. Unless another connector continues from it, run SELECT pg_drop_replication_slot('${slot}')`,
  ]
}
