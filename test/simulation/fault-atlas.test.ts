import { expect, it } from 'vitest'
import { sizeOf } from '../../src/simulation/cluster-size.ts'
import { FaultAtlas } from '../../src/simulation/nemesis/fault-atlas.ts'
import { PartitionCopies } from '../../src/simulation/nemesis/partition-copies.ts'
import { validBatches } from '../../src/simulation/observers/replica-tracker.ts'
import { replicaCluster } from './scenarios/replica-cluster.ts'

it('limits the corrupted replicas of a partition, but allows the same one again', () => {
  const atlas = new FaultAtlas({ corruptionsMax: 1, wipesMax: 1 })
  expect(atlas.tryCorrupt(1, 'a-0')).toBe(true)
  expect(atlas.tryCorrupt(2, 'a-0')).toBe(false)
  expect(atlas.tryCorrupt(1, 'a-0')).toBe(true)
  expect(atlas.tryCorrupt(2, 'a-1')).toBe(true)
})

it('never wipes the last valid copy, and allows no other corruption after a wipe', () => {
  const atlas = new FaultAtlas({ corruptionsMax: 1, wipesMax: 1 })
  expect(atlas.tryCorrupt(1, 'a-0')).toBe(true)
  expect(atlas.tryWipe(2)).toBe(false)
  expect(atlas.tryWipe(1)).toBe(true)
  expect(atlas.tryWipe(2)).toBe(false)
  expect(atlas.tryCorrupt(3, 'a-7')).toBe(false)
  expect(atlas.tryCorrupt(1, 'a-7')).toBe(true)
})

it('spares only the node that has lost its disk, once there is one', () => {
  const atlas = new FaultAtlas({ corruptionsMax: 1, wipesMax: 1 })
  expect([1, 2].map((node) => atlas.canSpare(node))).toEqual([true, true])
  atlas.tryWipe(2)
  expect([1, 2].map((node) => atlas.canSpare(node))).toEqual([false, true])
})

it('supports a larger budget', () => {
  const atlas = new FaultAtlas({ corruptionsMax: 2, wipesMax: 2 })
  expect([atlas.tryCorrupt(1, 'a-0'), atlas.tryWipe(2), atlas.tryCorrupt(3, 'a-0')]).toEqual([
    true,
    true,
    false,
  ])
  expect(atlas.tryCorrupt(3, 'a-1')).toBe(true)
})

it.each([
  [1, [false, false, false]],
  [2, [false, false, false]],
  [3, [true, false, true]],
  [5, [true, false, true]],
])(
  'allows only the replicas beyond the minimum ISR to be lost with %i nodes',
  (nodes, [first, other, again]) => {
    const corrupted = new FaultAtlas(sizeOf(nodes))
    expect([1, 2, 1].map((node) => corrupted.tryCorrupt(node, 'a-0'))).toEqual([first, other, again])
    const wiped = new FaultAtlas(sizeOf(nodes))
    expect([1, 2, 1].map((node) => wiped.tryWipe(node))).toEqual([first, other, again])
  },
)

it('protects the last intact copy of a batch, until another is repaired', async () => {
  const { simulation, write, until } = await replicaCluster({ replicas: [1, 2, 3] })
  await write('key', 'first')
  const original = simulation.node(1).segmentBytes('t', 0)
  await write('key', 'second')
  const [first, second] = validBatches(simulation.node(1).segmentBytes('t', 0))
  const atlas = new FaultAtlas({ corruptionsMax: 1, wipesMax: 1 }, () => simulation.nodes)
  const tryAlter = (id, batch) => atlas.tryAlter(id, new PartitionCopies(simulation.nodes, 't-0'), [batch])
  // The atlas counts only synced segments, and a journal may hold a batch before that.
  await until(() => tryAlter(3, second))

  const path = '/data/t-0/00000000000000000000.log'
  const altered = Buffer.from(original).fill(1, 30, 31)
  for (const { id, disk, alterations } of simulation.nodes.slice(0, 2)) {
    expect(tryAlter(id, first)).toBe(true)
    disk.corrupt(path, 0, altered)
    alterations.push({ ...first, topicPartition: 't-0', path, original, altered })
  }
  expect([tryAlter(3, first), atlas.tryWipe(3), atlas.tryCorrupt(3, 't-0')]).toEqual([false, false, false])
  expect([atlas.canSpare(1), atlas.canSpare(3)]).toEqual([true, false])
  expect(tryAlter(3, second)).toBe(true)

  simulation.node(1).disk.corrupt(path, 0, original)
  expect([tryAlter(3, first), atlas.tryWipe(3)]).toEqual([true, true])
})

it('does not take a gap from compaction for a flipped bit, also in a topic that no seed lists', async () => {
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '500', 'min.cleanable.dirty.ratio': '0.01' }
  const { simulation, write, until } = await replicaCluster({ replicas: [1, 2, 3], configs })
  for (const value of ['first', 'second', 'third']) await write('key', value)
  await simulation.pass(1_000)
  await write('other', 'rolls the segment')

  const firstOffset = () => validBatches(simulation.node(1).segmentBytes('t', 0)).next().value?.baseOffset
  await until(() => firstOffset() === 2)
  await simulation.pass(1_000)
  expect(new PartitionCopies(simulation.nodes, 't-0').isRepaired).toBe(true)
})
