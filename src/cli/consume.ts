/**
 * `sluice consume TOPIC`: prints records, alone or as a member of a group.
 *
 * Without `--follow` it ends when it has read what was there at the start; with a group it commits after
 * printing. The format string knows %t topic, %p partition, %o offset, %T timestamp, %k key, %v value, %h
 * headers, \n and \t.
 */
import type { Command } from 'commander'
import type { Cluster } from '../client/cluster.ts'
import { Consumer } from '../client/consumer.ts'
import { EARLIEST, type FetchedPartition, LATEST, lookUpOffset } from '../client/fetcher.ts'
import type { ReceivedRecord } from '../client/record-set.ts'
import {
  type CliContext,
  type ClusterFlags,
  timeOf,
  wholeNumber,
  withCluster,
  withClusterFlags,
} from './context.ts'

/** Whoever does not follow wants an end, but a broker that died has a successor by then. */
const PATIENCE_MS = 30_000

interface ConsumeFlags extends ClusterFlags {
  readonly fromBeginning?: boolean
  readonly offset?: number
  readonly timestamp?: string
  readonly partition?: number
  readonly group?: string
  readonly format: string
  readonly follow?: boolean
  readonly max?: number
  readonly readCommitted?: boolean
}

interface Position {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Bytes as characters, one for each: what is no text passes through unchanged. */
function bytesOf(content: string | Buffer | null): string {
  return (typeof content === 'string' ? Buffer.from(content) : content)?.toString('latin1') ?? ''
}

function headersText(record: ReceivedRecord): string {
  return record.headers.map((header) => `${bytesOf(header.key)}=${bytesOf(header.value)}`).join(',')
}

/** One record by the format string, as bytes. */
function formatted(format: string, topic: string, partition: number, record: ReceivedRecord): string {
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
    // Behind the end it would be out of range, and the reading begin anew with the first record that is left.
    return Math.min(Math.max(flags.offset, await lookUp(EARLIEST)), await lookUp(LATEST))
  }
  if (flags.timestamp !== undefined) {
    const found = await lookUp(timeOf(flags.timestamp))
    return found < 0 ? lookUp(LATEST) : found
  }
  return lookUp(flags.fromBeginning === true ? EARLIEST : LATEST)
}

async function positionsOf(cluster: Cluster, topic: string, flags: ConsumeFlags): Promise<Position[]> {
  const { partitions } = await cluster.topic(topic)
  const wanted = partitions
    .map((partition) => partition.partitionIndex)
    .filter((index) => flags.partition === undefined || index === flags.partition)
  if (wanted.length === 0) throw new Error(`topic ${topic} has no partition ${flags.partition}`)
  return Promise.all(
    wanted.map(async (partition) => ({
      topic,
      partition,
      offset: await startOffset(cluster, topic, partition, flags),
    })),
  )
}

/** Prints what comes; says when it is enough. */
class Printer {
  readonly #context: CliContext
  readonly #flags: ConsumeFlags
  #printed = 0
  /** Ends of the partitions when the reading began; those that are reached are taken out. */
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

  /** Whether all ends lie behind these positions: what stood there may be gone by now, or not be for readers. */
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
          ? formatted(this.#flags.format, topic, partition, record)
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
    const position = positions?.find((one) => one.partition === partitionIndex)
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
  // It would commit for the whole group, whatever the reader had in mind.
  if (flags.group !== undefined && (flags.partition ?? flags.offset ?? flags.timestamp) !== undefined)
    throw new Error('a group says where its members read; leave out --partition, --offset and --timestamp')
  // Whoever reads from a place of the past wants what is left of it when retention is faster.
  const isFromPast = flags.group === undefined && (flags.offset ?? flags.timestamp) !== undefined
  const consumer = new Consumer(cluster, {
    fromBeginning: flags.fromBeginning ?? isFromPast,
    readCommitted: flags.readCommitted ?? false,
    ...(flags.max === undefined ? {} : { recordsMax: flags.max }),
    ...(flags.follow === true ? {} : { retryTimeoutMs: PATIENCE_MS }),
  })
  context.terminal.onSignal('SIGINT', () => consumer.stop())
  context.terminal.onSignal('SIGTERM', () => consumer.stop())
  if (flags.group !== undefined) {
    const printer = new Printer(context, flags, await endsOf(cluster, topic, null, flags.readCommitted))
    // A group may have read all there is before: quiet means done, unless more is wanted.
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
    .option('-b, --from-beginning', 'start at the first record (of a group: where nothing was committed)')
    .option('--offset <n>', 'start at this offset', wholeNumber)
    .option(
      '--timestamp <time>',
      'start at the first record of this time: a date, or milliseconds since 1970',
    )
    .option('-p, --partition <n>', 'only this partition', wholeNumber)
    .option('-g, --group <id>', 'read as a member of this group and commit')
    .option('--format <text>', 'how to print a record', '%v\\n')
    .option('-F, --follow', 'wait for more records')
    .option('-n, --max <n>', 'end after so many records', wholeNumber)
    .option('--read-committed', 'leave out what transactions have not committed')
    .action((topic: string, flags: ConsumeFlags) =>
      withCluster(context, flags, (cluster) => consume(context, cluster, topic, flags)),
    )
}
