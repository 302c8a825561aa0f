/** The disk of an incarnation that has ended. */
import { expect, it } from 'vitest'
import { IncarnationDisk } from '../../src/embedded/real-time/incarnation-disk.ts'
import { MemoryDisk } from '../../src/runtime/memory/memory-disk.ts'

function world() {
  const pending: (() => void)[] = []
  const disk = new MemoryDisk({
    later: (call) => pending.push(call),
    tracksDurability: false,
    wallMs: () => 0,
  })
  disk.makeDirectory('/data')
  return { disk, life: new IncarnationDisk(disk), comeBack: () => pending.shift()?.() }
}

it('waits for operations in flight without running their callbacks', async () => {
  const { disk, life, comeBack } = world()
  const heard: string[] = []
  const file = life.open('/data/log', 'create')
  file.write([Buffer.from('written')], 0, () => heard.push('write'))
  file.sync(() => heard.push('sync'))
  life.syncDirectory('/data', () => heard.push('names'))
  expect(life.isIdle).toBe(false)
  let isOver = false
  const ending = life.end().then(() => {
    isOver = true
  })
  for (let call = 0; call < 3; call++) {
    await Promise.resolve()
    expect(isOver).toBe(false)
    comeBack()
  }
  await ending
  expect(heard).toEqual([])
  expect(disk.open('/data/log', 'read').sizeBytes()).toBe(7)
})

it('rejects new operations', async () => {
  const { disk, life } = world()
  const file = life.open('/data/log', 'create')
  file.writeSync([Buffer.from('alive')], 0)
  const claim = life.lock('/data')
  expect([claim === null, disk.lock('/data')]).toEqual([false, null])
  await life.end()
  expect(() => file.writeSync([Buffer.from('dead')], 0)).toThrow('is dead')
  expect(() => life.rename('/data/log', '/data/gone')).toThrow('is dead')
  expect(() => life.open('/data/log', 'read')).toThrow('is dead')
  expect(disk.lock('/data')).not.toBeNull()
})
