/**
 * Starts the processes of all tests and benchmarks. `execute` and its variants run a command to its end, and `launch` starts
 * a long-lived process. Options are those of Node.js, so `env` replaces the whole environment. Output has no size limit.
 */
import {
  type ChildProcess,
  type ExecFileOptions,
  execFile,
  type SpawnOptions,
  type SpawnSyncOptions,
  spawn,
  spawnSync,
} from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { createInterface, type Interface } from 'node:readline'
import { within } from './wait.ts'

/** A program and its arguments. */
export type Command = readonly string[]
type ExecuteOptions = ExecFileOptions & { readonly input?: string }

export interface Outcome {
  /** Null if a signal ended the process. */
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  readonly stdout: string
  readonly stderr: string
  /** Both streams. */
  readonly output: string
}

export interface Launched extends AsyncDisposable {
  readonly child: ChildProcess
  /** Also waits for the descendants that have inherited a captured stream. */
  readonly exited: Promise<Outcome>
  isRunning(): boolean
  stderr(): string
  /** Both streams so far, in the order of arrival. */
  output(): string
  /** Reads the lines of standard output from now on. */
  lines(): Interface
  /** Resolves to the first matching line of standard output. Rejects if the process exits without one. */
  line(pattern: RegExp, timeoutMs?: number): Promise<RegExpExecArray>
  /** Like `line`, but searches the whole text of both streams. */
  printed(wanted: RegExp | string, timeoutMs?: number): Promise<RegExpExecArray>
  /** Signals the process, or its group if it is `detached`, and waits for the exit. Disposal sends SIGKILL. */
  kill(signal: NodeJS.Signals): Promise<Outcome>
}

const TEXT = { encoding: 'utf8', maxBuffer: Number.POSITIVE_INFINITY } as const
const running = new Set<Launched>()

/** Kills the launched processes that a failed test or script has left behind. */
export function killLeftovers(): void {
  for (const launched of running) void launched.kill('SIGKILL')
}
process.on('exit', killLeftovers)

function requireSuccess(command: Command, outcome: Outcome): string {
  if (outcome.code === 0) return outcome.stdout
  const message = `${command.join(' ')} exited with ${outcome.code ?? outcome.signal}:\n${outcome.output}`
  throw Object.assign(new Error(message), { stderr: outcome.stderr })
}

/** Resolves to the outcome, also of a command that fails. Without `input`, standard input stays open. */
export function tryExecute([program = '', ...args]: Command, options: ExecuteOptions = {}): Promise<Outcome> {
  return new Promise((resolve) => {
    const child = execFile(program, args, { ...options, ...TEXT }, (error, stdout, errors) => {
      const stderr = child.pid === undefined ? String(error) : errors
      resolve({ code: child.exitCode, signal: child.signalCode, stdout, stderr, output: stdout + stderr })
    })
    // A command may exit before it reads its input. Its outcome then says why.
    if (options.input !== undefined) child.stdin?.on('error', () => {}).end(options.input)
  })
}

/** Resolves to the standard output. Rejects with all output if the command fails. */
export async function execute(command: Command, options: ExecuteOptions = {}): Promise<string> {
  return requireSuccess(command, await tryExecute(command, options))
}

export function tryExecuteSync([program = '', ...args]: Command, options: SpawnSyncOptions = {}): Outcome {
  const result = spawnSync(program, args, { ...TEXT, ...options })
  const stdout = String(result.stdout ?? '')
  const stderr = String(result.stderr ?? result.error ?? '')
  return { code: result.status, signal: result.signal, stdout, stderr, output: stdout + stderr }
}

export function executeSync(command: Command, options: SpawnSyncOptions = {}): string {
  return requireSuccess(command, tryExecuteSync(command, options))
}

/** For binary output. Latin-1 maps each byte to one character and back. */
export function executeForBytes(command: Command, options: Omit<SpawnSyncOptions, 'input'> = {}): Buffer {
  return Buffer.from(executeSync(command, { ...options, encoding: 'latin1' }), 'latin1')
}

function signalGroup(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-pid, signal)
  } catch (error) {
    // The group's last process may just have exited.
    if (error.code !== 'ESRCH') throw error
  }
}

/** Captures the streams that `stdio` leaves as pipes. */
export function launch([program = '', ...args]: Command, options: SpawnOptions = {}): Launched {
  const child = spawn(program, args, options)
  const { pid } = child
  if (pid === undefined) {
    child.once('error', (error) => console.error(error.message))
    throw new Error(`Cannot start ${program}. Check that it is installed and on the PATH.`)
  }

  const captured = { stdout: '', stderr: '', output: '' }
  const changes = new EventEmitter()
  for (const name of ['stdout', 'stderr'] as const)
    child[name]?.setEncoding('utf8').on('data', (text: string) => {
      captured[name] += text
      captured.output += text
      changes.emit('change')
    })
  const exited = once(child, 'close').then(([code, signal]) => {
    running.delete(launched)
    changes.emit('change')
    return { code, signal, ...captured }
  })

  // Reacts to events instead of polling, because benchmarks measure the time to the first line.
  async function search(pattern: RegExp, texts: () => string[]): Promise<RegExpExecArray> {
    for (; ; await once(changes, 'change')) {
      const match = texts()
        .map((text) => pattern.exec(text))
        .find(Boolean)
      if (match) return match
      if (!running.has(launched)) throw new Error(`It exited with code ${child.exitCode ?? child.signalCode}`)
    }
  }
  const waitFor = (pattern: RegExp, texts: () => string[], timeoutMs = Number.POSITIVE_INFINITY) =>
    within(search(pattern, texts), timeoutMs).catch(({ message }) => {
      // Omits the arguments and the pattern, which a test could mistake for the output that it expects.
      throw new Error(`${program} did not print the awaited text. ${message}: ${captured.output}`, {
        cause: pattern,
      })
    })

  const launched: Launched = {
    child,
    exited,
    isRunning: () => child.exitCode === null && child.signalCode === null,
    stderr: () => captured.stderr,
    output: () => captured.output,
    lines: () => createInterface(child.stdout),
    line: (pattern, timeoutMs) => waitFor(pattern, () => captured.stdout.split('\n').slice(0, -1), timeoutMs),
    printed(wanted, timeoutMs) {
      const pattern = typeof wanted === 'string' ? new RegExp(RegExp.escape(wanted)) : wanted
      return waitFor(pattern, () => [captured.output], timeoutMs)
    },
    kill(signal) {
      if (!options.detached) child.kill(signal)
      else if (running.has(launched)) signalGroup(pid, signal)
      return exited
    },
    async [Symbol.asyncDispose]() {
      await launched.kill('SIGKILL')
    },
  }
  running.add(launched)
  return launched
}
