/** Runs the built broker as a process, on a free port and with its own data directory. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Launched, launch } from '../../support/processes.ts'
import { PROGRAM, setFlags } from '../../support/sluice.ts'

const READY = /listening on .*:(\d+)$|takes part in the quorum$/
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
  readonly process: Launched['child']
  /** Its standard error so far. */
  readonly errors: () => string
  /** Sends a signal and waits for the process to exit. */
  kill(signal: NodeJS.Signals): Promise<number | null>
  /** Shuts down gracefully and deletes the temporary directory. */
  close(): Promise<void>
}

/** Without the initial delay, a group's first rebalance completes immediately. */
const TEST_SETTINGS = { 'group.initial.rebalance.delay.ms': '0' }

export async function startBroker(options: BrokerOptions = {}): Promise<BrokerProcess> {
  const dataDirectory = options.dataDirectory ?? mkdtempSync(join(tmpdir(), 'sluice-test-'))
  const settings = { ...TEST_SETTINGS, ...options.settings }
  const host = options.host ?? '127.0.0.1'
  const hasOwnListeners = options.isController === true || 'listeners' in settings
  const command = [
    ...(options.launcher ?? []),
    ...[process.execPath, options.program ?? PROGRAM, 'start'],
    ...(hasOwnListeners ? [] : ['--listen', `${host}:${options.port ?? 0}`]),
    ...['--data-dir', dataDirectory],
    ...setFlags(settings),
    ...(options.arguments ?? []),
  ]

  const broker = launch(command, { stdio: ['ignore', 'pipe', 'pipe'] })
  const kill = async (signal: NodeJS.Signals) => (await broker.kill(signal)).code
  options.signal?.addEventListener('abort', () => kill('SIGKILL'))
  const ready = await broker.line(READY, options.startMsMax ?? START_MS_MAX).catch((error) => {
    broker.child.kill('SIGKILL')
    throw error
  })

  const port = Number(ready[1] ?? 0)
  return {
    port,
    bootstrap: `${host}:${port}`,
    dataDirectory,
    process: broker.child,
    errors: broker.stderr,
    kill,
    async close() {
      await kill('SIGTERM')
      if (options.dataDirectory === undefined) rmSync(dataDirectory, { recursive: true, force: true })
    },
  }
}
