/**
 * The options, argument parsers and error handling that the commands share.
 *
 * A failure prints one line to standard error and sets exit code 1.
 */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { ClientError } from '../client/index.ts'
import { type ClientWorld, Cluster, type ClusterOptions } from '../client/internal.ts'
import { messageOf } from '../common/errors.ts'
import { limits } from '../runtime/limits.ts'
import type { Terminal } from '../runtime/terminal.ts'
import type { EndpointAccess } from '../security/sasl/oauth-endpoint.ts'
import { escapeControls, type OutputFormat } from './output.ts'
import { BOOTSTRAP_DEFAULT, type ConnectionFlags, connectionOptions, reportFallback } from './profile.ts'

/** A simulated world has neither HTTP nor files. */
export type CliWorld = ClientWorld & Partial<EndpointAccess>

export interface CliContext {
  readonly terminal: Terminal
  readonly world: CliWorld
}

export interface ClusterFlags extends ConnectionFlags {
  readonly output: OutputFormat
}

/** Long enough for a broker restart, and short enough to report a wrong address promptly. */
const RETRY_MS = 5_000

/** A hidden option that sets the same value as `target`. */
class Alias extends Option {
  readonly #attribute: string

  constructor(flags: string, target: Option) {
    super(flags)
    this.#attribute = target.attributeName()
    if (target.parseArg !== undefined) this.argParser(target.parseArg)
    this.hideHelp()
  }

  override attributeName(): string {
    return this.#attribute
  }
}

/** Accepts the spellings of kcat, rpk and Kafka's scripts. `aliases` maps each to an option that `command` has. */
export function withAliases(command: Command, aliases: Readonly<Record<string, string>>): Command {
  for (const [alias, long] of Object.entries(aliases)) {
    const target = command.options.find((option) => option.long === long)
    if (target === undefined) throw new Error(`${command.name()} has no option ${long}`)
    command.addOption(new Alias(target.required ? `${alias} <value>` : alias, target))
  }
  return command
}

export function withConnectionFlags(command: Command, context: CliContext): Command {
  const preset = context.terminal.environment.SLUICE_BOOTSTRAP ?? BOOTSTRAP_DEFAULT
  command
    .option('--bootstrap <host:port>', `bootstrap brokers, separated by commas (default: ${preset})`)
    .option('--command-config <file>', "Kafka's client properties, for TLS and SASL")
    .option('--profile <name>', 'client properties from ~/.config/sluice/profiles/NAME.properties')
  return withAliases(command, { '--bootstrap-server': '--bootstrap', '--brokers': '--bootstrap' })
}

/** Adds the connection flags and `-o` to a command. */
export function withClusterFlags(command: Command, context: CliContext): Command {
  return withConnectionFlags(command, context).addOption(outputOption())
}

/** Every command that has a plan takes both flags, so that a script need not know the command's default. */
export function withPlanFlags(command: Command, executeHelp: string): Command {
  return command
    .option('--execute', executeHelp)
    .addOption(new Option('--dry-run', 'only print the plan').conflicts('execute'))
}

export function outputOption(): Option {
  return new Option('-o, --output <format>', 'output format')
    .choices(['table', 'json', 'jsonl'])
    .default('table')
}

export function parseWholeNumber(text: string): number {
  const value = Number(text)
  // Number('') is 0, so check the text as well.
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(value))
    throw new InvalidArgumentError('expected a non-negative integer.')
  return value
}

export function parseNumberList(text: string): number[] {
  return text.split(',').map((part) => parseWholeNumber(part.trim()))
}

const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 } as const

/** Parses `7d` or `1h30m`. Returns null for any other text, such as a number without a unit. */
export function durationMs(text: string): number | null {
  if (!/^(\d{1,15}(\.\d+)?(ms|[smhdw]))+$/.test(text)) return null
  let sum = 0
  for (const [, amount, unit] of text.matchAll(/([\d.]+)([a-z]+)/g))
    sum += Number(amount) * UNIT_MS[unit as keyof typeof UNIT_MS]
  return Math.round(sum)
}

/** Parses `10MB` (powers of 1000) or `1GiB` (powers of 1024). Returns null for any other text. */
export function sizeBytes(text: string): number | null {
  const [, amount, prefix = '', binary] = /^(\d{1,15}(?:\.\d+)?) ?(?:([kmgt])(i?))?b$/i.exec(text) ?? []
  if (amount === undefined) return null
  const exponent = ['', 'k', 'm', 'g', 't'].indexOf(prefix.toLowerCase())
  return Math.round(Number(amount) * (binary ? 1_024 : 1_000) ** exponent)
}

/** Parses a date, or seconds or milliseconds since 1970. Given `nowMs`, it also parses an age such as `1h`. */
export function parseTime(text: string, nowMs?: number): bigint {
  const ageMs = durationMs(text.replace(/^-/, ''))
  if (ageMs !== null && nowMs !== undefined) return BigInt(Math.max(0, Math.floor(nowMs - ageMs)))
  // `date +%s` prints ten digits. As milliseconds they would be in early 1970, and select every record.
  if (/^\d{10}$/.test(text)) return BigInt(text) * 1_000n
  if (/^\d{16,}$/.test(text)) throw new Error(`"${text}" has too many digits for milliseconds since 1970`)
  if (/^\d+$/.test(text)) return BigInt(text)
  if (/^\d\d?([./-])\d\d?\1\d+/.test(text))
    throw new Error(`"${text}" could start with the day or the month; write YYYY-MM-DD`)
  const ms = Date.parse(text)
  if (!Number.isFinite(ms) || !containsYear(text, ms))
    throw new Error(`"${text}" is neither a date nor milliseconds since 1970`)
  // ListOffsets gives negative timestamps special meanings.
  return BigInt(Math.max(0, ms))
}

/**
 * Date.parse assumes 2001 if the text has no year. "-1", which means "latest" to Kafka's tools, would then
 * select the earliest record.
 */
function containsYear(text: string, ms: number): boolean {
  const year = new Date(ms).getUTCFullYear()
  // Around New Year, the local year can differ from the UTC year.
  return !text.startsWith('-') && [year - 1, year, year + 1].some((near) => text.includes(String(near)))
}

/** Collects repeated `key=value` options. */
export function collectPair(
  text: string,
  before: Readonly<Record<string, string>> | undefined,
): Record<string, string> {
  const equals = text.indexOf('=')
  if (equals <= 0) throw new InvalidArgumentError('expected key=value.')
  return { ...before, [text.slice(0, equals)]: text.slice(equals + 1) }
}

export function collectText(text: string, before: readonly string[] | undefined): string[] {
  return [...(before ?? []), text]
}

/** Connects to the cluster, runs `work`, reports any failure and disconnects. */
export async function withCluster(
  context: CliContext,
  flags: ConnectionFlags,
  work: (cluster: Cluster, options: ClusterOptions) => Promise<void>,
): Promise<void> {
  let cluster: Cluster | null = null
  try {
    const { world, terminal } = context
    const options = await connectionOptions(
      flags,
      terminal.environment,
      { readFile: () => null, ...world },
      (fallback) => reportFallback(terminal, fallback),
    )
    cluster = new Cluster(world, {
      ...options,
      clientId: 'sluice-cli',
      retryMs: RETRY_MS,
    })
    await work(cluster, options)
  } catch (error) {
    fail(context.terminal, error)
  } finally {
    await cluster?.close()
  }
}

export function describeError(error: unknown): string {
  if (error instanceof ClientError && !error.message.includes(error.code))
    return `${error.message} (${error.code})`
  return messageOf(error)
}

/** Prints the error and sets the exit code. */
export function fail(terminal: Terminal, error: unknown): void {
  terminal.writeError(`sluice: ${describeError(error).replace(/[^\n]+/g, escapeControls)}\n`)
  terminal.setExitCode(1)
}

const FILE_PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file',
  EISDIR: 'it is a directory',
  EACCES: 'permission denied',
}

/** Reads a file, or standard input for `-`. */
export async function* readSource(
  terminal: Terminal,
  path: string,
  signal?: AbortSignal,
): AsyncGenerator<Buffer> {
  try {
    yield* path === '-' ? terminal.readInput(signal) : terminal.readFile(path, signal)
  } catch (error) {
    const problem = FILE_PROBLEMS[(error as NodeJS.ErrnoException).code ?? ''] ?? describeError(error)
    throw new Error(`cannot read ${path === '-' ? 'standard input' : path}: ${problem}`, { cause: error })
  }
}

/**
 * Aborts with the signal's name on the first SIGINT or SIGTERM, so that the command can finish its work in flight. A
 * later signal exits at once.
 */
export function stopOnSignal({ terminal, world }: CliContext): AbortController {
  const stop = new AbortController()
  let firstMs: number | null = null
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    terminal.onSignal(signal, () => {
      const nowMs = world.clock.monotonicMs()
      firstMs ??= nowMs
      // npm forwards the signal that the terminal has already sent to the whole process group.
      if (nowMs - firstMs > limits.duplicateSignalMs) terminal.exit(SIGNAL_EXIT_CODES[signal])
      stop.abort(signal)
    })
  return stop
}

/** As a shell reports a process that the signal ended. */
export const SIGNAL_EXIT_CODES = { SIGINT: 130, SIGTERM: 143 } as const
