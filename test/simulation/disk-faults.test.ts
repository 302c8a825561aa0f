/** Concurrent faults on one disk do not cancel each other, and a dead disk loses its cache. */
import { expect, it } from 'vitest'
import { promiseTurn } from '../../src/runtime/node/timers/promise-turn.ts'
import { sizeOf } from '../../src/simulation/cluster-size.ts'
import { DiskFaults } from '../../src/simulation/nemesis/disk-faults.ts'
import { FaultAtlas } from '../../src/simulation/nemesis/fault-atlas.ts'
import { FaultContext } from '../../src/simulation/nemesis/fault-context.ts'
import { Simulation } from '../../src/simulation/simulation.ts'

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
