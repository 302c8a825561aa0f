/** A node that lost its disk becomes a voter again in two changes, once it has caught up. */
import { describe, expect, it } from 'vitest'
import { UNKNOWN_DIRECTORY, type Voter } from '../../../src/coordination/raft/message.ts'
import { planVoterRepair } from '../../../src/coordination/raft/voter-repair.ts'

const at = (port: number) => [{ name: 'CONTROLLER', host: 'h', port }]
const voter = (id: number, directoryId = `disk-${id}`): Voter => ({ id, directoryId, endpoints: at(id) })
const wanted = new Map([1, 2, 3].map((id) => [id, at(id)]))
const base = { voters: [voter(1), voter(2), voter(3)], highWatermark: 100, wanted }
const fresh = (id: number, logEndOffset = 100) => ({ id, directoryId: `new-${id}`, logEndOffset })

describe('a lost disk', () => {
  it('is removed before the new one is added', () => {
    const without = planVoterRepair({ ...base, observers: [fresh(3)] })
    expect(without).toEqual([voter(1), voter(2)])
    const whole = planVoterRepair({ ...base, voters: without ?? [], observers: [fresh(3)] })
    expect(whole).toEqual([voter(1), voter(2), voter(3, 'new-3')])
    expect(planVoterRepair({ ...base, voters: whole ?? [], observers: [] })).toBeNull()
  })

  it('is kept until the new one has caught up', () => {
    expect(planVoterRepair({ ...base, observers: [fresh(3, 99)] })).toBeNull()
  })

  it('is not detected for a voter with an unknown directory', () => {
    const voters = [voter(1), voter(2), voter(3, UNKNOWN_DIRECTORY)]
    expect(planVoterRepair({ ...base, voters, observers: [fresh(3)] })).toBeNull()
  })
})

describe('an observer', () => {
  it('becomes a voter only if it is configured as one', () => {
    expect(planVoterRepair({ ...base, observers: [fresh(4)] })).toBeNull()
    const voters = [voter(1), voter(2)]
    expect(planVoterRepair({ ...base, voters, observers: [fresh(4), fresh(3)] })).toEqual([
      ...voters,
      voter(3, 'new-3'),
    ])
  })

  it("never causes the last voter's removal", () => {
    expect(planVoterRepair({ ...base, voters: [voter(1)], observers: [fresh(1)] })).toBeNull()
  })
})
