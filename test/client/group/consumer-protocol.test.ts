/** The subscriptions and assignments that consumers exchange, and the exact results of the assignors. */
import { expect, it } from 'vitest'
import {
  assignPartitions,
  decodeAssignment,
  decodeSubscriptions,
  encodeSubscription,
} from '../../../src/client/group/consumer-protocol.ts'
import { assignors } from '../../../src/client/index.ts'

const partitions = (text) =>
  text
    .split(' ')
    .filter(Boolean)
    .map(([topic, index]) => ({ topic, partition: Number(index) }))
const member = (memberId, topics = 'ab', owned = '', generation = -1, userData = null) => ({
  memberId,
  topics: [...topics],
  owned: partitions(owned),
  generation,
  userData,
})
const shown = (list) =>
  list
    .map(({ topic, partition }) => topic + partition)
    .sort()
    .join(' ')

function assign(assignor, members, counts) {
  const assignment = assignor.assign({ members, partitionCounts: new Map(Object.entries(counts)) })
  return members.map(({ memberId }) => shown(assignment.get(memberId).partitions))
}

it('deals out ranges and turns as Java does', () => {
  const members = [member('1'), member('2'), member('3', 'b')]
  expect(assign(assignors.range, members, { a: 3, b: 4, c: 1 })).toEqual(['a0 a1 b0 b1', 'a2 b2', 'b3'])
  expect(assign(assignors.roundRobin, members, { a: 3, b: 4, c: 1 })).toEqual(['a0 a2 b2', 'a1 b0 b3', 'b1'])
})

it.each([
  [
    'keeps a difference of one',
    [member('1', 'a', 'a0 a1'), member('2', 'a', 'a2')],
    { a: 3 },
    ['a0 a1', 'a2'],
  ],
  ['evens out a difference of two', [member('1', 'a', 'a0 a1'), member('2', 'a')], { a: 2 }, ['a0', 'a1']],
  [
    'ignores a claim beyond the topic or the subscription',
    [member('1', 'a', 'a1 b0'), member('2', 'b')],
    { a: 1, b: 1 },
    ['a0', 'b0'],
  ],
  ['keeps partition 0 with its owner', [member('1', 'a'), member('2', 'a', 'a0')], { a: 1 }, ['', 'a0']],
  [
    'places the topic with the fewest subscribers first',
    [member('1'), member('2', 'a')],
    { a: 1, b: 1 },
    ['b0', 'a0'],
  ],
  [
    'moves nothing to a member that is only one below',
    [member('1', 'a', 'a0 a1'), member('2', 'a', 'a2'), member('3', 'c')],
    { a: 3 },
    ['a0 a1', 'a2', ''],
  ],
  [
    'prefers a stated generation to the user data',
    [member('1', 'a', 'a0', 0, Buffer.of(0, 0, 0, 9)), member('2', 'a', 'a0', 1)],
    { a: 1 },
    ['', 'a0'],
  ],
  [
    'ignores user data that is too short',
    [member('1', 'a', 'a0', -1, Buffer.of(9, 9, 9)), member('2', 'a', 'a0', 0)],
    { a: 1 },
    ['', 'a0'],
  ],
  ['takes an empty group', [], { a: 1 }, []],
])('the sticky assignor %s', (_, members, counts, expected) => {
  expect(assign(assignors.cooperativeSticky, members, counts)).toEqual(expected)
})

it('sorts static members first, and reads what a malformed or older subscription has', () => {
  const subscription = {
    topics: ['a'],
    owned: partitions('a1'),
    generation: 4,
    rack: 'r',
    userData: Buffer.of(1),
  }
  const bytes = encodeSubscription(subscription)
  const fromKafkajs = Buffer.from('00010000000100016100000000', 'hex')
  const members = [
    { memberId: 'b', groupInstanceId: null, metadata: Buffer.of(0) },
    { memberId: 'a', groupInstanceId: null, metadata: fromKafkajs },
    {
      memberId: 'z',
      groupInstanceId: 'static',
      metadata: Buffer.concat([Buffer.of(0, 9), bytes.subarray(2)]),
    },
  ]
  expect(decodeSubscriptions({ members })).toMatchObject([
    { memberId: 'z', instanceId: 'static', ...subscription },
    { memberId: 'a', topics: ['a'], owned: [], generation: -1 },
    { memberId: 'b', topics: [], userData: null },
  ])
})

it('withholds a partition that moves only if the assignor is cooperative', async () => {
  const members = [member('1', 'a', 'a0 a1'), member('2', 'a'), member('3', 'a')]
  const wanted = new Map([
    ['1', { partitions: partitions('a0') }],
    ['2', { partitions: partitions('a1 a2') }],
  ])
  const result = async (cooperative) =>
    [...(await assignPartitions({ cooperative, assign: () => wanted }, members, new Map())).values()].map(
      (bytes) => shown(decodeAssignment(bytes).partitions),
    )
  expect([await result(true), await result(false)]).toEqual([
    ['a0', 'a2', ''],
    ['a0', 'a1 a2', ''],
  ])
})

it('takes empty bytes for no assignment, and refuses malformed ones', () => {
  expect(decodeAssignment(Buffer.of(0))).toEqual({ partitions: [], userData: null })
  expect(() => decodeAssignment(Buffer.of(0, 0))).toThrow('sent a malformed assignment')
})
