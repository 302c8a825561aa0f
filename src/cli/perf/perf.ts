/** `sluice perf produce|consume`: measures throughput and latency with the producer and consumer of `sluice/client`. */

import { type Command, InvalidArgumentError } from 'commander'
import { EARLIEST } from '../../admin-tools/records/positions.ts'
import { type Cluster, Producer } from '../../client/internal.ts'
import { limits } from '../../runtime/limits.ts'
import { type CliContext, type ClusterFlags, stopOnSignal, withCluster } from '../context.ts'
import { withAliases, withClusterFlags } from '../grammar/flags.ts'
import { durationIn, parsePositiveDuration, parseSize, parseWholeNumber } from '../grammar/values.ts'
import { confirmGroupReading } from '../groups/group-reading.ts'
import { countOf, printResult, type Row, sizeText } from '../output.ts'
import { perSecond, withProgress } from '../progress.ts'
import { ACKS, type DeliveryFlags, withDeliveryFlags } from '../records/produce.ts'
import { readRecords } from '../records/record-reader.ts'
import { type PlanFlags, withLossFlags } from '../safeguards.ts'
import { UnfinishedWork } from '../unfinished-work.ts'
import { LatencyHistogram } from './latency-histogram.ts'

interface RunFlags extends ClusterFlags {
  readonly records?: number
  readonly duration?: number
}

interface ProduceFlags extends RunFlags, DeliveryFlags {
  readonly recordSize: number
  readonly throughput?: number
  readonly lingerMs?: number
  readonly batchBytes?: number
}

interface Totals {
  records: number
  /** Of keys and values, before compression. */
  bytes: number
}

const RECORDS_DEFAULT = 100_000
const DELIVERY_TIMEOUT_MS = 30_000
/** Much larger than a batch, so that compression finds no repeated values. */
const PAYLOAD_BYTES = 4 * 1_024 * 1_024
/** The send loop lets the event loop run after this many records or bytes. */
const TURN_RECORDS = 1_000
const TURN_BYTES = 256 * 1_024

function rateText({ records, bytes }: Totals, elapsedMs: number): string {
  const rates = `${perSecond(records, elapsedMs)} records/s, ${sizeText(perSecond(bytes, elapsedMs))}/s`
  return `${records} records in ${(elapsedMs / 1_000).toFixed(2)} s: ${rates}`
}

function rateFields({ records, bytes }: Totals, elapsedMs: number): Row {
  const recordsPerSecond = perSecond(records, elapsedMs)
  const bytesPerSecond = perSecond(bytes, elapsedMs)
  return { records, bytes, durationMs: Math.round(elapsedMs), recordsPerSecond, bytesPerSecond }
}

/** Random capital letters, as Kafka's producer benchmark sends. */
function valueSource({ world }: CliContext, size: number): (index: number) => Buffer {
  const letters = world.random.bytes(PAYLOAD_BYTES + size)
  for (let at = 0; at < letters.length; at++) letters[at] = 0x41 + ((letters[at] as number) % 26)
  return (index) => {
    const start = (index * size) % PAYLOAD_BYTES
    return letters.subarray(start, start + size)
  }
}

/** Resolves with the elapsed time when every record is acknowledged. */
async function sendLoad(
  context: CliContext,
  cluster: Cluster,
  producer: Producer,
  {
    topic,
    flags,
    onAcknowledged,
  }: { topic: string; flags: ProduceFlags; onAcknowledged(latencyMs: number): void },
): Promise<number> {
  const { clock } = context.world
  const { recordSize, throughput = Number.POSITIVE_INFINITY, duration = Number.POSITIVE_INFINITY } = flags
  const count = flags.records ?? (flags.duration === undefined ? RECORDS_DEFAULT : Number.POSITIVE_INFINITY)
  const valueAt = valueSource(context, recordSize)
  const turnRecords = Math.min(TURN_RECORDS, Math.ceil(TURN_BYTES / recordSize))
  let sentCount = 0
  let acknowledgedCount = 0
  const account = (): string[] => [
    `${acknowledgedCount} of ${countOf(sentCount, 'record')} sent to ${topic} were acknowledged. To measure again, repeat the command.`,
  ]
  const stop = stopOnSignal(context, account)
  const failures: unknown[] = []
  const onFailed = (error: unknown): void => {
    failures[0] ??= error
    stop.abort()
  }
  const startMs = clock.monotonicMs()
  let last: Promise<void> = Promise.resolve()
  for (let index = 0; index < count && !stop.signal.aborted; index++) {
    const scheduledMs = Number.isFinite(throughput) ? (index * 1_000) / throughput : null
    const dueMs = scheduledMs === null ? null : startMs + scheduledMs
    if (dueMs !== null && dueMs > clock.monotonicMs()) await cluster.pause(dueMs - clock.monotonicMs())
    else if (index % turnRecords === 0) await new Promise<void>((resolve) => clock.endOfTurn(resolve))
    if (!producer.hasRoom) await producer.ready()
    const nowMs = clock.monotonicMs()
    if (Math.max(nowMs - startMs, scheduledMs ?? 0) >= duration) break
    // At a fixed rate, a record that a stall held back has waited since it was due (coordinated omission).
    const sentMs = Math.min(nowMs, dueMs ?? nowMs)
    sentCount++
    last = producer.send(topic, { value: valueAt(index) }).then(() => {
      acknowledgedCount++
      onAcknowledged(clock.monotonicMs() - sentMs)
    }, onFailed)
  }
  await Promise.all([producer.flush(), last])
  if (failures.length > 0) throw new UnfinishedWork(failures[0], account())
  return clock.monotonicMs() - startMs
}

async function perfProduce(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: ProduceFlags,
): Promise<void> {
  const { compression, lingerMs, batchBytes, recordSize } = flags
  const acks = ACKS[flags.acks]
  const producer = new Producer(cluster, {
    acks,
    compression,
    lingerMs,
    batchBytes,
    deliveryTimeoutMs: DELIVERY_TIMEOUT_MS,
  })
  const latencies = new LatencyHistogram()
  const totals = (): Totals => ({ records: latencies.count, bytes: latencies.count * recordSize })
  try {
    await cluster.topic(topic, true)
    const onAcknowledged = (latencyMs: number): void => latencies.add(latencyMs)
    const elapsedMs = await withProgress(
      context,
      (sinceMs) => rateText(totals(), sinceMs),
      () => sendLoad(context, cluster, producer, { topic, flags, onAcknowledged }),
    )
    const percentiles = [50, 95, 99, 99.9].map(
      (percent) => [`p${percent}`, latencies.percentileMs(percent)] as const,
    )
    const figures = [
      ['mean', latencies.meanMs] as const,
      ...percentiles,
      ['max', latencies.maxMs] as const,
    ].map(([name, ms]) => [name, Number(ms.toFixed(2))] as const)
    await printResult(
      context.terminal,
      flags.output,
      [
        `Produced ${rateText(totals(), elapsedMs)}`,
        `Latency in ms: ${figures.map((pair) => pair.join(' ')).join(', ')}`,
      ],
      { ...rateFields(totals(), elapsedMs), latencyMs: Object.fromEntries(figures) },
    )
  } finally {
    await producer.close({ signal: AbortSignal.abort() })
  }
}

async function perfConsume(
  context: CliContext,
  cluster: Cluster,
  topics: readonly string[],
  flags: RunFlags & PlanFlags & { readonly group?: string; readonly follow?: boolean },
): Promise<void> {
  if (!(await confirmGroupReading(context.terminal, cluster, topics, flags))) return

  const { clock } = context.world
  const totals: Totals = { records: 0, bytes: 0 }
  const account = (): string[] => [
    `${countOf(totals.records, 'record')} read. To measure again, repeat the command.`,
  ]
  const stop = stopOnSignal(context, account)
  // Neither joining nor leaving a group counts as time spent reading.
  let startMs: number | null = null
  let elapsedMs = 0

  const timer = flags.duration === undefined ? null : clock.schedule(flags.duration, () => stop.abort())
  const read = (): Promise<void> =>
    readRecords(cluster, {
      ...{ topics, start: EARLIEST, group: flags.group, follow: flags.follow ?? false, max: flags.records },
      isolation: 'read_uncommitted',
      signal: stop.signal,
      onAssigned() {
        startMs ??= clock.monotonicMs()
      },
      onRecords(records) {
        totals.records += records.length
        for (const { key, value } of records) totals.bytes += (key?.length ?? 0) + (value?.length ?? 0)
        elapsedMs = clock.monotonicMs() - (startMs ?? 0)
        return true
      },
    })

  await withProgress(context, () => rateText(totals, elapsedMs), read)
    .catch((error: unknown) => {
      throw totals.records === 0 ? error : new UnfinishedWork(error, account())
    })
    .finally(() => timer?.cancel())
  if (totals.records === 0)
    throw new Error(`no records to read; write some with: sluice perf produce ${topics[0]}`)
  await printResult(
    context.terminal,
    flags.output,
    `Consumed ${rateText(totals, elapsedMs)}`,
    rateFields(totals, elapsedMs),
  )
}

function parsePositive(text: string): number {
  if (!/^0*[1-9]/.test(text)) throw new InvalidArgumentError('expected a positive integer.')
  return parseWholeNumber(text)
}

function parseRecordSize(text: string): number {
  const size = parseSize(text)
  if (size > limits.frameSizeBytesMax)
    throw new InvalidArgumentError(
      `expected a size such as 100 or 1KiB, up to ${limits.frameSizeBytesMax} bytes.`,
    )
  return size
}

export function addPerfCommands(program: Command, context: CliContext): void {
  const perf = program.command('perf').description('measure throughput and latency')
  const define = (usage: string, description: string, recordsDefault: string): Command =>
    withAliases(
      withClusterFlags(perf.command(usage).description(description), context)
        .option(
          '-n, --records <n>',
          `stop after this many records (default: ${recordsDefault})`,
          parsePositive,
        )
        .option('-d, --duration <duration>', 'stop after this time, such as 30s', parsePositiveDuration),
      { '--num-records': '--records' },
    )
  withDeliveryFlags(
    define('produce <topic>', 'write generated records to a topic', `${RECORDS_DEFAULT} without --duration`),
  )
    .option('-s, --record-size <bytes>', 'size of each value', parseRecordSize, 1_000)
    .option('--throughput <n>', 'records per second; -1 or none means as fast as possible', (text) =>
      text === '-1' ? Number.POSITIVE_INFINITY : parsePositive(text),
    )
    .option('--linger-ms <ms>', 'how long a batch waits for more records', durationIn(1))
    .option('--batch-bytes <bytes>', 'size at which a batch is full', parseRecordSize)
    .action((topic: string, flags: ProduceFlags) =>
      withCluster(context, flags, (cluster) => perfProduce(context, cluster, topic, flags)),
    )
  withLossFlags(define('consume <topic...>', 'read topics from their start and discard the records', 'all'))
    .option('-g, --group <id>', 'join this consumer group, start at its offsets and commit')
    .option('-F, --follow', 'wait for new records')
    .action((topics: string[], flags: RunFlags) =>
      withCluster(context, flags, (cluster) => perfConsume(context, cluster, topics, flags)),
    )
}
