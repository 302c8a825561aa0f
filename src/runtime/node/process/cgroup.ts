/** Reads the limits of this process's cgroup, and keeps V8's heap within them. */
import os from 'node:os'
import { posix } from 'node:path'
import { getHeapStatistics } from 'node:v8'
import { type ContainerLimits, UNLIMITED } from '../../limits.ts'
import { readHostFile } from '../files/host-files.ts'

type ReadFile = (path: string) => Buffer | null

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

/** Node.js misses the limit of a parent, such as a systemd slice. Without a limit, it reports 0 or a huge number. */
function memoryLimit(): number {
  const bytes = lowestLimit([process.constrainedMemory(), memoryQuota(readHostFile)])
  return bytes < os.totalmem() ? bytes : UNLIMITED.memoryBytes
}

export function memoryQuota(readFile: ReadFile): number {
  const names = ['memory.max', 'memory.high', 'memory.limit_in_bytes']
  const paths = cgroupDirectories(readFile, 'memory').flatMap((directory) =>
    names.map((name) => `${directory}/${name}`),
  )
  return lowestLimit(paths.map((path) => Number(readText(readFile, path))))
}

/** `os.availableParallelism()` misses a quota of less than one core. */
export function cpuQuota(readFile: ReadFile): number {
  const quotas = cgroupDirectories(readFile, 'cpu').map((directory) => {
    const read = (name: string): string | undefined => readText(readFile, `${directory}/${name}`)
    const [quota, period] = read('cpu.max')?.split(' ') ?? [
      read('cpu.cfs_quota_us'),
      read('cpu.cfs_period_us'),
    ]
    return Number(quota) / Number(period)
  })
  return lowestLimit(quotas)
}

/** Returns Infinity if there is none. No limit is "max" in cgroup v2, which arrives as NaN, and -1 in v1. */
function lowestLimit(values: readonly number[]): number {
  return Math.min(...values.filter((value) => value > 0))
}

/**
 * The directories of this process's cgroup and its ancestors, whose limits all apply, in cgroup v2 and v1. Some may not exist:
 * a container can have its own cgroup mounted as the root, while /proc shows the path on the host.
 */
function cgroupDirectories(readFile: ReadFile, controller: 'cpu' | 'memory'): string[] {
  const lines = [...(readText(readFile, '/proc/self/cgroup') ?? '').matchAll(/^\d+:([^:]*):(.*)$/gm)]

  // The line of cgroup v2 names no controller.
  return ['', controller].flatMap((hierarchy) => {
    const path = lines.find(([, names = '']) => names.split(',').includes(hierarchy))?.[2] ?? ''
    const parts = [hierarchy, ...path.split('/').filter(Boolean)]
    return parts.map((_, depth) => posix.join('/sys/fs/cgroup', ...parts.slice(0, depth + 1)))
  })
}

function readText(readFile: ReadFile, path: string): string | undefined {
  try {
    return readFile(path)?.toString()
  } catch {
    // A sandbox may forbid reading it, and the limits only tune.
    return undefined
  }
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
  // Windows has no `execve`.
  process.execve?.(execPath, [execPath, flag, ...execArgv, ...argv.slice(1)], env)
}

/** With the flag, V8's own limit is up to 192 MiB higher, because it includes the young objects. */
export function heapBytes(): number {
  const flags = [process.env.NODE_OPTIONS, ...process.execArgv].join(' ')
  const flagMiB = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1]
  return Number(flagMiB) * MiB || getHeapStatistics().heap_size_limit
}
