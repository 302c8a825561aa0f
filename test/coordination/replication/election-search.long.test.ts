/** An exhaustive search of the elections after restarts. `election-search.ts` says what it covers. */
import { expect, it } from 'vitest'
import { decideCandidacy, isInDoubt } from '../../../src/coordination/replication/leader-candidacy.ts'
import { logPosition } from '../../../src/coordination/replication/log-position.ts'
import { mayBeElected } from '../../../src/coordination/replication/partition-leader.ts'
import { IS_FULL } from '../../support/counts.ts'
import { search } from './election-search.ts'

/** The numbers of leader epochs. Four take about a minute. */
const LONG = 4
const SHORT = IS_FULL ? 4 : 3

it.each([
  ['older disk', LONG],
  ['older log', SHORT],
  ['shortened log', SHORT],
] as const)(
  'no history with one %s loses a committed record in %i epochs, and any two brokers serve',
  (fault, epochs) => {
    const { stateCount, violation } = search({ fault, epochs, records: 2 })
    expect(violation).toBeNull()
    expect(stateCount).toBeGreaterThan(1_000)
  },
)

const LOSS = /broker 0 is chosen without a committed record/
const LOW_RANK = /ranks behind the last commit/

it.each([
  [
    'a longer follower prolongs the wait',
    'none',
    { decideCandidacy: waitingForLonger },
    /neither of brokers/,
  ],
  [
    'logs rank by their last record',
    'none',
    { logPosition: (log, _, end) => logPosition(log, null, end), unsyncedOffset: (offset) => offset },
    LOW_RANK,
  ],
  [
    'a replica counts before it has stored the epoch',
    'none',
    { unsyncedOffset: (offset) => offset },
    LOW_RANK,
  ],
  [
    "a follower's claim counts as a proven loss",
    'none',
    { decideCandidacy: (facts) => decideCandidacy({ ...facts, hasLoss: isInDoubt(facts) }) },
    /is chosen without a committed record|neither of brokers/,
  ],
  ['a truncation stores nothing', 'none', { syncedEpochBelow: (_, synced) => synced }, LOW_RANK],
  ['logs rank by their length', 'older disk', { decideCandidacy: byLength }, LOSS],
])('the search notices if %s', (_, fault, replaced, violation) => {
  expect(search({ fault, epochs: 3, records: 2 }, replaced).violation).toMatch(violation)
})

function byLength(facts) {
  const withoutEpoch = ({ offset }) => ({ epoch: -1, offset })
  const reports = new Map([...facts.reports].map(([id, position]) => [id, withoutEpoch(position)]))
  return decideCandidacy({ ...facts, position: withoutEpoch(facts.position), reports })
}

function waitingForLonger(facts) {
  const { reports, position, partition } = facts
  const isLonger = [...reports].some(
    ([id, { offset }]) => offset > position.offset && !mayBeElected(partition, id),
  )
  return decideCandidacy({ ...facts, hasLoss: facts.hasLoss || isLonger })
}
