/**
 * `sluice consume TOPIC`: prints records, standalone or as a member of a consumer group.
 *
 * Without `--follow`, it stops at the end offsets that it saw at startup. With a group, it commits after
 * printing.
 */
import { type Command, Option } from 'commander'
import type { Cluster } from '../client/cluster.ts'
import { Consumer } from '../client/consumer.ts'
import { EARLIEST, type FetchedPartition, LATEST, lookUpOffset } from '../client/fetcher.ts'
import type { ReceivedRecord } from '../client/record-set.ts'
import {
  type CliContext,
  type ClusterFlags,
  parseTime,
  parseWholeNumber,
  withCluster,
  withClusterFlags,
} from './context.ts'

/** How long to retry without `--follow`. Long enough for a leader failover. */
const RETRY_TIMEOUT_MS = 30_000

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

interface Position {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Maps each byte to one character, so that binary data passes through unchanged. */
function bytesOf(content: string | Buffer | null): string {
  return (typeof content === 'string' ? Buffer.from(content) : content)?.toString('latin1') ?? ''
}

function headersText(record: ReceivedRecord): string {
  return record.headers.map((header) => `${bytesOf(header.key)}=${bytesOf(header.value)}`).join(',')
}

/** Formats a record. The result has one character per byte. */
function formatRecord(format: string, topic: string, partition: number, record: ReceivedRecord): string {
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

function jsonLine(topic: string, partition: number, record: ReceivedRecord): string {
  return `${JSON.stringify({
    topic,
    partition,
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

async function positionsOf(cluster: Cluster, topic: string, flags: ConsumeFlags): Promise<Position[]> {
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

/** Prints fetched records and tracks whether the command is finished. */
class Printer {
  readonly #context: CliContext
  readonly #flags: ConsumeFlags
  #printed = 0
  /** The end offsets at startup, for the partitions that have not reached them yet. */
  readonly #ends: Map<number, number>

  constructor(context: CliContext, flags: ConsumeFlags, ends: ReadonlyMap<number, number>) {
    this.#context = context
    this.#flags = flags
    this.#ends = new Map(ends)
  }

  get finished(): boolean {
    return (
      this.#printed >= (this.#flags.max ?? Number.POSITIVE_INFINITY) ||
      (this.#flags.follow !== true && this.#ends.size === 0)
    )
  }

  /**
   * Whether all positions have reached their end offsets. The last records may never arrive, because they
   * were deleted or are control records.
   */
  isPast(positions: readonly Position[]): boolean {
    return positions.every(({ partition, offset }) => offset >= (this.#ends.get(partition) ?? 0))
  }

  async print(fetched: FetchedPartition): Promise<boolean> {
    const { topic, partition } = fetched
    let text = ''
    for (const record of fetched.records) {
      this.#printed++
      text +=
        this.#flags.output === 'table'
          ? formatRecord(this.#flags.format, topic, partition, record)
          : bytesOf(jsonLine(topic, partition, record))
    }
    if (text !== '') await this.#context.terminal.write(Buffer.from(text, 'latin1'))
    const last = fetched.records.at(-1)?.offset ?? -1
    const end = this.#ends.get(partition)
    if (end !== undefined && last + 1 >= end) this.#ends.delete(partition)
    return !this.finished
  }
}

async function endsOf(
  cluster: Cluster,
  topic: string,
  positions: readonly Position[] | null,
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
  // If retention deletes the requested position, continue from the log start instead of the end.
  const isFromPast = flags.group === undefined && (flags.offset ?? flags.timestamp) !== undefined
  const consumer = new Consumer(cluster, {
    fromBeginning: flags.fromBeginning ?? isFromPast,
    readCommitted: flags.readCommitted ?? false,
    ...(flags.max === undefined ? {} : { recordsMax: flags.max }),
    ...(flags.follow === true ? {} : { retryTimeoutMs: RETRY_TIMEOUT_MS }),
  })
  context.terminal.onSignal('SIGINT', () => consumer.stop())
  context.terminal.onSignal('SIGTERM', () => consumer.stop())
  if (flags.group !== undefined) {
    const printer = new Printer(context, flags, await endsOf(cluster, topic, null, flags.readCommitted))
    // The group may have consumed everything already, so stop when a fetch is empty, unless following.
    await consumer.readAsMember(
      flags.group,
      [topic],
      (fetched) => printer.print(fetched),
      () => flags.follow === true,
    )
    return
  }
  const positions = await positionsOf(cluster, topic, flags)
  const printer = new Printer(
    context,
    flags,
    flags.follow === true ? new Map() : await endsOf(cluster, topic, positions, flags.readCommitted),
  )
  if (printer.finished) return
  await consumer.readFrom(
    positions,
    (fetched) => printer.print(fetched),
    (reached) => flags.follow === true || !printer.isPast(reached),
  )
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
