/** Shows that each share group invariant fails on a hand-made history, and accepts what the protocol allows. */
import { expect, it } from 'vitest'
import { History } from '../../../src/simulation/history.ts'
import { shareInvariants } from '../../../src/simulation/invariants/share.ts'
import { DELIVERY_LIMIT, type JobDelivery, LOCK_MS } from '../../../src/simulation/share-history.ts'
import { violated } from './valid-history.ts'

const [ONE_HOLDER, FINAL, COMPLETES] = Object.keys(shareInvariants)
const JOB = { partition: 0, offset: 0 }

function delivery(deliveryCount: number, atMs: number, type?: 'accept' | 'release' | 'reject'): JobDelivery {
  return {
    ...JOB,
    session: { memberId: `member-${atMs}`, node: 1, openUntilMs: 10 * LOCK_MS },
    deliveryCount,
    requestedMs: atMs,
    lockedMs: atMs,
    receivedMs: atMs + 1,
    outcome: type ? { type, sentMs: atMs + 2, confirmedMs: atMs + 3, isRefused: false } : null,
  }
}

function historyOf(...deliveries: JobDelivery[]): History {
  const history = new History()
  history.share.jobs.push(JOB)
  history.share.deliveries.push(...deliveries)
  history.share.finalStartOffsets.set(0, 1)
  return history
}

it('allows a second delivery only after a release, an expiry, a disconnect or a new leader epoch', () => {
  const second = delivery(2, 100, 'accept')
  expect(violated(historyOf(delivery(1, 0), second))).toEqual([ONE_HOLDER])
  expect(violated(historyOf(delivery(1, 0, 'release'), second))).toEqual([])
  expect(violated(historyOf(delivery(1, 0), delivery(2, LOCK_MS, 'accept')))).toEqual([])
  const disconnected = historyOf(delivery(1, 0), second)
  disconnected.share.deliveries[0].session.openUntilMs = 0
  expect(violated(disconnected)).toEqual([])
  const deposed = historyOf(delivery(1, 0), second)
  deposed.share.epochChanges.push({ node: 1, partition: 0, leaderEpoch: 1, atMs: 50 })
  expect(violated(deposed)).toEqual([])
})

it('reports a repeated delivery count', () => {
  expect(violated(historyOf(delivery(1, 0, 'release'), delivery(1, 100, 'accept')))).toEqual([ONE_HOLDER])
})

it('reports a delivery after an acceptance only if that was confirmed', () => {
  const history = historyOf(delivery(1, 0, 'accept'), delivery(2, 100, 'accept'))
  expect(violated(history)).toEqual([FINAL])
  history.share.deliveries[0].outcome.confirmedMs = null
  expect(violated(history)).toEqual([])
})

it('reports a record that is stuck, skipped or archived early', () => {
  const stuck = historyOf(delivery(1, 0, 'accept'))
  stuck.share.finalStartOffsets.set(0, 0)
  expect(violated(stuck)).toEqual([COMPLETES])
  const released = historyOf(delivery(1, 0, 'release'))
  expect(violated(released)).toEqual([COMPLETES])
  released.share.deadLetters.push({ ...JOB, deliveryCount: 1 })
  expect(violated(released)).toEqual([COMPLETES])
  released.share.deadLetters[0] = { ...JOB, deliveryCount: DELIVERY_LIMIT }
  expect(violated(released)).toEqual([])
})
