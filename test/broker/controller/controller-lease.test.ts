import { expect, it } from 'vitest'
import { ControllerLease } from '../../../src/broker/controller/controller-lease.ts'

const SESSION_MS = 1_000

it('holds for a session from the sending of a heartbeat, once the image has all that was decided before', () => {
  let appliedOffset = 5
  const lease = new ControllerLease(() => appliedOffset)
  expect(lease.holds(0, SESSION_MS)).toBe(false)
  lease.renew(100, 5)
  expect([lease.holds(1_099, SESSION_MS), lease.holds(1_100, SESSION_MS)]).toEqual([true, false])

  // It was frozen: the controller answers again before the news of a successor are here.
  lease.renew(9_000, 8)
  expect(lease.holds(9_001, SESSION_MS)).toBe(false)
  appliedOffset = 8
  expect(lease.holds(9_002, SESSION_MS)).toBe(true)
})

it('is renewed though every answer is ahead of the image', () => {
  let appliedOffset = 0
  const lease = new ControllerLease(() => appliedOffset)
  for (let sentMs = 0; sentMs < 5_000; sentMs += 100) {
    lease.renew(sentMs, appliedOffset + 2)
    appliedOffset++
  }
  expect(lease.holds(5_000, SESSION_MS)).toBe(true)
})
