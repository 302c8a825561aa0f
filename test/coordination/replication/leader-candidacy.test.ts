import { describe, expect, it } from 'vitest'
import { decideCandidacy } from '../../../src/coordination/replication/leader-candidacy.ts'

const at = (epoch: number, offset: number) => ({ epoch, offset })
const OWN = at(2, 10)
const LEAD = { kind: 'lead' }
const handOver = (successor: number, staysElectable = true) => ({
  kind: 'hand-over',
  successor,
  staysElectable,
})
const waitFor = (...awaited: number[]) => expect.objectContaining({ kind: 'wait', awaited })

/** Broker 1 is elected. By default 3 is electable and 2 is not, and both are active. */
function decide(
  reports: Record<number, typeof OWN>,
  {
    eligible = [3],
    active = [2, 3],
    replicas = [1, 2, 3],
    claimed = at(-1, 0),
    acceptsLoss = false,
    isWaitOver = false,
    restartWaitMs = 5_000,
    ...facts
  } = {},
) {
  return decideCandidacy({
    nodeId: 1,
    partition: {
      leader: 1,
      leaderEpoch: 5,
      partitionEpoch: 5,
      replicas,
      isr: [1],
      eligibleLeaderReplicas: eligible,
    },
    position: OWN,
    reports: new Map(Object.entries(reports).map(([id, position]) => [Number(id), position])),
    settings: { allowsUnclean: acceptsLoss, restartWaitMs },
    canLead: (id) => active.includes(id),
    hasLoss: false,
    claims: [claimed],
    formerSuccessors: [],
    waitedMs: isWaitOver ? 5_000 : 4_999,
    ...facts,
  })
}

describe('with an electable peer', () => {
  it.each([
    ['equal', OWN, LEAD],
    ['shorter', at(2, 9), LEAD],
    ['longer in an earlier epoch', at(1, 20), LEAD],
    ['longer', at(2, 11), handOver(3)],
    ['shorter in a later epoch', at(3, 5), handOver(3)],
  ])('decides at once when that one is %s', (_, position, verdict) => {
    expect(decide({ 3: position })).toEqual(verdict)
  })

  it('needs only one of two, and hands over to the one that is furthest ahead', () => {
    const eligible = [2, 3]
    expect(decide({ 2: OWN }, { eligible })).toEqual(LEAD)
    expect(decide({ 2: at(2, 12), 3: at(3, 4) }, { eligible })).toEqual(handOver(3))
    expect(decide({ 2: at(3, 4), 3: at(2, 12) }, { eligible })).toEqual(handOver(2))
  })

  it.each([
    [OWN, LEAD],
    [at(2, 12), handOver(2)],
    [at(3, 12), LEAD],
  ])(
    'waits for it whatever another follower reports, and then takes the longest of the same epoch',
    (position, verdict) => {
      expect(decide({ 2: position })).toEqual(waitFor(3))
      expect(decide({ 2: position }, { isWaitOver: true })).toEqual(verdict)
    },
  )

  it('waits for one that is ahead to become active, but not for ever', () => {
    expect(decide({ 3: at(2, 11) }, { active: [2] })).toEqual(waitFor(3))
    expect(decide({ 3: at(2, 11) }, { active: [2], isWaitOver: true })).toEqual(LEAD)
  })

  it('says whether its wait ends, which a topic that accepts a loss ensures', () => {
    const unlimited = { restartWaitMs: -1, isWaitOver: true, active: [] }
    expect(decide({})).toMatchObject({ isLimited: true })
    expect(decide({}, { hasLoss: true })).toMatchObject({ isLimited: false })
    expect(decide({}, unlimited)).toMatchObject({ isLimited: false })
    expect(decide({}, { ...unlimited, acceptsLoss: true })).toEqual(LEAD)
  })

  describe('after a claim that it lacks committed records', () => {
    const claimed = at(4, 1)

    it('still goes by the comparison with the peer, and stays electable', () => {
      expect(decide({ 2: claimed, 3: OWN }, { claimed })).toEqual(LEAD)
      expect(decide({ 2: claimed, 3: at(2, 11) }, { claimed })).toEqual(handOver(3))
    })

    it('waits for the peer without a limit, or hands over to it if it runs', () => {
      expect(decide({ 2: claimed }, { claimed, isWaitOver: true, active: [2] })).toEqual(waitFor(3))
      expect(decide({ 2: claimed }, { claimed, isWaitOver: true })).toEqual(handOver(3))
    })
  })

  describe('after a proven loss', () => {
    const lost = { hasLoss: true, isWaitOver: true }

    it('gives up its electability to the peer, even to one that is not ahead', () => {
      expect(decide({ 3: at(2, 9) }, { hasLoss: true })).toEqual(handOver(3, false))
      expect(decide({ 3: OWN }, { ...lost, active: [2] })).toEqual(waitFor(3))
    })

    it('keeps waiting while the peer is down, although another follower is ahead', () => {
      expect(decide({ 2: at(2, 12) }, { ...lost, active: [2] })).toEqual(waitFor(3))
    })

    it('hands over to a running peer that does not report, once the wait is over', () => {
      expect(decide({}, { hasLoss: true })).toEqual(waitFor(3))
      expect(decide({ 2: at(2, 12) }, { ...lost, acceptsLoss: true })).toEqual(handOver(3, false))
    })

    it('takes the best of the rest if the topic accepts a loss', () => {
      const accepted = { ...lost, active: [2], acceptsLoss: true }
      expect(decide({ 2: at(2, 12) }, accepted)).toEqual(handOver(2, false))
      expect(decide({ 2: OWN }, accepted)).toEqual(LEAD)
    })
  })
})

describe('without an electable peer', () => {
  const alone = { eligible: [] }

  it('leads at once as the only replica, and ignores a removed one', () => {
    expect(decide({ 2: at(2, 12) }, { ...alone, replicas: [1], hasLoss: true })).toEqual(LEAD)
  })

  it('waits for all followers, but not for ever', () => {
    expect(decide({ 2: OWN }, alone)).toEqual(waitFor(3))
    expect(decide({ 2: OWN, 3: OWN }, alone)).toEqual(LEAD)
    expect(decide({ 2: OWN }, { ...alone, isWaitOver: true })).toEqual(LEAD)
    expect(decide({ 2: OWN }, { ...alone, isWaitOver: true, hasLoss: true })).toEqual(waitFor(3))
  })

  it('hands over to a follower that extends its log, once that one is active', () => {
    expect(decide({ 2: at(2, 11) }, alone)).toEqual(handOver(2))
    expect(decide({ 2: at(4, 3) }, { ...alone, position: at(-1, 0) })).toEqual(handOver(2))
    expect(decide({ 2: at(2, 11), 3: OWN }, { ...alone, active: [] })).toEqual(waitFor(2))
  })

  it('does not hand over again to a follower that has handed back', () => {
    expect(decide({ 2: at(2, 11), 3: OWN }, { ...alone, formerSuccessors: [2] })).toEqual(waitFor(2))
  })

  it('hands over to one that may have diverged only after a proven loss', () => {
    expect(decide({ 2: at(3, 11), 3: OWN }, alone)).toEqual(LEAD)
    expect(decide({ 2: at(3, 11), 3: OWN }, { ...alone, hasLoss: true })).toEqual(handOver(2, false))
  })
})
