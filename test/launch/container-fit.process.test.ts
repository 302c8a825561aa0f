import { writeFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { loadConfig } from '../../src/broker/config/load-config.ts'
import { withMemoryDefaults } from '../../src/broker/config/sources/memory-defaults.ts'
import { checkMemoryLimit } from '../../src/launch/container-fit.ts'
import { payloadStreamsMax, UNLIMITED } from '../../src/runtime/limits.ts'
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { cpuQuota, memoryQuota } from '../../src/runtime/node/process/cgroup.ts'
import { executeSync } from '../support/processes.ts'

const MiB = 1024 * 1024
const limitedTo = (memoryMiB: number) => ({ ...UNLIMITED, memoryBytes: memoryMiB * MiB })
const cgroupFiles = (files: object) => (path: string) => {
  const text = files[path.replace('/sys/fs/cgroup/', '')]
  if (text instanceof Error) throw text
  return text === undefined ? null : Buffer.from(text)
}
const UNIT_V2 = { '/proc/self/cgroup': '0::/a.slice/b:c.service\n' }
const UNIT_V1 = { '/proc/self/cgroup': '12:cpuset:/other\n11:memory:/m/n\n10:cpu,cpuacct:/a/b\n0::/\n' }

it.each([
  [{ nodes: 1, services: 0 }, 256],
  [{ nodes: 0, services: 1 }, 128],
  [{ nodes: 3, services: 2 }, 1024],
])('%j need %i MiB', (servers, neededMiB) => {
  checkMemoryLimit(UNLIMITED, servers)
  checkMemoryLimit(limitedTo(neededMiB), servers)
  expect(() => checkMemoryLimit(limitedTo(neededMiB - 1), servers)).toThrow(
    new RegExp(`limit of ${neededMiB - 1} MiB is too small.*at least ${neededMiB} MiB`),
  )
})

it.each([
  [{ 'cpu.max': '50000 100000\n' }, 0.5, 2],
  [{ 'cpu.max': 'max 100000\n' }, Number.POSITIVE_INFINITY, 4],
  [{ 'cpu/cpu.cfs_quota_us': '200000\n', 'cpu/cpu.cfs_period_us': '100000\n' }, 2, 3],
  [{ 'cpu/cpu.cfs_quota_us': '-1\n', 'cpu/cpu.cfs_period_us': '100000\n' }, Number.POSITIVE_INFINITY, 4],
  [
    { ...UNIT_V2, 'a.slice/b:c.service/cpu.max': '50000 100000\n', 'a.slice/cpu.max': 'max 100000\n' },
    0.5,
    2,
  ],
  [
    { ...UNIT_V2, 'a.slice/b:c.service/cpu.max': '400000 100000\n', 'a.slice/cpu.max': '20000 10000\n' },
    2,
    3,
  ],
  [{ ...UNIT_V1, 'cpu/a/b/cpu.cfs_quota_us': '50000\n', 'cpu/a/b/cpu.cfs_period_us': '100000\n' }, 0.5, 2],
  [{ ...UNIT_V1, 'cpu/cpu.cfs_quota_us': '50000\n', 'cpu/cpu.cfs_period_us': '100000\n' }, 0.5, 2],
  [{ '/proc/self/cgroup': new Error('EACCES'), 'cpu.max': '50000 100000\n' }, 0.5, 2],
  [{}, Number.POSITIVE_INFINITY, 4],
])('the cgroup files %j give %d cores and %i codec streams', (files, cpus, streams) => {
  expect(cpuQuota(cgroupFiles(files))).toBe(cpus)
  expect(payloadStreamsMax({ ...UNLIMITED, cpus })).toBe(streams)
})

it.each([
  [{ ...UNIT_V2, 'a.slice/b:c.service/memory.max': 'max\n', 'a.slice/memory.max': '700\n' }, 700],
  [{ ...UNIT_V2, 'a.slice/b:c.service/memory.high': '600\n', 'a.slice/memory.max': '700\n' }, 600],
  [
    {
      ...UNIT_V1,
      'memory/m/n/memory.limit_in_bytes': '9223372036854771712\n',
      'memory/m/memory.limit_in_bytes': '500\n',
    },
    500,
  ],
  [{ ...UNIT_V2, 'other.slice/memory.max': '700\n', 'memory.max': '' }, Number.POSITIVE_INFINITY],
])('the cgroup files %j give %d bytes of memory', (files, bytes) => {
  expect(memoryQuota(cgroupFiles(files))).toBe(bytes)
})

it("lowers the cleaner's buffer in a small container, unless it is set", () => {
  const name = 'log.cleaner.dedupe.buffer.size'
  const bufferIn = (container, overrides = []) =>
    loadConfig({ files: [], environment: {}, overrides }, container).config.statics.get(name)

  expect(bufferIn(limitedTo(512))).toBe(String(32 * MiB))
  expect(bufferIn(limitedTo(512), [[name, '100000000']])).toBe('100000000')
  expect(bufferIn(limitedTo(4096))).toBeUndefined()
})

it('lowers the cache of tiered storage too', () => {
  const name = 'remote.log.storage.system.enable'
  const entries = new Map([[name, { name, value: 'true', origin: 'a test' }]])
  expect(withMemoryDefaults(entries, limitedTo(512)).get('remote.log.cache.bytes')?.value).toBe(
    String(32 * MiB),
  )
})

describe('the heap of a container with 200 MiB', () => {
  function restartedWith(nodeOptions: string): string[] {
    const folder = temporaryDirectory('sluice-heap-')
    const source = new URL('../../src/runtime/node/process/cgroup.ts', import.meta.url)
    writeFileSync(
      `${folder.path}/main.mjs`,
      `import { restartWithHeapFor } from '${source}'
      restartWithHeapFor({ memoryBytes: ${200 * MiB} })
      console.log(JSON.stringify([...process.execArgv, ...process.argv.slice(2)]))`,
    )
    try {
      const env = { ...process.env, NODE_OPTIONS: nodeOptions }
      return JSON.parse(executeSync([process.execPath, `${folder.path}/main.mjs`, 'start'], { env }))
    } finally {
      folder.remove()
    }
  }

  it('is half of it', () => {
    expect(restartedWith('')).toEqual(['--max-old-space-size=100', 'start'])
  })

  it('stays as the user has set it', () => {
    expect(restartedWith('--max-old-space-size=180')).toEqual(['start'])
  })
})
