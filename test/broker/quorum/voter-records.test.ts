import { expect, it } from 'vitest'
import { leaderChangeRecord } from '../../../src/broker/quorum/voters/voter-records.ts'

it('writes LeaderChange in the only version that Kafka reads', () => {
  const voters = [{ id: 1, directoryId: 'AAAAAAAAAAAAAAAAAAAAAQ', endpoints: [] }]
  expect(leaderChangeRecord(1, voters).value).toEqual({
    version: 0,
    leaderId: 1,
    voters: [{ voterId: 1 }],
    grantingVoters: [{ voterId: 1 }],
  })
})
