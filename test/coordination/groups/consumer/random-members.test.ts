/** Members join, change their subscriptions, lose responses, leave and crash, while topics grow and the log is reloaded. */
import { expect, it } from 'vitest'
import { groupState } from '../../../../src/coordination/groups/consumer/consumer-group.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { Random } from '../../random.ts'
import { idOf, TestCoordinator } from './coordinator.ts'

const keysOf = (list) =>
  list.flatMap(({ topicId, partitions }) => partitions.map((partition) => `${topicId} ${partition}`))

function listOf(keys) {
  const byTopic = Map.groupBy(keys, (key) => key.split(' ')[0])
  return [...byTopic].map(([topicId, all]) => ({
    topicId,
    partitions: all.map((key) => Number(key.split(' ')[1])),
  }))
}

/** Turns ordered maps, maps and sets into sorted arrays. */
function comparable(value) {
  if (typeof value !== 'object' || value === null) return value
  const entries =
    Symbol.iterator in value && !Array.isArray(value) ? [...value].sort() : Object.entries(value)
  return entries.map((entry) => (Array.isArray(entry) ? [entry[0], comparable(entry[1])] : entry))
}

function run(seed: number) {
  const random = new Random(seed)
  const topics = { a: 1 + random.below(8), b: 1 + random.below(8) }
  const coordinator = new TestCoordinator(topics)
  const serverAssignor = random.of(['uniform', 'range'])
  const subscriptions = [['a'], ['a', 'b'], ['b', 'c'], '[abc]']
  const clients = new Map()
  const needsSteadyAssignment = seed % 2 === 0

  function heartbeat(client, isLost = false) {
    // A client gives up revoked partitions some time after it is told to.
    if (client.epoch === 0 || random.chance(0.7)) client.owned = client.epoch === 0 ? [] : client.assigned
    const { subscription, instanceId } = client
    const isRegex = typeof subscription === 'string'
    const response = coordinator.heartbeat(
      client.id,
      client.epoch,
      {
        instanceId,
        serverAssignor,
        rebalanceTimeoutMs: 3_600_000,
        subscribedTopicNames: isRegex ? [] : subscription,
        subscribedTopicRegex: isRegex ? subscription : '',
        topicPartitions: listOf(client.owned),
      },
      { needsSteadyAssignment },
    )
    if (isLost || response.errorCode === errorCode.UNRELEASED_INSTANCE_ID) return
    if (response.errorCode !== 0) Object.assign(client, { epoch: 0, owned: [], assigned: [] })
    else {
      const assigned = keysOf(response.assignment.topicPartitions)
      Object.assign(client, {
        epoch: response.memberEpoch,
        assigned,
        owned: [...new Set([...client.owned, ...assigned])],
      })
    }
  }

  const allOwned = () => [...clients.values()].flatMap(({ owned }) => owned)
  const everyoneHeartbeats = () => {
    for (const client of clients.values()) heartbeat(client)
  }
  for (let step = 0; step < 300; step++) {
    const slot = random.below(5)
    const client = clients.get(slot)
    const dice = random.next()
    if (client === undefined) {
      const instanceId = slot < 2 ? `instance-${slot}` : null
      clients.set(slot, {
        id: `m${step}`,
        instanceId,
        epoch: 0,
        owned: [],
        assigned: [],
        subscription: random.of(subscriptions),
      })
    } else if (dice < 0.8) heartbeat(client, random.chance(0.15))
    else if (dice < 0.84) client.subscription = random.of(subscriptions)
    else if (dice < 0.9) {
      if (random.chance(0.7))
        coordinator.heartbeat(client.id, client.instanceId === null ? -1 : -2, {
          instanceId: client.instanceId,
        })
      clients.delete(slot)
    } else if (dice < 0.92) {
      const name = random.of(['a', 'b', 'c'])
      topics[name] = (topics[name] ?? 0) + 1
      coordinator.setTopic(name, topics[name])
    } else if (dice < 0.96) {
      everyoneHeartbeats()
      coordinator.advance(30_000)
    } else {
      const before = comparable(coordinator.group)
      coordinator.reload(random.next())
      expect(comparable(coordinator.group), `seed ${seed}`).toEqual(before)
    }
    expect(new Set(allOwned()).size, `seed ${seed}, step ${step}`).toBe(allOwned().length)
  }
  for (let round = 0; round < 25; round++) {
    everyoneHeartbeats()
    coordinator.advance(10_000)
  }
  const subscribed = new Set(
    [...clients.values()].flatMap(({ subscription }) =>
      Array.isArray(subscription) ? subscription : ['a', 'b', 'c'],
    ),
  )
  const expected = [...subscribed].map((name) => ({
    topicId: idOf(name),
    partitions: [...Array(topics[name] ?? 0).keys()],
  }))
  expect(allOwned().sort(), `seed ${seed}`).toEqual(keysOf(expected).sort())
  expect(groupState(coordinator.group)).toBe(clients.size === 0 ? 'Empty' : 'Stable')
}

it('never gives a partition two owners, loads the state that it had, and assigns everything in the end', () => {
  for (let seed = 1; seed <= 60; seed++) run(seed)
})
