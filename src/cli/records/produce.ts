/**
 * `sluice produce TOPIC`: produces the lines, JSON records or CSV rows of standard input or a file.
 *
 * Whatever ends it early, it reports what was stored and where to resume.
 */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { mayBeStored } from '../../admin-tools/records/import.ts'
import { ClientError, type ProducerRecord, type RecordHeaders } from '../../client/index.ts'
import { type Cluster, Producer, roundRobinPartitioner } from '../../client/internal.ts'
import {
  type CliContext,
  type ClusterFlags,
  describeError,
  fail,
  readSource,
  stopOnSignal,
  withCluster,
} from '../context.ts'
import { withAliases, withClusterFlags } from '../grammar/flags.ts'
import { collectEach, collectText } from '../grammar/repetition.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { countOf, printResult, warn } from '../output.ts'
import { perSecond, withProgress } from '../progress.ts'
import { hasValueSubject } from '../schema/subject-probe.ts'
import { SIGNAL_EXIT_CODES } from '../unfinished-work.ts'
import { BatchSender } from './batch-sender.ts'
import { unescaped } from './bytes.ts'
import { type CodecFlags, codecsOf, withCodecFlags, withWriterSchemaFlags } from './field-codec.ts'
import { produceAccount } from './produce-account.ts'
import { type InputFlags, RecordInput } from './record-input.ts'
import { parseInputEncoding } from './text-input.ts'

export interface DeliveryFlags {
  readonly acks: string
  readonly compression: 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'
}

interface ProduceFlags extends ClusterFlags, Omit<InputFlags, 'file'>, CodecFlags, DeliveryFlags {
  readonly file?: readonly string[]
  readonly topic?: string
  readonly idempotent?: boolean
}

/** About as long as the other commands retry. */
const RETRIES = 12
export const ACKS: Readonly<Record<string, 0 | 1 | -1>> = { '0': 0, '1': 1, '-1': -1, all: -1 }

/** `reason` ended the input, unless a record failed. */
function stopMessage(reason: string, input: RecordInput, sender: BatchSender): string {
  const { failures, sentCount } = sender
  const [first] = failures.toSorted((a, b) => a.position - b.position)
  const isUntouched = sentCount === 0 && !failures.some(({ error }) => mayBeStored(error))
  if (isUntouched && (first ?? input).position <= 1)
    return first === undefined ? reason : describeError(first.error)
  const cause =
    first === undefined ? reason : `${input.unit} ${first.position}: ${describeError(first.error)}`
  return [cause, ...produceAccount(input, sender)].join('\n')
}

/** A cell is in the readable form, also where `--value-schema` has implied the format's own encoding. */
function codecFlagsOf(flags: ProduceFlags): CodecFlags {
  const { input, keyEncoding, valueEncoding } = flags
  if (input !== 'csv') return flags
  if (valueEncoding === 'hex' || valueEncoding === 'base64')
    throw new Error(`--input csv cannot be combined with --value-encoding ${valueEncoding}`)
  return {
    ...flags,
    keyEncoding: keyEncoding === 'schema' ? 'readable' : keyEncoding,
    valueEncoding: valueEncoding === 'schema' ? 'readable' : valueEncoding,
  }
}

type Send = (records: readonly ProducerRecord[]) => Promise<unknown>

/** Returns a message if the file was not sent in full. */
async function sendFile(
  context: CliContext,
  sender: BatchSender,
  file: string,
  input: RecordInput,
  stop: AbortController,
): Promise<string | null> {
  const { terminal } = context
  const isTyped = file === '-' && terminal.inputIsTerminal
  const status = (elapsedMs: number): string | null =>
    isTyped ? null : `${sender.sentCount} records sent, ${perSecond(sender.sentCount, elapsedMs)}/s`

  let reason: string | null = null
  await withProgress(context, status, async () => {
    try {
      for await (const record of input.read(readSource(terminal, file, stop.signal))) {
        stop.signal.throwIfAborted()
        await sender.add(record, input.position)
      }
    } catch (error) {
      const isUnreadable = error instanceof Error && error.cause !== undefined && input.position <= 1
      reason = `${isUnreadable ? '' : `${input.unit} ${input.position}: `}${describeError(error)}`
    }
    await sender.drain()
  })

  if (reason === null && sender.failures.length === 0) return null
  const signal: unknown = stop.signal.reason
  return stopMessage(typeof signal === 'string' ? `stopped by ${signal}` : (reason ?? ''), input, sender)
}

/** Says which of several files are done, if the one at `failedIndex` has stopped the command. */
function progressText(files: readonly string[], failedIndex: number): string {
  const done = files.slice(0, failedIndex).join(', ') || 'none'
  return `Sent in full: ${done}. Not begun: ${files.slice(failedIndex + 1).join(', ') || 'none'}.`
}

async function sendInput(context: CliContext, send: Send, topic: string, flags: ProduceFlags): Promise<void> {
  const { terminal } = context
  const { file: files = ['-'] } = flags
  const codecs = await codecsOf(codecFlagsOf(flags), context)
  let account = (): string[] => []
  const stop = stopOnSignal(context, () => account())

  let records = 0
  for (const [index, file] of files.entries()) {
    const prefix = files.length > 1 ? `${file}: ` : ''
    const input = new RecordInput({ ...flags, file }, codecs, topic, (message) =>
      warn(terminal, prefix + message),
    )
    const sender = new BatchSender(context.world.clock, send, () => stop.abort())
    const otherFiles = files.length > 1 ? [progressText(files, index)] : []
    account = () => [...produceAccount(input, sender).map((line) => prefix + line), ...otherFiles]
    const failure = await sendFile(context, sender, file, input, stop)
    records += sender.sentCount
    if (failure === null) continue

    fail(
      terminal,
      new Error([prefix + failure, ...otherFiles].join('\n'), { cause: sender.failures[0]?.error }),
    )
    const signal: keyof typeof SIGNAL_EXIT_CODES | Error | undefined = stop.signal.reason
    if (typeof signal === 'string') terminal.setExitCode(SIGNAL_EXIT_CODES[signal])
    return
  }

  terminal.writeError(`${countOf(records, 'record')} sent to ${topic}\n`)
  if (flags.output !== 'table') await printResult(terminal, flags.output, [], { topic, records })
}

/** The broker may create a missing topic, which hides a misspelt name. */
async function findOrCreateTopic({ terminal }: CliContext, cluster: Cluster, topic: string): Promise<void> {
  try {
    await cluster.topic(topic)
  } catch (error) {
    if (!(error instanceof ClientError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
    await cluster.topic(topic, true)
    warn(terminal, `topic ${topic} did not exist, and was created with the broker's defaults`)
  }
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
    // `BatchSender` limits the records in flight.
    bufferBytes: Number.MAX_SAFE_INTEGER,
  })
  let lookUp: Promise<unknown> | undefined
  const send = async (records: readonly ProducerRecord[]): Promise<unknown> => {
    // Reports a wrong address or topic sooner than the producer would.
    lookUp ??= findOrCreateTopic(context, cluster, topic)
    await lookUp
    return producer.send(topic, records)
  }
  try {
    await sendInput(context, send, topic, flags)
  } finally {
    await producer.close({ signal: AbortSignal.abort() })
  }
}

function parseDelimiter(text: string): Buffer {
  if (text === '') throw new InvalidArgumentError('expected at least one character.')
  return unescaped(text)
}

function parseHeader(text: string): RecordHeaders[number] {
  // rpk writes name:value.
  const at = text.indexOf(text.includes('=') ? '=' : ':')
  if (at <= 0) throw new InvalidArgumentError('expected name=value.')
  return { key: text.slice(0, at), value: Buffer.from(text.slice(at + 1)) }
}

export function withDeliveryFlags(command: Command): Command {
  return command
    .addOption(
      new Option('--acks <n>', 'required acknowledgements').choices(Object.keys(ACKS)).default('all'),
    )
    .addOption(
      new Option('-z, --compression <codec>', 'compression codec')
        .choices(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
        .default('none'),
    )
}

function parseRowNumber(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('expected the number of a row, from 1.')
  return parseWholeNumber(text)
}

function withCsvFlags(command: Command): Command {
  return command
    .option('--key-column <name>', 'CSV: the column that is also the key')
    .option('--header-row <n>', 'CSV: the row with the names, if a title is above it', parseRowNumber)
    .addOption(
      new Option(
        '--decimal-mark <mark>',
        'CSV: the decimal mark of numbers, which may then have thousands separators',
      ).choices(['.', ',']),
    )
}

function run(
  context: CliContext,
  command: Command,
  named: string | undefined,
  flags: ProduceFlags,
): Promise<void> {
  const topic = named ?? flags.topic
  if (topic === undefined) return command.error("error: missing required argument 'topic'")
  if (named !== undefined && flags.topic !== undefined)
    return command.error(
      `error: both ${named} and ${flags.topic} are named as the topic; name a file with -f`,
    )
  if (flags.skip !== undefined && (flags.file?.length ?? 0) > 1)
    return command.error('error: --skip applies to one file; send the others with another command')

  const isDefault = (name: string): boolean => command.getOptionValueSource(name) === 'default'
  return withCluster(context, flags, async (cluster, { bootstrap }) => {
    if (
      isDefault('valueEncoding') &&
      ['lines', 'csv'].includes(flags.input) &&
      (await hasValueSubject(context, flags, bootstrap, topic))
    )
      warn(
        context.terminal,
        `topic ${topic} has a schema, which these values will lack; --value-encoding readable encodes them with it, and --value-encoding raw omits this warning`,
      )
    await produce(context, cluster, topic, { ...flags, isInputDefault: isDefault('input') })
  })
}

export function addProduceCommand(parent: Command, context: CliContext): void {
  const command = withClusterFlags(
    parent.command('produce [topic]').description('produce one record per line of standard input'),
    context,
  )
    .usage('[options] <topic>')
    .addOption(new Option('-t, --topic <name>').hideHelp())
    .option('-f, --file <path>', 'file to read, repeatable; - is standard input, the default', collectText)
    .addOption(
      new Option(
        '-i, --input <format>',
        'json and jsonl read what consume prints; csv sends rows as JSON; whole sends one record',
      )
        .choices(['lines', 'json', 'jsonl', 'csv', 'whole'])
        .default('lines'),
    )
    .option(
      '--input-encoding <name>',
      'encoding of the text, or binary to change no byte',
      parseInputEncoding,
      'auto',
    )
    .option(
      '-D, --delimiter <text>',
      'end records at this text instead of at line ends, such as \\0; in CSV, end cells at it',
      parseDelimiter,
    )
    .option(
      '-K, --key-separator <text>',
      'split each line into key and value at this text, such as \\t',
      parseDelimiter,
    )
    .option('-k, --key <text>', 'key for every record that has none')
    .option('-H, --header <name=value>', 'header for every record, repeatable', collectEach(parseHeader))
    .option('-p, --partition <n>', 'send to this partition', parseWholeNumber)
    .addOption(
      new Option('--keep-partition', 'send each JSON record to the partition that it names').conflicts(
        'partition',
      ),
    )
    .option('--idempotent', 'use an idempotent producer, so that retries cannot duplicate records')
    .option('-Z, --null-on-empty', 'send empty values as null (tombstones)')
    .option('--skip-empty', 'omit empty lines')
    .option(
      '--skip <n>',
      'omit the first n lines or records, to resume or to drop a header',
      parseWholeNumber,
    )
  withAliases(withWriterSchemaFlags(withCodecFlags(withDeliveryFlags(withCsvFlags(command)))), {
    '--tombstone': '--null-on-empty',
  }).action((named: string | undefined, flags: ProduceFlags) => run(context, command, named, flags))
}
