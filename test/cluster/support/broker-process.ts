/** Runs the built broker as a process, on a free port and with its own data directory. */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

export const PROGRAM = resolve(import.meta.dirname, '../../../bin/sluice.js')
const START_MS_MAX = 30_000

export interface BrokerOptions {
  /** Not deleted on close. Defaults to a temporary directory, which is. */
  readonly dataDirectory?: string
  readonly host?: string
  readonly port?: number
  /** A controller-only node, without a client listener. */
  readonly isController?: boolean
  /** A command prefix, such as `ip netns exec NAME`. */
  readonly launcher?: readonly string[]
  /** The entry point of another build. */
  readonly program?: string | undefined
  /** Kills the process. */
  readonly signal?: AbortSignal
  /** How long the start may take. */
  readonly startMsMax?: number | undefined
  readonly settings?: Readonly<Record<string, string>>
  readonly arguments?: readonly string[]
}

export interface BrokerProcess {
  readonly port: number
  readonly bootstrap: string
  readonly dataDirectory: string
  readonly process: ChildProcess
  /** Its standard error so far. */
  readonly errors: () => string
  /** Sends a signal and waits for the process to exit. */
  kill(signal: NodeJS.Signals): Promise<number | null>
  /** Shuts down gracefully and deletes the temporary directory. */
  close(): Promise<void>
}

/** Without the initial delay, a group's first rebalance completes immediately. */
const TEST_SETTINGS = { 'group.initial.rebalance.delay.ms': '0' }

function exited(child: ChildProcess): Promise<number | null> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve(child.exitCode)
  return new Promise((done) => child.once('exit', (code) => done(code)))
}

export async function startBroker(options: BrokerOptions = {}): Promise<BrokerProcess> {
  const dataDirectory = options.dataDirectory ?? mkdtempSync(join(tmpdir(), 'sluice-test-'))
  const settings = { ...TEST_SETTINGS, ...options.settings }
  const host = options.host ?? '127.0.0.1'
  const [command = process.execPath, ...prefix] = [...(options.launcher ?? []), process.execPath]
  const child = spawn(
    command,
    [
      ...prefix,
      options.program ?? PROGRAM,
      'start',
      ...(options.isController === true || 'listeners' in settings
        ? []
        : ['--listen', `${host}:${options.port ?? 0}`]),
      ...['--data-dir', dataDirectory],
      ...Object.entries(settings).flatMap(([key, value]) => ['--set', `${key}=${value}`]),
      ...(options.arguments ?? []),
    ],
    { stdio: ['ignore', 'pipe', 'pipe'] },
  )
  options.signal?.addEventListener('abort', () => child.kill('SIGKILL'))
  let output = ''
  let errors = ''
  child.stderr?.on('data', (chunk: Buffer) => (errors += chunk.toString()))
  const { startMsMax = START_MS_MAX } = options
  const port = await new Promise<number>((done, fail) => {
    const expire = setTimeout(() => {
      fail(new Error(`The broker did not listen within ${startMsMax} ms: ${errors}`))
      child.kill('SIGKILL')
    }, startMsMax)
    child.stdout?.on('data', (chunk: Buffer) => {
      output += chunk.toString()
      const match = /listening on .*:(\d+)\n|takes part in the quorum\n/.exec(output)
      if (match === null) return
      clearTimeout(expire)
      done(Number(match[1] ?? 0))
    })
    child.once('exit', (code) => {
      clearTimeout(expire)
      fail(new Error(`The broker exited with code ${code}: ${errors}`))
    })
  })
  const kill = (signal: NodeJS.Signals): Promise<number | null> => {
    child.kill(signal)
    return exited(child)
  }
  return {
    port,
    bootstrap: `${host}:${port}`,
    dataDirectory,
    process: child,
    errors: () => errors,
    kill,
    async close() {
      await kill('SIGTERM')
      if (options.dataDirectory === undefined) rmSync(dataDirectory, { recursive: true, force: true })
    },
  }
}
