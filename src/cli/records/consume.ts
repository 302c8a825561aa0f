/**
 * `sluice consume TOPIC`: prints records, standalone or as a member of a consumer group.
 *
 * Without `--follow`, it stops at the end offsets that it saw at startup. With a group, it commits after
 * printing.
 */
import { type Command, Option } from 'commander'
import { ClientError } from '../../client/client-error.ts'
import type { Cluster } from '../../client/cluster.ts'
import { Consumer } from '../../client/consumer/consumer.ts'
import type { ConsumerRecord, PartitionProgress } from '../../client/consumer/consumer-record.ts'
import { EARLIEST, LATEST, lookUpOffset } from '../../client/consumer/list-offsets.ts'
import { isRetriableError } from '../../client/group/condition.ts'
import type { PartitionOffset } from '../../client/types.ts'
import {
  type CliContext,
  type ClusterFlags,
  parseTime,
  parseWholeNumber,
  withCluster,
  withClusterFlags,
} from '../context.ts'

/** How long to retry without `--follow`. Long enough for a leader failover. */
const RETRY_TIMEOUT_MS = 30_000
/** How often to check for the end of the log while no record arrives. */
const POLL_MS = 50
const SESSION_TIMEOUT_MS = 30_000

interface ConsumeFlags extends ClusterFlags {
  readonly fromBeginning?: boolean
  readonly offset?: number
  readonly timestamp?: string
  readonly partition?: number
  readonly group?: string
  readonly format: string
  readonly follow?: boolean
  readonly max?: number
  readonly isolationLevel: 'read_committed' | 'read_uncommitted'
  readonly readCommitted?: boolean
}

/** Maps each byte to one character, so that binary data passes through unchanged. */
function bytesOf(content: string | Buffer | null): string {
  return (typeof content === 'string' ? Buffer.from(content) : content)?.toString('latin1') ?? ''
}

function headersText(record: ConsumerRecord): string {
  return record.headers.map((header) => `${bytesOf(header.key)}=${bytesOf(header.value)}`).join(',')
}

/** Formats a record. The result has one character per byte. */
function formatRecord(format: string, record: ConsumerRecord): string {
  const { topic, partition } = record
  return bytesOf(format).replace(
    /%([tpoTkvh%])|\\([nt\\])/g,
    (_, field: string | undefined, escaped: string | undefined) => {
      switch (field ?? escaped) {
        case 't':
          return field === undefined ? '\t' : topic
        case 'p':
          return String(partition)
        case 'o':
          return String(record.offset)
        case 'T':
          return String(record.timestampMs)
        case 'k':
          return bytesOf(record.key)
        case 'v':
          return bytesOf(record.value)
        case 'h':
          return headersText(record)
        case 'n':
          return '\n'
        default:
          return field ?? escaped ?? ''
      }
    },
  )
}

function jsonLine(record: ConsumerRecord): string {
  return `${JSON.stringify({
    topic: record.topic,
    partition: record.partition,
    offset: record.offset,
    timestamp: record.timestampMs,
    key: record.key?.toString('utf8') ?? null,
    value: record.value?.toString('utf8') ?? null,
    headers: record.headers.map((header) => [header.key, header.value?.toString('utf8') ?? null]),
  })}\n`
}

async function startOffset(
  cluster: Cluster,
  topic: string,
  partition: number,
  flags: ConsumeFlags,
): Promise<number> {
  const lookUp = (time: bigint) => lookUpOffset(cluster, topic, partition, time, flags.readCommitted)
  if (flags.offset !== undefined) {
    // An offset past the end would be out of range, and the consumer would reset to the log start.
    return Math.min(Math.max(flags.offset, await lookUp(EARLIEST)), await lookUp(LATEST))
  }
  if (flags.timestamp !== undefined) {
    const found = await lookUp(parseTime(flags.timestamp))
    return found < 0 ? lookUp(LATEST) : found
  }
  return lookUp(flags.fromBeginning === true ? EARLIEST : LATEST)
}

async function positionsOf(cluster: Cluster, topic: string, flags: ConsumeFlags): Promise<PartitionOffset[]> {
  const { partitions } = await cluster.topic(topic)
  const selected = partitions
    .map((partition) => partition.partitionIndex)
    .filter((index) => flags.partition === undefined || index === flags.partition)
  if (selected.length === 0) throw new Error(`topic ${topic} has no partition ${flags.partition}`)
  return Promise.all(
    selected.map(async (partition) => ({
      topic,
      partition,
      offset: await startOffset(cluster, topic, partition, flags),
    })),
  )
}

async function print(
  context: CliContext,
  flags: ConsumeFlags,
  records: readonly ConsumerRecord[],
): Promise<void> {
  let text = ''
  for (const record of records)
    text += flags.output === 'table' ? formatRecord(flags.format, record) : bytesOf(jsonLine(record))
  await context.terminal.write(Buffer.from(text, 'latin1'))
}

/** Compares positions, because the last records may never arrive: they may be deleted or be control records. */
function isAtEnd(
  { partition, position, lag }: PartitionProgress,
  ends: ReadonlyMap<number, number>,
): boolean {
  return position !== null && (lag === 0 || position >= (ends.get(partition) ?? 0))
}

/** The end offsets at startup, for the partitions that have not reached them. */
async function endsOf(
  cluster: Cluster,
  topic: string,
  positions: readonly PartitionOffset[] | null,
  readCommitted?: boolean,
): Promise<Map<number, number>> {
  const ends = new Map<number, number>()
  const { partitions } = await cluster.topic(topic)
  for (const { partitionIndex } of partitions) {
    const position = positions?.find((candidate) => candidate.partition === partitionIndex)
    if (positions !== null && position === undefined) continue
    const end = await lookUpOffset(cluster, topic, partitionIndex, LATEST, readCommitted)
    if (end > (position?.offset ?? 0)) ends.set(partitionIndex, end)
  }
  return ends
}

async function consume(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: ConsumeFlags,
): Promise<void> {
  // Seeking would move the committed offsets of the whole group.
  if (flags.group !== undefined && (flags.partition ?? flags.offset ?? flags.timestamp) !== undefined)
    throw new Error('--group cannot be combined with --partition, --offset or --timestamp')
  const { group, follow = false, readCommitted } = flags
  const positions = group === undefined ? await positionsOf(cluster, topic, flags) : null
  const ends =
    follow && positions !== null ? new Map() : await endsOf(cluster, topic, positions, readCommitted)
  // If retention deletes the requested position, continue from the log start instead of the end.
  const isFromPast = flags.fromBeginning ?? (flags.offset ?? flags.timestamp) !== undefined
  let hasAssignment = positions !== null
  const consumer = new Consumer(cluster, {
    ...(group !== undefined && { groupId: group, topics: [topic], sessionTimeoutMs: SESSION_TIMEOUT_MS }),
    offsetReset: isFromPast ? 'earliest' : 'latest',
    isolation: readCommitted ? 'read_committed' : 'read_uncommitted',
    retryTimeoutMs: follow ? Number.POSITIVE_INFINITY : RETRY_TIMEOUT_MS,
    onAssigned: () => (hasAssignment = true),
    onRevoked: () => (hasAssignment = false),
    onLost: () => (hasAssignment = false),
  })
  if (positions !== null) consumer.assign(positions)
  try {
    const isDone = () => !follow && hasAssignment && consumer.progress().every((one) => isAtEnd(one, ends))
    await printUntil(context, flags, consumer, isDone)
  } finally {
    await consumer.close()
  }
}

async function printUntil(
  context: CliContext,
  flags: ConsumeFlags,
  consumer: Consumer,
  isDone: () => boolean,
): Promise<void> {
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM'] as const) context.terminal.onSignal(signal, () => stop.abort())
  let recordsLeft = flags.max ?? Number.POSITIVE_INFINITY
  while (!stop.signal.aborted && recordsLeft > 0 && !isDone()) {
    const printed: PartitionOffset[] = []
    for (const batch of await consumer.poll({ timeoutMs: POLL_MS })) {
      if (recordsLeft === 0) break
      const records = batch.records.slice(0, recordsLeft)
      const { offset = batch.nextOffset, leaderEpoch = batch.leaderEpoch } = batch.records[recordsLeft] ?? {}
      recordsLeft -= records.length
      await print(context, flags, records)
      printed.push({ topic: batch.topic, partition: batch.partition, offset, leaderEpoch })
    }
    if (flags.group === undefined || printed.length === 0) continue
    // A signal ends the wait. `close` then tries the commit for a few more seconds.
    await consumer.commit(printed, { signal: stop.signal }).catch((error: unknown) => {
      const isReassigned = error instanceof ClientError && error.code === 'ILLEGAL_GENERATION'
      if (!stop.signal.aborted && !isReassigned && !(flags.follow && isRetriableError(error))) throw error
    })
  }
}

export function addConsumeCommand(program: Command, context: CliContext): void {
  withClusterFlags(program.command('consume <topic>').description('print the records of a topic'), context)
    .option(
      '-b, --from-beginning',
      'start at the earliest offset (with --group: only if no offset is committed)',
    )
    .option('--offset <n>', 'start at this offset', parseWholeNumber)
    .option(
      '--timestamp <time>',
      'start at the first record at or after this time: a date, or milliseconds since 1970',
    )
    .option('-p, --partition <n>', 'read only this partition', parseWholeNumber)
    .option('-g, --group <id>', 'join this consumer group and commit offsets')
    .option(
      '--format <text>',
      'record format: %t topic, %p partition, %o offset, %T timestamp, %k key, %v value, %h headers',
      '%v\\n',
    )
    .option('-F, --follow', 'keep waiting for new records')
    .option('-n, --max <n>', 'exit after this many records', parseWholeNumber)
    .addOption(
      new Option('--isolation-level <level>', 'read_committed skips records of open and aborted transactions')
        .choices(['read_committed', 'read_uncommitted'])
        .default('read_uncommitted'),
    )
    .addOption(
      new Option('--read-committed', 'same as --isolation-level read_committed').conflicts('isolationLevel'),
    )
    .action((topic: string, flags: ConsumeFlags) => {
      const readCommitted = flags.readCommitted ?? flags.isolationLevel === 'read_committed'
      return withCluster(context, flags, (cluster) =>
        consume(context, cluster, topic, { ...flags, readCommitted }),
      )
    })
}
