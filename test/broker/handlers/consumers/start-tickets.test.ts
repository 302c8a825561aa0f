/** The tickets that connect a kafkajs consumer's ListOffsets with its group. */
import { expect, it } from 'vitest'
import { issuerOf, StartTickets } from '../../../../src/broker/handlers/consumers/start-tickets.ts'

const imageOf = (...ids: number[]) => ({ brokers: new Map(ids.map((id) => [id, {}])) })
const image = imageOf(30, 4, 100)
const app = { principal: 'User:a', clientId: 'app' }

function ticketsOf(nodeId: number) {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs }
  return { clock, tickets: new StartTickets(nodeId, clock) }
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
