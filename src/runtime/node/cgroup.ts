/** Reads the limits of this process's cgroup, and keeps V8's heap within them. */
import os from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { type ContainerLimits, UNLIMITED } from '../limits.ts'
import { readHostFile } from './host-files.ts'

const MiB = 1024 * 1024
/** V8 takes half of the limit for old objects, and a little more for young ones. */
const HEAP_SHARE_MAX = 0.6

let cached: ContainerLimits | null = null

/** The brokers of `sluice start --brokers` get equal shares. */
export function containerLimits(): ContainerLimits {
  const shares = Math.max(1, Number(process.env.SLUICE_HOST_BROKERS) || 1)
  cached ??= { memoryBytes: Math.floor(memoryLimit() / shares), cpus: cpuQuota(readHostFile) / shares }
  return cached
}

/** The container's limits, or the size of the machine where there are none. */
export function machineLimits(): ContainerLimits {
  const { memoryBytes, cpus } = containerLimits()
  return {
    memoryBytes: Math.min(memoryBytes, os.totalmem()),
    cpus: Math.min(cpus, os.availableParallelism()),
  }
}

/** Without a limit, Node.js reports 0 or a number beyond the machine's memory. */
function memoryLimit(): number {
  const bytes = process.constrainedMemory()
  return bytes > 0 && bytes < os.totalmem() ? bytes : UNLIMITED.memoryBytes
}

/** `os.availableParallelism()` misses a quota of less than one core. */
export function cpuQuota(readFile: (path: string) => Buffer | null): number {
  const read = (name: string): string | undefined => {
    try {
      return readFile(`/sys/fs/cgroup/${name}`)?.toString()
    } catch {
      // A sandbox may forbid reading it, and the quota only tunes.
      return undefined
    }
  }
  const text = read('cpu.max') ?? `${read('cpu/cpu.cfs_quota_us')} ${read('cpu/cpu.cfs_period_us')}`

  // No quota is "max" in cgroup v2, and -1 in v1.
  const [quota, period] = text.split(/\s+/)
  const cpus = Number(quota) / Number(period)
  return cpus > 0 ? cpus : UNLIMITED.cpus
}

/**
 * V8's heap is at least 256 MiB, so in a small container the kernel would kill the process before V8 collects in earnest.
 * The size is fixed at startup, so this replaces the process with one that has the flag. A flag of the user's stays.
 */
export function restartWithHeapFor({ memoryBytes }: ContainerLimits): void {
  const { execPath, execArgv, argv, env } = process
  if (getHeapStatistics().heap_size_limit <= memoryBytes * HEAP_SHARE_MAX) return
  if (/--max[-_]old[-_]space[-_]size/.test([...execArgv, env.NODE_OPTIONS].join(' '))) return

  const flag = `--max-old-space-size=${Math.floor(memoryBytes / 2 / MiB)}`
  // Node.js has `execve` from version 22.15.
  process.execve?.(execPath, [execPath, flag, ...execArgv, ...argv.slice(1)], env)
}
