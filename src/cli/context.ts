/**
 * The options, argument parsers and error handling that the commands share.
 *
 * A failure prints one line to standard error and sets exit code 1.
 */
import { type Command, InvalidArgumentError, Option } from 'commander'
import { ClientError } from '../client/client-error.ts'
import { type ClientWorld, Cluster } from '../client/cluster.ts'
import type { Terminal } from '../runtime/terminal.ts'
import type { EndpointAccess } from '../security/sasl/oauth-endpoint.ts'
import { escapeControls, type OutputFormat } from './output.ts'
import { BOOTSTRAP_DEFAULT, type ConnectionFlags, connectionOptions } from './profile.ts'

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

/** Adds the connection flags and `-o` to a command. */
export function withClusterFlags(command: Command, context: CliContext): Command {
  const preset = context.terminal.environment.SLUICE_BOOTSTRAP ?? BOOTSTRAP_DEFAULT
  return command
    .option('--bootstrap <host:port>', `bootstrap brokers, separated by commas (default: ${preset})`)
    .option('--command-config <file>', "Kafka's client properties, for TLS and SASL")
    .option('--profile <name>', 'client properties from ~/.config/sluice/profiles/NAME.properties')
    .addOption(outputOption())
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

/** Parses a date, or milliseconds since 1970. */
export function parseTime(text: string): bigint {
  const isNumber = /^\d+$/.test(text)
  const ms = isNumber ? Number(text) : Date.parse(text)
  if (!Number.isFinite(ms) || !(isNumber || containsYear(text, ms)))
    throw new Error(`"${text}" is neither a date nor milliseconds since 1970`)
  return BigInt(ms)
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
  work: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  let cluster: Cluster | null = null
  try {
    const { world, terminal } = context
    const options = await connectionOptions(flags, terminal.environment, { readFile: () => null, ...world })
    cluster = new Cluster(world, {
      ...options,
      clientId: 'sluice-cli',
      retryMs: RETRY_MS,
    })
    await work(cluster)
  } catch (error) {
    fail(context.terminal, error)
  } finally {
    await cluster?.close()
  }
}

/** Prints the error and sets the exit code. */
export function fail(terminal: Terminal, error: unknown): void {
  if (error instanceof ClientError)
    terminal.writeError(
      `sluice: ${error.message.split('\n').map(escapeControls).join('\n')}${error.message.includes(error.code) ? '' : ` (${error.code})`}\n`,
    )
  else if (error instanceof Error) terminal.writeError(`sluice: ${error.message}\n`)
  else terminal.writeError(`sluice: ${String(error)}\n`)
  terminal.setExitCode(1)
}
