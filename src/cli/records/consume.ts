/**
 * `sluice consume TOPIC…`: prints records, standalone or as a member of a consumer group.
 *
 * Without `--follow`, it prints the records that exist at startup. With a group, it commits after printing.
 */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { EARLIEST, LATEST, type Position } from '../../admin-tools/records/positions.ts'
import type { ConsumerRecord } from '../../client/index.ts'
import type { Cluster } from '../../client/internal.ts'
import { printRecord, type RecordCodecs } from '../../formats/record-json.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { type CliContext, describeError, stopOnSignal, withCluster } from '../context.ts'
import { withAliases, withConnectionFlags, withPlanFlags } from '../grammar/flags.ts'
import { collectNumbers, collectText } from '../grammar/repetition.ts'
import { parseWholeNumber } from '../grammar/values.ts'
import { confirmGroupReading, fetchOwnMetadata } from '../groups/group-reading.ts'
import { escapeControls, type OutputFormat, printNotes, warn } from '../output.ts'
import type { ConnectionFlags } from '../profile.ts'
import { perSecond, withProgress } from '../progress.ts'
import type { PlanFlags } from '../safeguards.ts'
import { UnfinishedWork } from '../unfinished-work.ts'
import { ConsumeAccount } from './consume-account.ts'
import { type CodecFlags, codecsOf, withCodecFlags } from './field-codec.ts'
import { POSITION_HELP, parsePosition, splitRange, timePosition } from './positions.ts'
import { compileFormat, FORMAT_HELP } from './record-format.ts'
import { readRecords } from './record-reader.ts'
import { type SearchFlags, withSearch, withSearchFlags } from './search.ts'

interface ConsumeFlags extends PlanFlags, ConnectionFlags, CodecFlags, SearchFlags {
  readonly output: OutputFormat | 'json-array'
  readonly topic?: string[]
  readonly fromBeginning?: boolean
  readonly offset?: string
  readonly until?: string
  readonly timestamp?: string
  readonly partition?: number[]
  readonly group?: string
  readonly format: string
  readonly follow?: boolean
  readonly max?: number
  readonly isolationLevel: 'read_committed' | 'read_uncommitted'
  readonly readCommitted?: boolean
}

const OUTPUTS = ['table', 'json', 'jsonl', 'json-array']

function positionOf(flag: string, text: string, nowMs: number): Position {
  const position = parsePosition(text, nowMs)
  if (position === null) throw new Error(`${flag} ${text}: expected ${POSITION_HELP}`)
  return position
}

function endOf({ offset = '', until, group, follow }: ConsumeFlags, nowMs: number): Position | undefined {
  const [, end] = splitRange(offset)
  if (end !== undefined && until !== undefined) throw new Error('both --offset and --until name an end')
  const text = until ?? end
  if (text === undefined) return undefined
  if (follow || group !== undefined) throw new Error('an end cannot be combined with --follow or --group')
  return positionOf(until === undefined ? '--offset' : '--until', text, nowMs)
}

function startOf({ offset, timestamp, fromBeginning, follow }: ConsumeFlags, nowMs: number): Position {
  if (offset !== undefined) return positionOf('--offset', splitRange(offset)[0], nowMs)
  if (timestamp !== undefined) return timePosition(timestamp, nowMs)
  return follow && !fromBeginning ? LATEST : EARLIEST
}

async function asText(record: ConsumerRecord, codecs: RecordCodecs): Promise<ConsumerRecord> {
  const { topic, partition, offset, key, value } = record
  try {
    return {
      ...record,
      key: key && (await codecs.key.toText(key, topic)),
      value: value && (await codecs.value.toText(value, topic)),
    }
  } catch (error) {
    throw new Error(`${topic}-${partition} at offset ${offset}: ${describeError(error)}`)
  }
}

/** A big-endian long starts with a zero too, but rarely continues with a plausible id. */
function hasSchemaId(value: Buffer | null): boolean {
  return value !== null && value.length > 5 && value.readUInt16BE(0) === 0 && value.readUInt32BE(1) > 0
}

class RecordPrinter {
  count = 0
  readonly account: ConsumeAccount
  readonly #terminal: Terminal
  readonly #output: ConsumeFlags['output']
  readonly #codecs: RecordCodecs
  /** The fields that are printed as bytes, until the user has been told how to decode them. */
  #rawFields: ('key' | 'value')[]
  readonly #format: ReturnType<typeof compileFormat>

  constructor(terminal: Terminal, flags: ConsumeFlags, codecs: RecordCodecs) {
    this.account = new ConsumeAccount(flags)
    this.#terminal = terminal
    this.#output = flags.output
    this.#codecs = codecs
    this.#rawFields = (['key', 'value'] as const).filter((field) => flags[`${field}Encoding`] === 'raw')
    this.#format = compileFormat(flags.format, terminal.outputIsTerminal, (placeholder) =>
      warn(terminal, `--format has no placeholder ${placeholder}; sluice consume --help lists them`),
    )
  }

  async print(records: readonly ConsumerRecord[]): Promise<void> {
    const countBefore = this.count
    let text = ''
    try {
      for (const stored of records) {
        for (const field of this.#rawFields) if (hasSchemaId(stored[field])) this.#hint(stored.topic, field)
        const record = await asText(stored, this.#codecs)
        if (this.#output === 'table') text += this.#format(record, stored)
        else if (this.#output === 'json-array')
          text += `${this.count === 0 ? '[' : ','}\n${this.#json(record)}`
        else text += `${this.#json(record)}\n`
        this.count++
      }
    } finally {
      // The records before one that cannot be decoded are printed too.
      await this.#terminal.write(Buffer.from(text, this.#output === 'table' ? 'latin1' : 'utf8'))
      this.account.onPrinted(records.slice(0, this.count - countBefore))
    }
  }

  /** After a failure the array stays open, so that it cannot be taken for all the records. */
  async finish(): Promise<void> {
    if (this.#output === 'json-array') await this.#terminal.write(this.count === 0 ? '[]\n' : '\n]\n')
  }

  #hint(topic: string, field: 'key' | 'value'): void {
    this.#rawFields = this.#rawFields.filter((other) => other !== field)
    warn(
      this.#terminal,
      `${field}s of ${topic} seem to have a schema; --${field}-encoding readable decodes them`,
    )
  }

  #json(record: ConsumerRecord): string {
    return escapeControls(printRecord(record, this.#codecs))
  }
}

async function consume(
  context: CliContext,
  cluster: Cluster,
  topics: string[],
  flags: ConsumeFlags,
): Promise<void> {
  const { terminal, world } = context
  const { group, partition: partitions, follow = false, max } = flags
  const start = startOf(flags, world.clock.wallMs())
  const end = endOf(flags, world.clock.wallMs())
  // Seeking would move the committed offsets of the whole group.
  if (group !== undefined && (partitions !== undefined || (start !== EARLIEST && start !== LATEST)))
    throw new Error('--group cannot be combined with --partition, --offset or --timestamp')
  // Printing is what the user has asked for, and continuing one's own group is too common for a question.
  const metadata = group === undefined ? undefined : await fetchOwnMetadata(cluster, group)
  if (metadata === undefined)
    await confirmGroupReading(terminal, cluster, topics, { ...flags, execute: true })
  if (flags.dryRun) return

  const printer = new RecordPrinter(context.terminal, flags, await codecsOf(flags, context))
  const { account } = printer
  const stop = stopOnSignal(context, () => account.lines())
  let isOutputOpen = true
  // Leave the group, or the next member would wait for this one's session to expire.
  terminal.onOutputClosed?.(() => {
    isOutputOpen = false
    stop.abort()
  })

  let isJoining = group !== undefined
  await withSearch(context, flags, (search) => {
    const status = (elapsedMs: number): string | null => {
      if (isJoining) return `Joining group ${group}`
      if (search !== null) return search.status(printer.count, elapsedMs)
      return terminal.outputIsFile
        ? `${printer.count} records, ${perSecond(printer.count, elapsedMs)}/s`
        : null
    }
    return withProgress(context, status, (redraw) =>
      readRecords(cluster, {
        ...{ topics, partitions, start, end, group, follow, max, signal: stop.signal },
        isolation: flags.readCommitted ? 'read_committed' : flags.isolationLevel,
        select: search?.select,
        onAssigned() {
          isJoining = false
          redraw()
        },
        onRange(starts, ends) {
          account.onRange(starts, ends)
          search?.onRange(starts, ends)
        },
        metadata,
        onCommitted: () => account.onCommitted(),
        onRecords: (records) => printer.print(records).then(() => isOutputOpen),
      }),
    )
  }).catch((error: unknown) => {
    throw printer.count === 0 ? error : new UnfinishedWork(error, account.lines())
  })
  if (!isOutputOpen) return
  await printer.finish()
  // A signal is the ordinary end of --follow.
  if (stop.signal.aborted && !follow)
    printNotes(terminal, [`sluice: stopped by ${stop.signal.reason}`, ...account.lines()])
}

/** In kcat and rpk, `-o` is the offset. No offset is spelled like an output format, so it can be both. */
function outputOrOffsetOption(command: Command, { world }: CliContext): Option {
  return new Option(
    '-o, --output <format>',
    'json and jsonl print a line per record, json-array one document',
  )
    .choices(OUTPUTS)
    .default('table')
    .argParser((text: string, before: string) => {
      if (OUTPUTS.includes(text)) return text
      if (parsePosition(splitRange(text)[0], world.clock.wallMs()) === null)
        throw new InvalidArgumentError(`expected ${OUTPUTS.join(', ')} or an offset.`)
      command.parseOptions([`--offset=${text}`])
      return before
    })
}

export function addConsumeCommand(parent: Command, context: CliContext): void {
  const command = parent.command('consume [topic...]').description('print the records of topics')
  withPlanFlags(withConnectionFlags(command, context), 'read the records, which is the default')
    .usage('[options] <topic...>')
    .addOption(outputOrOffsetOption(command, context))
    .option('-b, --from-beginning', 'start at the earliest offset, which is the default without --follow')
    .option('--offset <position>', `start at ${POSITION_HELP}; START:END also sets --until`)
    .option('--until <position>', 'stop each partition before this position')
    .option(
      '--timestamp <time>',
      'start at this time: a date, an age such as 1h, or seconds or ms since 1970',
    )
    .option(
      '-p, --partition <numbers>',
      'read only these partitions, separated by commas; repeatable',
      collectNumbers,
    )
    .option('-g, --group <id>', 'join this consumer group, start at its offsets and commit')
    .option('-f, --format <text>', 'record format; see below', '%v\\n')
    .option('-F, --follow', 'wait for new records; starts at the end by default')
    .option('-n, --max <n>', 'exit after this many records', parseWholeNumber)
    .addOption(
      new Option('--isolation-level <level>', 'read_committed skips records of open and aborted transactions')
        .choices(['read_committed', 'read_uncommitted'])
        .default('read_uncommitted'),
    )
    .addOption(
      new Option('--read-committed', 'same as --isolation-level read_committed').conflicts('isolationLevel'),
    )
    .addOption(new Option('-t, --topic <name>').argParser(collectText).hideHelp())
    .addOption(new Option('-J').implies({ output: 'jsonl' }).hideHelp())
    .addOption(new Option('-e, --exit').conflicts('follow').hideHelp())
    .addHelpText('after', FORMAT_HELP)
  withAliases(withCodecFlags(withSearchFlags(command)), {
    '-G': '--group',
    '-c': '--max',
    '--num': '--max',
    '--max-messages': '--max',
    '--partitions': '--partition',
  }).action((named: string[], flags: ConsumeFlags) => {
    const topics = [...named, ...(flags.topic ?? [])]
    const address = topics.find((topic) => /:\d+$/.test(topic))
    if (topics.length === 0) command.error("error: missing required argument 'topic'")
    if (address !== undefined)
      command.error(
        `error: ${address} is not a topic; -b means --from-beginning, and --bootstrap names brokers`,
      )
    return withCluster(context, flags, (cluster) => consume(context, cluster, topics, flags))
  })
}
