import { describe, expect, it } from 'vitest'
import {
  isFuller,
  type LogSummary,
  LogVerification,
} from '../../../src/coordination/replication/log-verification.ts'

function summary(
  endOffset: number,
  epochs: Record<number, number> = { 1: 0 },
  highWatermark = 0,
): LogSummary {
  const entries = Object.entries(epochs).map(([epoch, startOffset]) => ({
    epoch: Number(epoch),
    startOffset,
  }))
  return { endOffset, persistedOffset: endOffset, highWatermark, epochs: entries }
}

const own = { endOffset: 10, lastEpoch: 1 }

it.each([
  ['the same log', summary(10), false],
  ['more records of the same epoch', summary(12), true],
  ['more records of a later epoch', summary(12, { 1: 0, 2: 10 }), true],
  ['a longer log that diverged in a later epoch', summary(12, { 1: 0, 2: 5 }), false],
  ['committed records beyond the end, in a later epoch', summary(12, { 2: 11 }, 12), true],
  ['committed records that an unclean election gave up', summary(12, { 0: 0 }, 12), false],
  ['an empty log that starts beyond the end', summary(12, { 1: 12 }, 12), true],
  ['an empty log that an unclean election gave up', summary(12, { 0: 12 }, 12), false],
])('a follower with %s is fuller: %#', (_name, follower, expected) => {
  expect(isFuller(follower, own)).toBe(expected)
})

describe('an elected replica with an unverified log', () => {
  function verify(
    lostRecords: boolean,
    reports: Record<number, LogSummary>,
    { isr = [1], eligible = [3], active = [1, 2], nowMs = 0, allowsUnclean = false, reportedMs = 0 } = {},
  ) {
    const verification = new LogVerification(1, own, lostRecords, 0)
    const facts = {
      partition: {
        leader: 1,
        leaderEpoch: 3,
        partitionEpoch: 3,
        replicas: [1, 2, 3],
        isr,
        eligibleLeaderReplicas: eligible,
      },
      brokerEpochs: new Map(active.map((id) => [id, 7n])),
      allowsUnclean,
      nowMs,
    }
    verification.decide({ ...facts, nowMs: 0 })
    for (const [id, report] of Object.entries(reports))
      verification.onSummary(Number(id), 7n, report, reportedMs)
    return verification.decide(facts)
  }

  it('leads when every follower has reported no more than it has', () => {
    expect(verify(false, { 2: summary(10), 3: summary(4) })).toEqual({ kind: 'lead', isVerified: true })
  })

  it('counts an empty follower that knows no epoch only if it is electable', () => {
    const reports = { 2: summary(12, {}, 12), 3: summary(4) }
    expect(verify(false, reports, { eligible: [2] })).toEqual({ kind: 'transfer', isr: [2] })
    expect(verify(false, reports)).toEqual({ kind: 'lead', isVerified: true })
  })

  it('waits for a missing report, then leads unverified', () => {
    expect(verify(false, { 2: summary(10) })).toEqual({ kind: 'wait' })
    expect(verify(false, { 2: summary(10) }, { nowMs: 2_000 })).toEqual({ kind: 'lead', isVerified: false })
  })

  it('transfers leadership to a fuller follower once that one is active and has synced', () => {
    const reports = { 2: summary(12), 3: summary(10) }
    expect(verify(false, reports)).toEqual({ kind: 'transfer', isr: [2] })
    expect(verify(false, reports, { active: [1] })).toEqual({ kind: 'wait' })
    expect(verify(false, { ...reports, 2: { ...summary(12), persistedOffset: 9 } })).toEqual({ kind: 'wait' })
  })

  it('prefers a fuller follower that is eligible, and gives it time to report and become active', () => {
    const reports = { 2: summary(14), 3: summary(12) }
    expect(verify(false, reports, { active: [1, 2, 3] })).toEqual({ kind: 'transfer', isr: [3] })
    const late = { nowMs: 9_000, reportedMs: 8_000 }
    expect(verify(false, reports, late)).toEqual({ kind: 'wait' })
    expect(verify(false, { 2: summary(12) })).toEqual({ kind: 'wait' })
    expect(verify(false, { 2: summary(12) }, { ...late, active: [1, 2, 3] })).toEqual({
      kind: 'transfer',
      isr: [2],
    })
  })

  it('waits for an eligible replica that is down without a limit if another follower is fuller', () => {
    const later = { nowMs: 60_000 }
    const fuller = { 2: summary(12) }
    expect(verify(false, fuller, later)).toEqual({ kind: 'wait', isForElectable: true })
    expect(verify(false, fuller, { ...later, allowsUnclean: true })).toEqual({ kind: 'transfer', isr: [2] })
    expect(verify(false, { ...fuller, 3: summary(4) }, later)).toEqual({ kind: 'transfer', isr: [2] })
  })

  it.each([
    ['has not reported', {}, [3]],
    ['has a later epoch', { 3: summary(10, { 1: 0, 2: 8 }) }, [3]],
    ['is longer', { 3: summary(11, { 0: 0 }) }, [3]],
    ['has the same log', { 3: summary(10) }, [2]],
  ])('passes over an ISR member only if it cannot have more: one that %s', (_, report, isr) => {
    const options = { isr: [1, 3], eligible: [], active: [1, 2, 3] }
    expect(verify(false, { 2: summary(12), ...report }, options)).toEqual({ kind: 'transfer', isr })
  })

  it("waits even for a running eligible replica without a limit if a follower's high watermark proves a loss", () => {
    const later = { nowMs: 60_000, active: [1, 2, 3] }
    const proof = { 2: summary(12, { 1: 0 }, 11) }
    const transfer = { kind: 'transfer', isr: [2] }
    expect(verify(false, proof, later)).toEqual({ kind: 'wait', isForElectable: true })
    expect(verify(false, proof, { ...later, allowsUnclean: true })).toEqual(transfer)
    expect(verify(false, { ...proof, 3: summary(4) }, later)).toEqual(transfer)
    expect(verify(false, { 2: summary(12, { 1: 0 }, 10) }, later)).toEqual(transfer)
  })

  it('after a proven loss, yields only to an eligible replica, however long that takes', () => {
    expect(verify(true, { 2: summary(12) }, { nowMs: 60_000 })).toEqual({ kind: 'wait' })
    expect(verify(true, {}, { active: [1, 3] })).toEqual({ kind: 'transfer', isr: [3] })
  })

  it('after a proven loss with no eligible replica, needs a report or unclean elections', () => {
    expect(verify(true, {}, { eligible: [], nowMs: 60_000 })).toEqual({ kind: 'wait' })
    expect(verify(true, { 2: summary(12) }, { eligible: [] })).toEqual({ kind: 'transfer', isr: [2] })
    expect(verify(true, {}, { nowMs: 60_000, allowsUnclean: true })).toMatchObject({ kind: 'lead' })
  })
})
