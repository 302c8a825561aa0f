import { describe, expect, it } from 'vitest'
import { admitsMessage, meetHistory } from '../../src/coordination/cluster-history.ts'
import { conflictLines, holdingsText } from '../../src/coordination/history-conflict.ts'
import {
  awaitedVotersProblem,
  hasJoinedMajority,
  mayRemoveMark,
} from '../../src/coordination/metadata/awaited-voters.ts'

const EMPTY = { partitionCount: 0, recordCount: 0, newestRecordMs: -1, isComplete: true, awaitsVoters: false }
const FULL = { ...EMPTY, partitionCount: 1, recordCount: 5, newestRecordMs: 1_000 }
const PARTIAL = { ...EMPTY, isComplete: false }
const WAITING = { ...FULL, awaitsVoters: true }

describe('a node that meets another history', () => {
  const original = { id: 'a', recovery: null }
  const restored = { id: 'b', recovery: { previousId: 'x', lostNodes: [] } }
  const recovered = (...lostNodes: number[]) => ({ id: 'c', recovery: { previousId: 'a', lostNodes } })
  const idle = { hasController: false }
  const broker = { isVoter: false, ...idle }

  it.each([
    ['refuse', 'an original', { id: 'b', recovery: null }, FULL, { holdings: EMPTY }],
    ['refuse', 'a restore, with records', restored, FULL, idle],
    ['refuse', 'a restore, after another one', restored, FULL, { history: recovered(), holdings: EMPTY }],
    ['refuse', 'a recovery that counted it as lost', recovered(2), FULL, idle],
    ['join', 'a restore, from an empty cluster', restored, WAITING, { holdings: EMPTY }],
    [
      'wait',
      'a restore, before it knows its topics',
      restored,
      WAITING,
      { holdings: EMPTY, isCaughtUp: false },
    ],
    [
      'wait',
      'a waiting restore, as a dedicated controller',
      restored,
      WAITING,
      { holdings: PARTIAL, ...idle },
    ],
    ['wait', 'a forced restore, while it has a controller', restored, FULL, { holdings: PARTIAL }],
    [
      'join',
      'a restore with a majority, as a dedicated controller',
      restored,
      FULL,
      { holdings: PARTIAL, ...idle },
    ],
    ['join', 'a recovery that kept it', recovered(), WAITING, idle],
    [
      'join',
      'a recovery of its own recovery',
      recovered(),
      WAITING,
      { history: { ...restored, id: 'a' }, ...idle },
    ],
    ['wait', 'a recovery that kept it, while it has a controller', recovered(), WAITING, {}],
    ['wait', 'a waiting recovery, as a broker', recovered(), WAITING, broker],
    ['join', 'a recovery with a majority, as a broker', recovered(), FULL, broker],
    ['join', 'the recovery of an earlier release, as a broker', recovered(), undefined, broker],
  ])('will %s for %s', (verdict, _, history, holdings, own) => {
    const node = {
      nodeId: 2,
      history: original,
      holdings: FULL,
      isVoter: true,
      isCaughtUp: true,
      hasController: true,
      ...own,
    }
    const meet = (hasLeader: boolean) =>
      meetHistory({ history, isCommitted: true, hasLeader }, holdings, node)
    expect({ withLeader: meet(true), without: meet(false) }).toEqual({
      withLeader: verdict,
      without: verdict === 'join' ? 'wait' : verdict,
    })
  })
})

it.each([
  ['append-request', false],
  ['snapshot-chunk', false],
  ['take-over', false],
  ['append-response', true],
])('a node with a history admits the %s of an empty node: %s', (type, isAdmitted) => {
  const empty = { history: null, isCommitted: false, hasLeader: false }
  expect(admitsMessage({ id: 'a', recovery: null }, false, empty, { type })).toBe(isAdmitted)
})

describe('the report of a conflict', () => {
  it.each([
    ['nodes 2, 3', 'equal records', FULL, FULL],
    ['nodes 2, 3', 'fewer but newer records', { ...FULL, recordCount: 1, newestRecordMs: 1_001 }, FULL],
    ['nodes 2, 3', 'only some partitions, beside a restore', PARTIAL, WAITING],
    ['node 1', 'only some partitions, beside a survivor', PARTIAL, FULL],
    [
      'node 1',
      'all partitions and older records, beside a restore',
      { ...FULL, newestRecordMs: 999 },
      WAITING,
    ],
    ['node 1', 'fewer records of the same time', { ...FULL, recordCount: 4 }, FULL],
    ['node 1', 'an earlier release', null, FULL],
  ])('first keeps %s if the majority has %s', (kept, _, majority, single) => {
    const lines = conflictLines(
      { nodeIds: [2, 3], nodeId: 2, holdings: majority, takesWrites: true },
      { nodeIds: [1], nodeId: 1, holdings: single, takesWrites: false },
    )
    expect(/data of ([^:]+)/.exec(lines.join())[1]).toBe(kept)
  })

  it.each([
    [EMPTY, 'Node 1 holds no records.'],
    [
      { ...FULL, newestRecordMs: 0 },
      'Node 1 holds about 5 records in 1 partition, the newest from 1970-01-01T00:00:00.000Z.',
    ],
    [{ ...FULL, newestRecordMs: Number.MAX_SAFE_INTEGER }, 'Node 1 holds about 5 records in 1 partition.'],
  ])('describes %j', (holdings, text) => expect(holdingsText({ nodeId: 1, holdings })).toBe(text))
})

it.each([
  [1, 1, true, false, null],
  [1, 2, false, false, /^The cluster takes no writes, because only 1 of 2 configured voters has/],
  [2, 2, true, true, null],
  [2, 3, true, false, /^Only 2 of 3 configured voters have/],
  [4, 3, true, true, null],
])('a new history with %i of %i voters', (joined, configured, hasMajority, isSettled, problem) => {
  const counts = { joined, configured }
  expect({
    hasMajority: hasJoinedMajority(counts),
    isSettled: mayRemoveMark(counts),
    problem: awaitedVotersProblem(counts, [], !hasMajority),
  }).toEqual({ hasMajority, isSettled, problem: problem && expect.stringMatching(problem) })
})
