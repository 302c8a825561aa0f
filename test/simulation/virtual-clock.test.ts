import { expect, it } from 'vitest'
import { hostTurn } from '../../src/runtime/node/timers/host-turn.ts'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'
import { EventQueue } from '../../src/simulation/event-queue.ts'
import { VirtualClock } from '../../src/simulation/virtual-clock.ts'

it('stops and skews the wall clock without affecting monotonic time or timers', async () => {
  const queue = new EventQueue(new SeededRandom(1), hostTurn)
  const errors = { skewMs: 0, rate: 0.95, frozenMs: null as number | null }
  const clock = new VirtualClock(queue, queue.source('a'), errors)
  const beganMs = clock.wallMs()
  errors.frozenMs = beganMs
  let firedMs = -1
  clock.schedule(950, () => {
    firedMs = queue.nowMs
  })
  while ((await queue.step(2_000)) !== null) {}
  expect(firedMs).toBeCloseTo(1_000)
  expect([clock.wallMs(), clock.monotonicMs()]).toEqual([beganMs, 1_900])
  errors.frozenMs = null
  expect(clock.wallMs()).toBe(beganMs + 2_000)
})
