import { expect, it } from 'vitest'
import { ControllerLease } from '../../../src/broker/controller/broker-side/controller-lease.ts'

const SESSION_MS = 1_000

it("lasts one session from the heartbeat's send time, once the image has caught up", () => {
  let appliedOffset = 5
  const lease = new ControllerLease(() => appliedOffset)
  expect(lease.holds(0, SESSION_MS)).toBe(false)
  lease.renew(100, 5)
  expect([lease.holds(1_099, SESSION_MS), lease.holds(1_100, SESSION_MS)]).toEqual([true, false])

  // After a pause, the controller responds before the metadata that names a successor arrives.
  lease.renew(9_000, 8)
  expect(lease.holds(9_001, SESSION_MS)).toBe(false)
  appliedOffset = 8
  expect(lease.holds(9_002, SESSION_MS)).toBe(true)
})

it('is renewed even if every response is ahead of the image', () => {
  let appliedOffset = 0
  const lease = new ControllerLease(() => appliedOffset)
  for (let sentMs = 0; sentMs < 5_000; sentMs += 100) {
    lease.renew(sentMs, appliedOffset + 2)
    appliedOffset++
  }
  expect(lease.holds(5_000, SESSION_MS)).toBe(true)
})
