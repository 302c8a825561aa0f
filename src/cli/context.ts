/**
 * The options, argument parsers and error handling that the commands share.
 *
 * A failure prints its cause to standard error and sets the exit code of its kind.
 */

import { LOGIN_HINT } from '../admin-tools/login-hint.ts'
import { ClientError } from '../client/index.ts'
import { type ClientWorld, Cluster, type ClusterOptions } from '../client/internal.ts'
import { formatAddress } from '../common/address.ts'
import { messageOf } from '../common/errors.ts'
import { limits } from '../runtime/limits.ts'
import type { Terminal } from '../runtime/terminal.ts'
import type { EndpointAccess } from '../security/sasl/oauth-endpoint.ts'
import { EXIT_CODES, failureJson, failureKindOf, wantsJson } from './failures.ts'
import { CLEAR_LINE, escapeControls, type OutputFormat, warn } from './output.ts'
import { type ConnectionFlags, connectionOptions, reportFallback } from './profile.ts'
import { SIGNAL_EXIT_CODES, STOP_SIGNALS, Stopped, UnfinishedWork } from './unfinished-work.ts'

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

/** Reads the brokers' addresses and the login from the flags, the variables and the client properties. */
export function readConnection(
  { terminal, world }: CliContext,
  flags: ConnectionFlags,
  onFallback?: Parameters<typeof connectionOptions>[3],
): ReturnType<typeof connectionOptions> {
  return connectionOptions(flags, terminal.environment, { readFile: () => null, ...world }, onFallback)
}

/** Each fork of the cluster finds the tunnel again, and the user reads of it once. */
function tunnelNotice(terminal: Terminal, unusableAddresses: Set<string>): ClusterOptions['onTunnel'] {
  return ({ address, unusable }) => {
    if (unusableAddresses.size === 0)
      warn(
        terminal,
        `the advertised address ${formatAddress(unusable)} is unreachable or leads to another cluster, so all requests go through ${formatAddress(address)}`,
      )
    unusableAddresses.add(formatAddress(unusable))
  }
}

/** Connects to the cluster, runs `work`, reports any failure and disconnects. `unusableAddresses` are advertised ones that a tunnel avoids. */
export async function withCluster(
  context: CliContext,
  flags: ConnectionFlags,
  work: (cluster: Cluster, options: ClusterOptions, unusableAddresses: ReadonlySet<string>) => Promise<void>,
): Promise<void> {
  let cluster: Cluster | null = null
  try {
    const { world, terminal } = context
    const options = await readConnection(context, flags, (fallback) => reportFallback(terminal, fallback))
    const unusableAddresses = new Set<string>()
    cluster = new Cluster(world, {
      ...options,
      clientId: 'sluice-cli',
      retryMs: RETRY_MS,
      onTunnel: tunnelNotice(terminal, unusableAddresses),
    })
    await work(cluster, options, unusableAddresses)
  } catch (error) {
    fail(context.terminal, error)
  } finally {
    await cluster?.close()
  }
}

export function describeError(error: unknown): string {
  if (error instanceof UnfinishedWork) return [describeError(error.cause), ...error.account].join('\n')
  if (error instanceof ClientError && !error.message.includes(error.code))
    return `${error.message} (${error.code})`
  if (/http:\/\/.*socket hang up/.test(messageOf(error)))
    return `${messageOf(error)}\nA service with TLS closes plain connections. If it has TLS, write its URL with https://.`
  const isUnauthenticated = error instanceof Error && 'status' in error && error.status === 401
  return isUnauthenticated ? `${error.message}\n${LOGIN_HINT}` : messageOf(error)
}

/** Prints the error and sets the exit code. */
export function fail(terminal: Terminal, error: unknown): void {
  const isUnfinished = error instanceof UnfinishedWork
  // A progress line may be left.
  const start = isUnfinished && terminal.errorIsTerminal ? CLEAR_LINE : ''
  const message = describeError(error)
  const text = wantsJson(terminal)
    ? failureJson(error, message)
    : `sluice: ${message.replace(/[^\n]+/g, escapeControls)}\n`
  terminal.writeError(start + text)

  const signal = isUnfinished && error.cause instanceof Stopped ? error.cause.signal : null
  terminal.setExitCode(signal === null ? EXIT_CODES[failureKindOf(error)] : SIGNAL_EXIT_CODES[signal])
  if (signal !== null) terminal.endBySignal?.(signal)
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
 * later signal prints the `account` of that work, and exits at once.
 */
export function stopOnSignal(
  { terminal, world }: CliContext,
  account?: () => readonly string[],
): AbortController {
  const stop = new AbortController()
  let firstMs: number | null = null
  for (const signal of STOP_SIGNALS)
    terminal.onSignal(signal, () => {
      const nowMs = world.clock.monotonicMs()
      firstMs ??= nowMs
      // npm forwards the signal that the terminal has already sent to the whole process group.
      if (nowMs - firstMs > limits.duplicateSignalMs) {
        if (account !== undefined) fail(terminal, new UnfinishedWork(`stopped by ${signal}`, account()))
        terminal.exit(SIGNAL_EXIT_CODES[signal])
      }
      stop.abort(signal)
    })
  return stop
}
