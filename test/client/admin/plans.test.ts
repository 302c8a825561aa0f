/** Reassignment files, and plans for a replication factor. */
import { describe, expect, it } from 'vitest'
import { formatReassignments, parseReassignments } from '../../../src/client/admin/reassignment/file.ts'
import { planMoves, planReplicationFactor } from '../../../src/client/admin/reassignment/plan.ts'

const placed = (...lists) => lists.map((replicas, partition) => ({ topic: 't', partition, replicas }))

describe('a reassignment file', () => {
  const entry = { topic: 't', partition: 0, replicas: [0, 2 ** 31 - 1] }
  const file = (changes) => JSON.stringify({ partitions: [{ ...entry, ...changes }] })

  it('is read back as it was written, and may have "any" log directories', () => {
    expect(parseReassignments(formatReassignments(placed([1], [2, 3])))).toEqual(placed([1], [2, 3]))
    expect(parseReassignments(file({ log_dirs: ['any', 'any'] }))).toEqual([entry])
  })

  it.each([
    ['[]', 'the file must be an object'],
    ['null', 'the file must be an object'],
    ['{"partitions":[1]}', 'entry 1 must be an object'],
    ['{"version":2,"partitions":[]}', '"version" must be 1'],
    ['{"partitions":[]}', 'it lists no "partitions"'],
    ['{"partitions":{}}', 'it lists no "partitions"'],
    [file({ leader: 1 }), 'entry 1 has the unknown field "leader"'],
    [file({ topic: '' }), 'entry 1 needs a "topic"'],
    [file({ topic: 1 }), 'entry 1 needs a "topic"'],
    [file({ partition: -1 }), 'entry 1 needs a "partition" number'],
    [file({ partition: 0.5 }), 'entry 1 needs a "partition" number'],
    [file({ replicas: [] }), 'needs "replicas"'],
    [file({ replicas: 1 }), 'needs "replicas"'],
    [file({ replicas: [2 ** 31] }), 'needs "replicas"'],
    [file({ replicas: [1, 1] }), 'entry 1 lists a broker twice'],
    [file({ log_dirs: ['/data'] }), 'has "log_dirs" other than "any"'],
    [file({ log_dirs: 'any' }), 'has "log_dirs" other than "any"'],
    [JSON.stringify({ partitions: [entry, entry] }), 'entry 2 repeats an earlier partition'],
  ])('refuses %s', (text, message) => expect(() => parseReassignments(text)).toThrow(message))
})

describe('a plan for a replication factor', () => {
  const plan = (partitions, factor, candidates, racks = {}) =>
    planReplicationFactor(
      partitions,
      factor,
      { candidates, rackOf: (broker) => racks[broker] ?? null },
      partitions,
    ).map(({ target }) => target)

  it('adds the least loaded broker, and omits partitions that have the factor', () => {
    expect(plan(placed([1], [1], [2, 1]), 2, [1, 2, 3])).toEqual([
      [1, 3],
      [1, 2],
    ])
  })

  it('prefers a new rack to a low load', () => {
    expect(plan(placed([1], [3, 1]), 2, [1, 2, 3], { 1: 'a', 2: 'a', 3: 'b' })).toEqual([[1, 3]])
  })

  it('keeps the preferred leader, spreads the followers that stay, and drops cordoned ones first', () => {
    expect(plan(placed([1, 2, 3], [1, 2, 3]), 2, [1, 2, 3])).toEqual([
      [1, 2],
      [1, 3],
    ])
    expect(plan(placed([1, 2, 3]), 2, [3])).toEqual([[1, 3]])
    expect(plan(placed([1, 2, 3]), 2, [])).toEqual([[1, 2]])
  })
})

it('a drain gives the two replicas of a partition to different brokers', () => {
  const partitions = placed([1, 2], [4], [4], [4])
  expect(planMoves(partitions.slice(0, 1), [3, 4], (broker) => broker > 2, partitions)[0].target).toEqual([
    3, 4,
  ])
})
