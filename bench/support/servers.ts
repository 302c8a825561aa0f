/** Starts the measured server processes, and reads their CPU time and memory from /proc. */
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

const ROOT = resolve(import.meta.dirname, '../..')
/** Clock ticks of /proc on Linux. */
const TICKS_PER_SECOND = 100

export interface Measurable {
  readonly port: number
  /** User and system CPU seconds since the process started. */
  cpuSeconds(): number
}

export interface Server extends Measurable {
  readonly name: string
  readonly directory: string
  residentBytes(): number
  kill(signal: NodeJS.Signals): Promise<void>
  /** Kills the process and deletes its directory. */
  close(): Promise<void>
}

export function cpuTimesOf(pid: number | undefined): { userSeconds: number; systemSeconds: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
  return {
    userSeconds: Number(fields[11]) / TICKS_PER_SECOND,
    systemSeconds: Number(fields[12]) / TICKS_PER_SECOND,
  }
}

export function cpuSecondsOf(pid: number | undefined): number {
  const { userSeconds, systemSeconds } = cpuTimesOf(pid)
  return userSeconds + systemSeconds
}

function started(name: string, child: ChildProcess, directory: string): Promise<Server> {
  return new Promise((done, fail) => {
    let output = ''
    let errors = ''
    child.stderr?.on('data', (chunk: Buffer) => (errors += chunk.toString()))
    child.once('exit', (code) => fail(new Error(`${name} exited with code ${code}: ${errors}`)))
    child.stdout?.on('data', (chunk: Buffer) => {
      output += chunk.toString()
      const match = /listening on .*:(\d+)\n/.exec(output)
      if (match === null) return
      const kill = (signal: NodeJS.Signals): Promise<void> =>
        new Promise((gone) => {
          if (child.exitCode !== null || child.signalCode !== null) gone()
          child.once('exit', () => gone())
          child.kill(signal)
        })
      done({
        name,
        port: Number(match[1]),
        directory,
        cpuSeconds: () => cpuSecondsOf(child.pid),
        residentBytes: () =>
          Number(/VmRSS:\s+(\d+) kB/.exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))?.[1]) * 1024,
        kill,
        async close() {
          await kill('SIGKILL')
          rmSync(directory, { recursive: true, force: true })
        },
      })
    })
  })
}

/** Starts the built broker, with its data in `directory` or a temporary directory. */
export function startBroker(
  settings: Record<string, string> = {},
  directory = mkdtempSync(join(tmpdir(), 'sluice-bench-')),
  options: readonly string[] = ['--listen', '127.0.0.1:0'],
  environment: Record<string, string> = {},
): Promise<Server> {
  const sets = Object.entries({ 'log.level': 'warn', ...settings }).flatMap(([key, value]) => [
    '--set',
    `${key}=${value}`,
  ])
  const child = spawn(
    process.execPath,
    [join(ROOT, 'bin/sluice.js'), 'start', ...options, '--data-dir', directory, ...sets],
    {
      env: { ...process.env, ...environment },
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  )
  return started('broker', child, directory)
}

export function startSkeleton(): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), 'sluice-skeleton-'))
  const child = spawn(process.execPath, [join(ROOT, 'bench/support/skeleton.ts'), join(directory, 'log')], {
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  return started('skeleton', child, directory)
}

/** A broker that is already running on this machine. */
export function otherBroker(port: number, pid: number): Measurable {
  return { port, cpuSeconds: () => cpuSecondsOf(pid) }
}
