import { describe, expect, it } from 'vitest'
import { defaultQuorumTimeouts } from '../../../src/broker/quorum/raft-quorum-options.ts'
import { RaftTimers } from '../../../src/broker/quorum/raft-timers.ts'
import type { TimerWait } from '../../../src/coordination/raft/effect.ts'
import type { RaftTimer } from '../../../src/coordination/raft/event.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { dice } from '../../storage/support/managed-world.ts'
import { TestWorld } from '../../storage/support/world.ts'
import { MemoryNetwork } from './support/memory-peers.ts'

function open() {
  const world = new TestWorld()
  const rang: Array<readonly [RaftTimer, number]> = []
  const startedMs = world.clock.nowMs
  const timers = new RaftTimers(
    {
      clock: world.clock,
      disk: world.disk,
      random: { bytes: (sizeBytes) => Buffer.alloc(sizeBytes), below: dice(1) },
      log: silentLog,
      peers: new MemoryNetwork(world.clock).peersOf('node-1'),
    },
    defaultQuorumTimeouts,
    (timer) => rang.push([timer, world.clock.nowMs - startedMs]),
  )
  return { world, timers, rang }
}

/** Samples the delay of a new timer many times. */
function delays(timer: RaftTimer, wait: TimerWait): number[] {
  const { world, timers, rang } = open()
  const found: number[] = []
  for (let i = 0; i < 200; i++) {
    const before = world.clock.nowMs
    timers.set(timer, wait)
    while (rang.length === i) world.clock.advance(1)
    found.push(world.clock.nowMs - before)
  }
  return found
}

describe('the timers of a Raft node', () => {
  it.each([
    ['election', 'whole', 1_000, 1_500],
    ['election', { failedElections: 0 }, 1_000, 1_500],
    ['election', { failedElections: 2 }, 4_000, 6_000],
    ['election', { failedElections: 2_000 }, 16_000, 24_000],
    ['election', 'soon', 25, 50],
    ['election', 'at-once', 0, 0],
    ['heartbeat', 'whole', 200, 200],
    ['check-quorum', 'whole', 1_000, 1_000],
  ] as const)('%s, %j: between %d and %d ms', (timer, wait, min, max) => {
    const found = delays(timer, wait)
    expect(Math.min(...found)).toBeGreaterThanOrEqual(min)
    expect(Math.max(...found)).toBeLessThanOrEqual(max)
    // Random delays must be spread widely.
    if (max > min) expect(Math.max(...found) - Math.min(...found)).toBeGreaterThan((max - min) * 0.8)
  })

  it('fire once after the last restart, and not after a cancel or stop', () => {
    const { world, timers, rang } = open()
    timers.set('heartbeat', 'whole')
    world.clock.advance(150)
    timers.set('heartbeat', 'whole')
    timers.set('check-quorum', 'whole')
    timers.cancel('check-quorum')
    world.clock.advance(5_000)
    expect(rang).toEqual([['heartbeat', 350]])
    timers.set('heartbeat', 'whole')
    timers.stop()
    timers.set('election', 'soon')
    world.clock.advance(5_000)
    expect(rang.length).toBe(1)
  })
})
