/** Starts the measured server processes, and reads their CPU time and memory from /proc. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { cpuSeconds, memoryKiB } from '../../test/support/process-usage.ts'
import { type Launched, launch } from '../../test/support/processes.ts'
import { setFlags, spawnSluice } from '../../test/support/sluice.ts'

export interface Measurable {
  readonly port: number
  /** User and system CPU seconds since the process started. */
  cpuSeconds(): number
}

export interface Server extends Measurable {
  readonly name: string
  readonly directory: string
  residentBytes(): number
  kill(signal: NodeJS.Signals): Promise<unknown>
  /** Kills the process and deletes its directory. */
  close(): Promise<void>
}

async function started(name: string, { child, line, kill }: Launched, directory: string): Promise<Server> {
  const [, port] = await line(/listening on .*:(\d+)$/)
  return {
    name,
    port: Number(port),
    directory,
    cpuSeconds: () => cpuSeconds(child.pid),
    residentBytes: () => memoryKiB(child.pid) * 1024,
    kill,
    async close() {
      await kill('SIGKILL')
      rmSync(directory, { recursive: true, force: true })
    },
  }
}

/** Starts the built broker, with its data in `directory` or a temporary directory. */
export function startBroker(
  settings: Record<string, string> = {},
  directory = mkdtempSync(join(tmpdir(), 'sluice-bench-')),
  options: readonly string[] = ['--listen', '127.0.0.1:0'],
  environment: Record<string, string> = {},
): Promise<Server> {
  const configs = setFlags({ 'log.level': 'warn', ...settings })
  const words = ['start', ...options, '--data-dir', directory, ...configs]
  return started('broker', spawnSluice(words, environment), directory)
}

export function startSkeleton(): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-skeleton-'))
  const command = [process.execPath, join(import.meta.dirname, 'skeleton.ts'), join(directory, 'log')]
  return started('skeleton', launch(command), directory)
}

/** A broker that is already running on this machine. */
export function otherBroker(port: number, pid: number): Measurable {
  return { port, cpuSeconds: () => cpuSeconds(pid) }
}
