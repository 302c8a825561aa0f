/**
 * `sluice produce TOPIC`: produces one record per line of standard input or a file.
 *
 * Lines are sent in batches. The reported count includes only the records whose send completed.
 */
import { type Command, Option } from 'commander'
import type { Cluster } from '../../client/cluster.ts'
import { roundRobinPartitioner } from '../../client/producer/partitioner.ts'
import { Producer, type ProducerRecord } from '../../client/producer/producer.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { type CliContext, collectPair, parseWholeNumber, withCluster, withClusterFlags } from '../context.ts'
import { countOf } from '../output.ts'
import type { ConnectionFlags } from '../profile.ts'
import { linesOf } from './lines.ts'

interface ProduceFlags extends ConnectionFlags {
  readonly file?: string
  readonly key?: string
  readonly keySeparator?: string
  readonly header?: Record<string, string>
  readonly partition?: number
  readonly acks: string
  readonly compression: 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'
  readonly idempotent?: boolean
  readonly nullOnEmpty?: boolean
}

const LINES_PER_BATCH = 1_000
const BATCHES_IN_FLIGHT_MAX = 4
/** The longest that a line waits for its batch to fill. */
const LINGER_MS = 100
/** About as long as the other commands retry. */
const RETRIES = 12
const ACKS: Readonly<Record<string, 0 | 1 | -1>> = { '0': 0, '1': 1, '-1': -1, all: -1 }

/** Returns null if the line lacks the key separator. */
function recordOf(line: Buffer, flags: ProduceFlags): ProducerRecord | null {
  let key: Buffer | null = flags.key === undefined ? null : Buffer.from(flags.key)
  let value: Buffer | null = line
  if (flags.keySeparator !== undefined) {
    const at = line.indexOf(flags.keySeparator)
    if (at < 0) return null
    key = line.subarray(0, at)
    value = line.subarray(at + Buffer.byteLength(flags.keySeparator))
  }
  if (flags.nullOnEmpty === true && value.length === 0) value = null
  return { key, value, headers: flags.header, partition: flags.partition }
}

/** Overwrites the progress line. Prints nothing unless standard error is a terminal and the input is not. */
function showProgress(terminal: Terminal, count: number, done: boolean): void {
  if (terminal.errorIsTerminal && !terminal.inputIsTerminal)
    terminal.writeError(`\r${count} records sent${done ? '\n' : ''}`)
}

/** Yields lines until the input ends or fails. A failure is reported to `onError`. */
async function* readLines(
  input: AsyncIterable<Buffer>,
  onError: (reason: string) => void,
): AsyncGenerator<Buffer> {
  try {
    yield* linesOf(input)
  } catch (error) {
    onError(error instanceof Error ? error.message : String(error))
  }
}

async function produceLines(
  context: CliContext,
  sendRecords: (records: readonly ProducerRecord[]) => Promise<unknown>,
  flags: ProduceFlags,
): Promise<number> {
  const { terminal } = context
  const input = flags.file === undefined ? terminal.readInput() : terminal.readFile(flags.file)
  let sent = 0
  let batch: ProducerRecord[] = []
  let inFlight: Promise<void>[] = []
  const send = (records: readonly ProducerRecord[]): Promise<void> =>
    sendRecords(records).then(() => {
      sent += records.length
      showProgress(terminal, sent, false)
    })
  let linger: Timer | null = null
  const flush = (): void => {
    linger?.cancel()
    if (batch.length === 0) return
    const sending = send(batch)
    // Avoid an unhandled rejection while waiting for the next line. `awaitInFlight` rethrows the error.
    sending.catch(() => {})
    inFlight.push(sending)
    batch = []
  }
  const awaitInFlight = async (): Promise<void> => {
    const sending = inFlight
    inFlight = []
    await Promise.all(sending)
  }
  let problem: string | null = null
  const onError = (reason: string): void => {
    problem = `cannot be read: ${reason}`
  }
  for await (const line of readLines(input, onError)) {
    const record = recordOf(line, flags)
    if (record === null) {
      problem = `has no "${flags.keySeparator}" between key and value: ${line.toString('utf8', 0, 60)}`
      break
    }
    batch.push(record)
    // The writer may pause indefinitely and then be killed, so do not wait for a full batch.
    if (batch.length === 1) linger = context.world.clock.schedule(LINGER_MS, flush)
    // Send interactive input line by line.
    if (batch.length >= LINES_PER_BATCH || terminal.inputIsTerminal) flush()
    if (inFlight.length >= BATCHES_IN_FLIGHT_MAX || terminal.inputIsTerminal) await awaitInFlight()
  }
  flush()
  await awaitInFlight()
  // All earlier lines are sent by now, so the user can resume at this line without gaps or duplicates.
  if (problem !== null)
    throw new Error(`line ${sent + 1} ${problem}; sent the ${countOf(sent, 'line')} before it`)
  showProgress(terminal, sent, true)
  return sent
}

async function produce(
  context: CliContext,
  cluster: Cluster,
  topic: string,
  flags: ProduceFlags,
): Promise<void> {
  const producer = new Producer(cluster, {
    acks: ACKS[flags.acks] ?? -1,
    compression: flags.compression,
    idempotent: flags.idempotent ?? false,
    partitioner: roundRobinPartitioner(),
    retries: RETRIES,
    // `produceLines` limits the lines in flight, whatever their size.
    bufferBytes: Number.MAX_SAFE_INTEGER,
  })
  let lookUp: Promise<unknown> | undefined
  const send = async (records: readonly ProducerRecord[]): Promise<unknown> => {
    // Reports a wrong address or topic sooner than the producer would.
    lookUp ??= cluster.topic(topic, true)
    await lookUp
    return producer.send(topic, records)
  }
  try {
    context.terminal.writeError(`${await produceLines(context, send, flags)} records sent to ${topic}\n`)
  } finally {
    await producer.close({ signal: AbortSignal.abort() })
  }
}

export function addProduceCommand(program: Command, context: CliContext): void {
  withClusterFlags(
    program.command('produce <topic>').description('produce one record per line of standard input'),
    context,
  )
    .option('-f, --file <path>', 'read lines from a file instead')
    .option('-k, --key <text>', 'key for every record')
    .option('--key-separator <text>', 'split each line into key and value at this text')
    .option('-H, --header <name=value>', 'header for every record, repeatable', collectPair)
    .option('-p, --partition <n>', 'send to this partition', parseWholeNumber)
    .addOption(
      new Option('--acks <n>', 'required acknowledgements').choices(Object.keys(ACKS)).default('all'),
    )
    .addOption(
      new Option('--compression <codec>', 'compression codec')
        .choices(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
        .default('none'),
    )
    .option('--idempotent', 'use an idempotent producer, so that retries cannot duplicate records')
    .option('--null-on-empty', 'send empty values as null (tombstones)')
    .action((topic: string, flags: ProduceFlags) =>
      withCluster(context, flags, (cluster) => produce(context, cluster, topic, flags)),
    )
}
