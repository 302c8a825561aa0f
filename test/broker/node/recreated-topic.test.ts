/** Deciding whether an existing log belongs to the current topic of that name. */
import { describe, expect, it } from 'vitest'
import { loadConfig } from '../../../src/broker/config/load-config.ts'
import { Settings } from '../../../src/broker/config/settings.ts'
import { type BrokerStorage, openStorage } from '../../../src/broker/node/broker-storage.ts'
import { DiskError } from '../../../src/runtime/disk.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import type { World } from '../../../src/runtime/world.ts'
import type { PartitionLog } from '../../../src/storage/log/partition-log.ts'
import { testBatch } from '../../storage/support/batches.ts'
import { ManagedWorld } from '../../storage/support/managed-world.ts'

/** Like real topic ids, these differ in more than one character. */
const uuid = (seed: number): string => Buffer.alloc(16, seed).toString('base64url')

const FILE = '/data/t-0/partition.metadata'

/** A broker's storage across restarts. */
class Bench {
  readonly world = new ManagedWorld()
  storage: BrokerStorage | null = null
  readonly #directories: string

  constructor(directories = '/data') {
    this.#directories = directories
  }

  async #finish<T>(work: Promise<T>): Promise<T> {
    let isOver = false
    const end = (): void => {
      isOver = true
    }
    work.then(end, end)
    while (!isOver) {
      this.world.clock.advance(1)
      await Promise.resolve()
    }
    return work
  }

  async start(): Promise<void> {
    const { clock, disk, random } = this.world
    const loaded = loadConfig({ files: [], environment: {}, overrides: [['log.dirs', this.#directories]] })
    if (!loaded.ok) throw new Error(loaded.problems.join())
    const world = { clock, calendar: clock, disk, random, log: silentLog, descriptorsMax: 1_000 }
    const { config } = loaded
    const settings = new Settings(config.nodeId, config.statics)
    // No quorum runs here, so the metadata log stays empty and the directory check would refuse the node.
    const stored = { directories: [], clusterId: 'cluster', history: null, isBlank: true }
    this.storage = await this.#finish(openStorage(config, settings, world as unknown as World, stored))
  }

  open(topicId: string, existed = true): PartitionLog {
    const log = this.storage?.logs.open('t', topicId, 0, this.world.config, existed)
    if (log == null) throw new Error('no log')
    return log
  }

  async stop(): Promise<void> {
    if (this.storage !== null) await this.#finish(this.storage.close(1n))
    this.world.clock.forget()
  }

  kill(): void {
    this.world.clock.forget()
    this.storage?.manager.abandon()
  }
}

/** A broker that has shut down cleanly, with one record in a log that lacks its topic id. */
async function stoppedWithoutTopicId(): Promise<Bench> {
  const bench = new Bench()
  await bench.start()
  bench.open(uuid(1)).append(testBatch(), { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 })
  await bench.stop()
  bench.world.disk.remove(FILE)
  return bench
}

describe('a log without a topic id', () => {
  it.each([
    ['is not adopted by a newer topic after a power failure', 'cut', 0],
    ['is adopted by the topic of its name after a clean shutdown', 'stop', 1],
  ])('%s', async (_, end, endOffset) => {
    const bench = new Bench()
    await bench.start()
    bench.open(uuid(1)).append(testBatch(), { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 })
    bench.world.clock.turn()
    if (end === 'stop') await bench.stop()
    else bench.kill()
    // The lost write need not be the last one.
    bench.world.disk.remove(FILE)
    await bench.start()
    const log = bench.open(uuid(2))
    expect([log.topicId, log.logEndOffset]).toEqual([uuid(2), endOffset])
  })
})

it('a log that got its topic id late keeps its records through an immediate power failure', async () => {
  const bench = await stoppedWithoutTopicId()
  bench.world.disk.syncDirectorySync('/data/t-0')
  await bench.start()
  expect(bench.open(uuid(1)).logEndOffset).toBe(1)
  bench.kill()
  bench.world.disk.crash(() => 0)
  await bench.start()
  expect(bench.open(uuid(1)).logEndOffset).toBe(1)
})

it('a log without a topic id keeps its records if the broker is killed before it learns of the partition', async () => {
  const bench = await stoppedWithoutTopicId()
  for (let life = 0; life < 2; life++) {
    await bench.start()
    bench.kill()
  }
  await bench.start()
  expect(bench.open(uuid(1)).logEndOffset).toBe(1)
})

it('a log waits if a full disk blocks its topic id, and the broker keeps running', async () => {
  const bench = await stoppedWithoutTopicId()
  await bench.start()
  bench.world.disk.fault = (_, path) => (path.startsWith(FILE) ? 'ENOSPC' : null)
  expect(bench.storage?.logs.open('t', uuid(1), 0, bench.world.config, true)).toBeNull()
  bench.world.disk.fault = () => null
  expect(bench.open(uuid(1)).logEndOffset).toBe(1)
})

it('the metadata log regains a topic id that a power failure dropped', async () => {
  const bench = new Bench()
  await bench.start()
  bench.kill()
  bench.world.disk.remove('/data/__cluster_metadata-0/partition.metadata')
  await bench.start()
  expect(bench.storage?.metadata.log.topicId).toBe('AAAAAAAAAAAAAAAAAAAAAQ')
})

it('a disk error while writing the topic id fails the directory, so another replica can lead', async () => {
  const bench = await stoppedWithoutTopicId()
  await bench.start()
  bench.world.disk.fault = (_, path) => (path.startsWith(FILE) ? 'EIO' : null)
  expect(bench.storage?.logs.open('t', uuid(1), 0, bench.world.config, true)).toBeNull()
  expect(bench.storage?.logs.hasOfflineDirectory).toBe(true)
})

describe('when a failed directory returns with the log of an earlier topic', () => {
  async function withBoth(): Promise<Bench> {
    const bench = new Bench('/data,/failing,/more')
    await bench.start()
    const former = bench.open(uuid(1))
    const failing = bench.storage?.manager.directories.find(({ path }) => path === former.directoryPath)
    failing?.fail(new DiskError('EIO', former.directoryPath, 'unplugged'))
    bench.storage?.logs.delete('t', 0)
    const log = bench.open(uuid(2), false)
    expect([former.directoryPath, log.directoryPath]).toEqual(['/failing', '/more'])
    log.append(testBatch(), { origin: 'coordinator', leaderEpoch: 0, nowMs: 0 })
    log.whenDurable(() => {})
    bench.world.clock.advance(10)
    expect(log.durableOffset).toBe(1)
    bench.kill()
    return bench
  }

  it('the current log is found in another directory, now and after a restart', async () => {
    const bench = await withBoth()
    for (const end of ['stop', 'kill'] as const) {
      await bench.start()
      expect(bench.open(uuid(2)).logEndOffset).toBe(1)
      await bench[end]()
    }
    expect(bench.world.disk.status('/failing/t-0')).toBeNull()
  })

  it('a log with a topic id takes precedence over one without', async () => {
    const bench = await withBoth()
    bench.world.disk.remove('/failing/t-0/partition.metadata')
    await bench.start()
    expect(bench.open(uuid(2)).logEndOffset).toBe(1)
  })

  it('both logs are removed if the topic no longer exists', async () => {
    const bench = await withBoth()
    await bench.start()
    bench.storage?.logs.removeUnassigned({ isAssigned: () => false, isAssignedElsewhere: () => false })
    expect(bench.storage?.manager.log('t', 0)).toBeNull()
  })

  it('no empty log is created while the current one is in a failed directory', async () => {
    const bench = await withBoth()
    bench.world.disk.fault = (_, path) => (path.startsWith('/more') ? 'EIO' : null)
    await bench.start()
    expect(bench.storage?.logs.open('t', uuid(2), 0, bench.world.config, true)).toBeNull()
  })
})
