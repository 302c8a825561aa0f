import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { loadConfig } from '../../src/broker/config/load-config.ts'
import { withMemoryDefaults } from '../../src/broker/config/memory-defaults.ts'
import { checkMemoryLimit } from '../../src/launch/container-fit.ts'
import { payloadStreamsMax, UNLIMITED } from '../../src/runtime/limits.ts'
import { cpuQuota } from '../../src/runtime/node/cgroup.ts'
import { temporaryDirectory } from '../../src/runtime/node/temporary-directory.ts'

const MiB = 1024 * 1024
const limitedTo = (memoryMiB: number) => ({ ...UNLIMITED, memoryBytes: memoryMiB * MiB })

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
  [{}, Number.POSITIVE_INFINITY, 4],
])('the cgroup files %j give %d cores and %i codec streams', (files, cpus, streams) => {
  const readFile = (path: string) => {
    const text = files[path.replace('/sys/fs/cgroup/', '')]
    return text === undefined ? null : Buffer.from(text)
  }
  expect(cpuQuota(readFile)).toBe(cpus)
  expect(payloadStreamsMax({ ...UNLIMITED, cpus })).toBe(streams)
})

it("lowers the cleaner's buffer in a small container, unless it is set", () => {
  const name = 'log.cleaner.dedupe.buffer.size'
  const bufferIn = (container, overrides = []) =>
    loadConfig({ file: null, environment: {}, overrides }, container).config.statics.get(name)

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
    const source = new URL('../../src/runtime/node/cgroup.ts', import.meta.url)
    writeFileSync(
      `${folder.path}/main.mjs`,
      `import { restartWithHeapFor } from '${source}'
      restartWithHeapFor({ memoryBytes: ${200 * MiB} })
      console.log(JSON.stringify([...process.execArgv, ...process.argv.slice(2)]))`,
    )
    try {
      const env = { ...process.env, NODE_OPTIONS: nodeOptions }
      return JSON.parse(String(execFileSync(process.execPath, [`${folder.path}/main.mjs`, 'start'], { env })))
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
