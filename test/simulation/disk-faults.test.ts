/** Concurrent faults on one disk do not cancel each other, and a dead disk loses its cache. */
import { expect, it } from 'vitest'
import { Producer } from '../../src/client/producer/producer.ts'
import { promiseTurn } from '../../src/runtime/node/promise-turn.ts'
import { sizeOf } from '../../src/simulation/cluster-size.ts'
import { DiskFaults } from '../../src/simulation/nemesis/disk-faults.ts'
import { FaultAtlas } from '../../src/simulation/nemesis/fault-atlas.ts'
import { FaultContext } from '../../src/simulation/nemesis/fault-context.ts'
import { Simulation } from '../../src/simulation/simulation.ts'
import { readSmallFile } from '../../src/storage/atomic-file.ts'
import { createTopic } from '../client/admin-calls.ts'

it.each(['stale read', 'failed sync'] as const)('a dead disk outlasts one %s', async (kind) => {
  for (let seed = 1; seed <= 8; seed++) {
    const simulation = new Simulation({
      seed,
      nodes: 1,
      settings: {},
      keepsLines: false,
      hostTurn: promiseTurn,
    })
    await simulation.start()
    const [node] = simulation.nodes
    if (node === undefined) throw new Error('no node')
    const faults = new DiskFaults(
      new FaultContext(simulation, simulation.random.stream('nemesis'), new FaultAtlas(sizeOf(1))),
    )
    let lostPower = false
    let wasHealed = false
    const crash = node.disk.crash.bind(node.disk)
    node.disk.crash = (seededRandom) => {
      lostPower = true
      crash(seededRandom)
    }
    const first = faults.inject(kind, node)
    const dead = faults.inject('dead disk', node)
    const second = faults.inject(kind, node)
    const look = (): void => {
      wasHealed ||= !lostPower && node.disk.fault('open', '/data') === null
    }
    await simulation.settled(Promise.all([first.then(look), dead, second.then(look)]), 60_000)
    expect([seed, lostPower, wasHealed]).toEqual([seed, true, false])
  }
})

it.each([false, true])('reverts corruption unless the file was rewritten: %s', async (isRewritten) => {
  const simulation = new Simulation({ seed: 3, nodes: 1, settings: {}, hostTurn: promiseTurn })
  await simulation.start()
  const [node] = simulation.nodes
  if (node === undefined) throw new Error('no node')
  const client = simulation.client('writer', { retryMs: 60_000 })
  const topic = { name: 't', partitions: 1, replicationFactor: 1, configs: {} }
  await simulation.settled(createTopic(client, topic))
  await simulation.settled(new Producer(client).send('t', [{ value: Buffer.alloc(400, 'a') }]))
  await simulation.pass(10_000)
  const path = '/data/t-0/00000000000000000000.log'
  const content = (): Buffer => readSmallFile(node.disk, path) ?? Buffer.alloc(0)
  const original = content()

  const atlas = new FaultAtlas({ corruptionsMax: 1, wipesMax: 0 })
  const faults = new DiskFaults(new FaultContext(simulation, simulation.random.stream('nemesis'), atlas))
  await simulation.settled(faults.inject('bit rot', node), 60_000)
  const corrupted = content()
  expect(corrupted.equals(original)).toBe(false)
  // Change every byte except the corrupt one.
  const rewritten = Buffer.from(corrupted.map((byte, at) => (byte === original[at] ? byte ^ 255 : byte)))
  if (isRewritten) node.disk.corrupt(path, 0, rewritten)
  faults.heal()
  expect(content().equals(isRewritten ? rewritten : original)).toBe(true)
})
