/** The tickets that connect a kafkajs consumer's ListOffsets with its group. */
import { expect, it } from 'vitest'
import { issuerOf, StartTickets } from '../../../../src/broker/handlers/consumers/start-tickets.ts'
import { KafkajsGroup } from '../../../coordination/groups/rejoin/kafkajs-group.ts'

const imageOf = (...ids: number[]) => ({ brokers: new Map(ids.map((id) => [id, {}])) })
const image = imageOf(30, 4, 100)
const app = { principal: 'User:a', clientId: 'app' }

function ticketsOf(nodeId: number) {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs }
  return { clock, tickets: new StartTickets(nodeId, clock) }
}

function connection() {
  const listeners = []
  const close = () => {
    for (const listener of listeners) listener()
  }
  return { closed: false, onClosed: (listener) => listeners.push(listener), close }
}

it.each([
  [4, [2, 5, 2]],
  [30, [3, 6, 3]],
  [100, [4, 7, 4]],
])("gives each of a client's groups its own ticket, which names broker %i", (nodeId, expected) => {
  const { tickets } = ticketsOf(nodeId)
  const issued = ['a', 'b', 'a'].map((groupId) => tickets.issue(app, groupId, image))
  expect(issued).toEqual(expected)
  expect(issued.map((ticket) => [issuerOf(ticket, image), tickets.groupOf(app, ticket)])).toEqual(
    ['a', 'b', 'a'].map((groupId) => [nodeId, groupId]),
  )
})

it('is valid only for the client that got it', () => {
  const { tickets } = ticketsOf(4)
  const ticket = tickets.issue(app, 'a', image)
  const others = [
    { ...app, principal: 'User:b' },
    { ...app, clientId: 'other' },
  ]
  expect(others.map((holder) => tickets.groupOf(holder, ticket))).toEqual([undefined, undefined])
})

it('reuses a ticket, and forgets a client, a minute after its last use', () => {
  const { tickets, clock } = ticketsOf(4)
  const gone = { ...app, clientId: 'gone' }
  tickets.issue(gone, 'a', image)
  const issueAt = (nowMs: number, groupId: string) => {
    clock.nowMs = nowMs
    return tickets.issue(app, groupId, image)
  }
  expect([
    issueAt(0, 'a'),
    issueAt(1, 'b'),
    issueAt(2, 'a'),
    issueAt(60_000, 'c'),
    issueAt(60_001, 'd'),
  ]).toEqual([2, 5, 2, 8, 5])
  expect(tickets.groupOf(gone, 2)).toBeUndefined()
})

it('replaces a ticket that names another broker since the cluster has grown', () => {
  const { tickets } = ticketsOf(30)
  const grown = imageOf(1, 4, 30, 100)
  tickets.issue(app, 'a', image)
  expect(issuerOf(tickets.issue(app, 'a', grown), grown)).toBe(30)
})

it("takes a client with a member's client id for that member only while the member's connection is unknown", () => {
  const { tickets } = ticketsOf(4)
  const group = new KafkajsGroup({ t: 1 }).stabilize({ a: [0] })
  const [own, other] = [connection(), connection()]
  const verdicts = () =>
    [
      [own, 'c'],
      [other, 'c'],
      [other, 'admin'],
    ].map(([one, clientId]) => tickets.mayBeMember(one, clientId, group.state, 'g'))
  expect(verdicts()).toEqual([true, true, false])
  tickets.onMemberRequest(own, group.idOf('a'))
  // A new member has no offsets to look up yet.
  group.join('b')
  expect(verdicts()).toEqual([true, false, false])
  own.close()
  expect(verdicts()).toEqual([true, true, false])
  group.send('leave-group', 'a')
  expect(verdicts()).toEqual([false, false, false])
})
