/** Broker 1 has lost records. Broker 2 is ahead of it, but cannot be elected by the controller. */
import { expect, it } from 'vitest'
import { Candidacy } from '../../../src/broker/partitions/candidacy.ts'
import { silentLog } from '../../../src/runtime/log.ts'

function start() {
  const candidacy = new Candidacy(1, 'proven', silentLog, () => {})
  const log = { topic: 't', partition: 0, logEndOffset: 5, integrity: { corruptRanges: [] } }
  const decide = (brokerEpoch = 2n) => {
    candidacy.onReport(2, { position: { epoch: 1, offset: 9 }, committed: { epoch: 1, offset: 5 } })
    return candidacy.decide(log, {
      partition: { replicas: [1, 2], isr: [1], eligibleLeaderReplicas: [], leaderRecoveryState: 0 },
      settings: { restartWaitMs: 5_000 },
      position: { epoch: 1, offset: 5 },
      impairments: new Map(),
      brokerEpochs: new Map([
        [1, 1n],
        [2, brokerEpoch],
      ]),
      nowMs: 0,
    }).kind
  }
  return { candidacy, decide }
}

it('proposes a hand-over again if the controller has rejected it', () => {
  const { candidacy, decide } = start()
  expect([decide(), decide()]).toEqual(['hand-over', 'hand-over'])
  candidacy.onNewEpoch(1)
  expect(decide()).toBe('hand-over')
})

it('does not hand over to a successor that has handed back, until that has restarted', () => {
  const { candidacy, decide } = start()
  decide()
  for (const leader of [2, 1]) candidacy.onNewEpoch(leader)
  expect([decide(), decide(3n)]).toEqual(['wait', 'hand-over'])
})
