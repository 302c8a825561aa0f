/** Shows that each invariant of kafkajs groups can fail, and that they allow what kafkajs does by itself. */
import { expect, it } from 'vitest'
import { validHistory, violated } from './valid-history.ts'

const record = (offset: number, label = `events:${offset}`) => ({ partition: 0, offset, label })
const crash = {
  member: 'billing-0',
  reason: 'refused',
  restarts: true,
  hasPartitions: true,
  phase: 'any faults',
}
const rewind = { partition: 0, offset: 2, deliveredCount: 2, isAcknowledged: true }
const stop = { ...crash, reason: 'coordinator not found', restarts: false }

function violatedBy(group: object) {
  const history = validHistory()
  const promised = [record(1), record(2)]
  history.kafkajsGroups.groups.push({
    id: 'billing',
    promised,
    excluded: [],
    skippedOffsets: new Map(),
    repeated: [],
    rewinds: [],
    delivered: promised,
    crashes: [],
    ...group,
  })
  return violated(history)
}

it('allows repeats, a late record that was not promised, and the crashes that the manual names', () => {
  const delivered = [1, 2, 0, 1].map((offset) => record(offset))
  expect(
    violatedBy({
      delivered,
      crashes: [crash, stop, { ...crash, hasPartitions: false, phase: 'one node lost' }],
    }),
  ).toEqual([])
})

it('lets a group that reads on without commits skip only to the end that it has looked up', () => {
  const skipsTo = (offset: number) => violatedBy({ delivered: [], skippedOffsets: new Map([[0, offset]]) })
  expect({ past: skipsTo(3), before: skipsTo(2) }).toEqual({
    past: [],
    before: ['acknowledged records reach each kafkajs group'],
  })
})

it('requires the repeats of a rewind only once it is acknowledged', () => {
  expect({
    repeated: violatedBy({ rewinds: [rewind], delivered: [1, 2, 2].map((offset) => record(offset)) }),
    unacknowledged: violatedBy({ rewinds: [{ ...rewind, isAcknowledged: false }] }),
  }).toEqual({ repeated: [], unacknowledged: [] })
})

it.each([
  ['acknowledged records reach each kafkajs group', { delivered: [record(2)] }],
  ['acknowledged records reach each kafkajs group', { delivered: [record(1, 'other'), record(2)] }],
  ['planned changes repeat nothing for a kafkajs group without commits', { repeated: [record(1)] }],
  ['a rewound kafkajs group receives its records again', { rewinds: [rewind] }],
  ['kafkajs groups receive no records from before their start', { excluded: [record(1)] }],
  ['kafkajs groups receive records in order', { delivered: [record(2), record(1)] }],
  ['kafkajs groups receive records in order', { delivered: [record(1), record(2), record(2, 'other')] }],
  ['kafkajs groups receive only committed records', { topic: 'legacy-ledger' }],
  ['kafkajs consumers keep running', { crashes: [{ ...crash, restarts: false }] }],
  ['kafkajs consumers keep running', { crashes: [{ ...crash, phase: 'one node lost' }] }],
  ['kafkajs consumers keep running', { crashes: [{ ...stop, phase: 'majority serves' }] }],
])('%s: %j', (name, group) => {
  expect(violatedBy(group)).toEqual([name])
})
