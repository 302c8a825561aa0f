import { describe, expect, it } from 'vitest'
import { BufferPool } from '../../../src/storage/segment/buffer-pool.ts'
import { OpenFiles, PooledFile } from '../../../src/storage/segment/open-files.ts'
import { sizedBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'
import { TestWorld } from '../support/world.ts'

function pool(filesMax: number): { world: TestWorld; files: OpenFiles; file: (name: string) => PooledFile } {
  const world = new TestWorld()
  const files = new OpenFiles(world.disk, filesMax)
  return {
    world,
    files,
    file: (name) => {
      world.disk.open(`/data/${name}`, 'create').close()
      return new PooledFile(files, `/data/${name}`)
    },
  }
}

describe('open files', () => {
  it('are limited by evicting idle files, which reopen on demand', () => {
    const { files, file } = pool(3)
    const all = ['a', 'b', 'c', 'd', 'e'].map(file)
    for (const one of all) one.useOrCreate().writeSync([Buffer.from('x')], 0)
    expect(files.openCount).toBe(3)
    for (const one of all) expect(one.use().sizeBytes()).toBe(1)
    expect(files.openCount).toBe(3)
  })

  it('stay open until an asynchronous call completes', () => {
    const { world, files, file } = pool(2)
    const held = file('held')
    const handle = held.pin()
    const others = ['a', 'b', 'c'].map(file)
    for (const one of others) one.use()
    expect(files.openCount).toBe(2)
    held.close()
    expect(handle.sizeBytes()).toBe(0)
    handle.writeSync([Buffer.from('y')], 0)
    held.unpin()
    expect(() => handle.writeSync([Buffer.from('z')], 0)).toThrow()
    expect(world.disk.status('/data/held')?.sizeBytes).toBe(1)
  })

  it('are evicted for a retry when the process is out of descriptors', () => {
    const { world, files, file } = pool(100)
    for (let i = 0; i < 8; i++) file(`f${i}`).use()
    const late = file('late')
    let refusals = 1
    world.disk.fault = (operation) => (operation === 'open' && refusals-- > 0 ? 'EMFILE' : null)
    expect(late.use().sizeBytes()).toBe(0)
    expect(files.openCount).toBe(5)
  })

  it('follow a rename', () => {
    const { world, file } = pool(10)
    const one = file('old')
    one.use().writeSync([Buffer.from('x')], 0)
    world.disk.rename('/data/old', '/data/new')
    one.onRenamed('/data/new')
    expect(one.use().sizeBytes()).toBe(1)
    one.close()
    expect(one.use().sizeBytes()).toBe(1)
  })

  it('serve many more logs than the limit', async () => {
    const world = await ManagedWorld.started({ segmentBytes: 2_000, indexIntervalBytes: 300 })
    const logs = Array.from({ length: 60 }, (_, partition) => world.create(partition))
    for (let round = 0; round < 8; round++) {
      for (const log of logs) log.append(sizedBatch(500), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
      for (const log of logs) log.requestDurable()
      world.settle()
    }
    for (const log of logs) expect(world.read(log, 0).length).toBe(8 * 498)
    await world.stop()
    await world.start()
    for (let partition = 0; partition < 60; partition++) expect(world.log(partition).logEndOffset).toBe(8)
  })
})

it('keep other logs online when one log gets no descriptor', async () => {
  const world = await ManagedWorld.started()
  world.create(0)
  // Removing a directory needs a descriptor too.
  world.disk.fault = (operation) => (operation === 'open' || operation === 'remove' ? 'EMFILE' : null)
  expect(world.manager.create('t', 1, null)).toMatchObject({ ok: false, reason: 'disk-failed' })
  world.disk.fault = () => null
  expect([world.log(0).isOffline, world.create(1).isOffline]).toEqual([false, false])
})

describe('read buffers', () => {
  it('have one user at a time', () => {
    const buffers = new BufferPool()
    const one = buffers.acquire(5_000)
    expect(one.length).toBe(16_384)
    buffers.release(one)
    expect(() => buffers.release(one)).toThrow(/not in use/)
    const again = buffers.acquire(10_000)
    expect(again).toBe(one)
    expect(buffers.acquire(10_000)).not.toBe(one)
    expect(buffers.acquire(3_000_000).length).toBe(3_000_000)
    expect(buffers.inUseCount).toBe(3)
  })
})
