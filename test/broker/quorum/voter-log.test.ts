import { describe, expect, it } from 'vitest'
import { leaderChangeBatch, votersBatch, votersIn } from '../../../src/broker/quorum/log/metadata-batches.ts'
import { VoterLog } from '../../../src/broker/quorum/voters/voter-log.ts'
import { UNKNOWN_DIRECTORY, type Voter } from '../../../src/coordination/raft/message.ts'

const voter = (id: number, directoryId = 'Xv3_1d6tT8Ox8oVqv5cDpA'): Voter => ({
  id,
  directoryId,
  endpoints: [{ name: 'CONTROLLER', host: `node-${id}`, port: 9093 }],
})
const configured = [voter(1, UNKNOWN_DIRECTORY)]
const first = { offset: 5, voters: [voter(1)] }
const second = { offset: 9, voters: [voter(1), voter(2)] }

describe('the voter sets', () => {
  it('come from the config until the log has one', () => {
    const log = new VoterLog(configured, [])
    expect([log.current, log.loggedBefore(100)]).toEqual([configured, null])
    log.add(first)
    expect([log.current, log.loggedBefore(5), log.loggedBefore(6)]).toEqual([
      first.voters,
      null,
      first.voters,
    ])
  })

  it('revert when the log is truncated', () => {
    const log = new VoterLog(configured, [first, second])
    expect(log.current).toBe(second.voters)
    log.truncate(9)
    expect(log.current).toBe(first.voters)
    log.truncate(5)
    expect(log.current).toBe(configured)
  })

  it('come from an installed snapshot, or from the config if it has none', () => {
    const log = new VoterLog(configured, [first])
    log.reset(20, second.voters)
    expect([log.current, log.loggedBefore(20)]).toEqual([second.voters, second.voters])
    log.truncate(20)
    expect(log.current).toBe(second.voters)
    log.reset(30, null)
    expect([log.current, log.loggedBefore(30)]).toEqual([configured, null])
  })

  it('are kept while some offset of the log needs them', () => {
    const log = new VoterLog(configured, [first, second, { offset: 12, voters: [voter(2)] }])
    log.prune(10)
    expect(log.loggedBefore(10)).toBe(second.voters)
    expect(log.sets.map(({ offset }) => offset)).toEqual([-1, 9, 12])
    log.prune(2)
    expect(log.sets.length).toBe(3)
  })

  it('list a voter that lost its disk until it is added again', () => {
    const log = new VoterLog(configured, [second, { offset: 12, voters: [voter(1)], isRenewal: true }])
    expect(log.returning).toEqual([voter(2)])
    log.add({ offset: 13, voters: [voter(1), voter(3)] })
    expect(log.returning).toEqual([voter(2)])
    log.add({ offset: 14, voters: [voter(1), voter(2, UNKNOWN_DIRECTORY), voter(3)] })
    log.add({ offset: 15, voters: [voter(1), voter(3)] })
    expect(log.returning).toEqual([])
  })

  it('are read from control batches, with or without a LeaderChange', () => {
    const bytes = Buffer.concat([
      leaderChangeBatch(1, configured, [], 0),
      leaderChangeBatch(1, configured, configured, 0),
      votersBatch(second.voters, false, 0),
      votersBatch(first.voters, true, 0),
    ])
    expect(votersIn(bytes).map(({ voters, isRenewal }) => [voters, isRenewal])).toEqual([
      [configured, false],
      [second.voters, false],
      [first.voters, true],
    ])
  })
})
