/** Planning a drain while reassignments are in progress. */
import { expect, test } from 'vitest'
import { listReassignments } from '../../src/client/admin/cluster/cluster.ts'
import { drainPlan } from '../../src/client/admin/cluster/node-changes.ts'
import { describePartitions } from '../../src/client/admin/topics.ts'
import { startSimulation } from '../../src/embedded/start-simulation.ts'
import { createTopic, reassign } from './admin-calls.ts'

const TOPIC = 'held'

test('a repeated drain continues without adding replicas', async () => {
  await using world = await startSimulation({ nodes: 5, seed: 1 })
  const client = world.client()
  await world.settled(createTopic(client, { name: TOPIC, partitions: 1, replicationFactor: 3, configs: {} }))
  const [partition] = await world.settled(describePartitions(client, TOPIC))
  const [leaving = 0, ...staying] = partition?.replicaNodes ?? []
  const [move] = await world.settled(drainPlan(client, leaving))
  if (move === undefined) throw new Error('there is nothing to drain')
  const [taking = 0] = move.target.filter((node) => !staying.includes(node))
  // Isolate the new replica, so that the reassignment stays in progress.
  await world.partition([taking], staying.concat(leaving))
  await world.settled(reassign(client, [{ topic: TOPIC, partition: 0, replicas: move.target }]))
  expect(await world.settled(listReassignments(client))).toMatchObject([
    { partitions: [{ addingReplicas: [taking], removingReplicas: [leaving] }] },
  ])
  expect(await world.settled(drainPlan(client, leaving))).toEqual([])
  const [back] = await world.settled(drainPlan(client, taking))
  expect(back?.target).toHaveLength(3)
  expect(back?.target).not.toContain(taking)
})

test('drains a node while another replica of the same partition is offline', async () => {
  await using world = await startSimulation({ nodes: 4, topics: [{ name: TOPIC, partitions: 2 }] })
  const client = world.client()
  const [partition] = await world.settled(describePartitions(client, TOPIC))
  const [leaving = 0, away = 0, staying] = partition?.replicaNodes ?? []
  const [free] = world.nodes.filter((node) => !partition?.replicaNodes.includes(node))
  await world.kill(away)
  await world.advance('10s')
  const [move] = await world.settled(drainPlan(client, leaving))
  // The free broker already leads another partition, and the offline one may receive nothing new.
  expect(move?.target).toEqual([staying, away, free])
})
