/** A broker that lags applies a topic's deletion and its creation as one change, and serves requests meanwhile. */
import { expect, it } from 'vitest'
import { atMostVersion } from '../../../src/broker/peers/broker-channel.ts'
import { alterGroupOffsets, listGroupOffsets } from '../../../src/client/admin/groups/group-offsets.ts'
import { describePartitions } from '../../../src/client/admin/topics.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { offsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { replicaCluster } from './replica-cluster.ts'

const PARTITIONS = 200
/** With a retention time, the offset is stored without its topic's id. */
const COMMIT = {
  groupId: 'g',
  generationIdOrMemberEpoch: -1,
  memberId: '',
  retentionTimeMs: 60_000n,
  topics: [{ name: 't', partitions: [{ partitionIndex: 1, committedOffset: 5n, committedMetadata: '' }] }],
}

it('keeps an offset that is committed while the new partitions are opened', async () => {
  let onRecreated = (_node: number) => {}
  const brokerOptions = (node: number) => ({
    followed(image, { topicsDeleted }) {
      if (topicsDeleted.length > 0 && image.topicIds.has('t')) onRecreated(node)
    },
  })
  const settings = { 'offsets.topic.num.partitions': '1' }
  const { simulation, client, until } = await replicaCluster({
    replicas: [1],
    settings,
    hooks: { brokerOptions },
  })
  await simulation.settled(alterGroupOffsets(client, 'g', [{ topic: 't', partition: 0, offset: 0 }]))
  const [{ leaderId }] = await simulation.settled(describePartitions(client, '__consumer_offsets'))
  const coordinator = simulation.node(leaderId)

  let commit = null
  onRecreated = (node) => {
    if (node !== leaderId) return
    commit = client.request(leaderId, atMostVersion(offsetCommit, 4), COMMIT)
    // Opening partitions takes no simulated time.
    coordinator.freeze(simulation.queue.nowMs + 20)
  }

  // Each request waits for the lagging broker, so they need two connections to another one.
  const admins = ['deleter', 'creator'].map((name) => simulation.client(name))
  await simulation.settled(Promise.all(admins.map((one) => describePartitions(one, 't'))))
  const admin = (index, api, body) =>
    admins[index].request((leaderId % 3) + 1, api, { ...body, timeoutMs: 5_000 })
  const topic = { name: 't', numPartitions: PARTITIONS, replicationFactor: 1, assignments: [], configs: [] }
  for (const { host } of simulation.nodes) simulation.links.cut(host, coordinator.host)
  const deletion = admin(0, atMostVersion(deleteTopics, 5), { topicNames: ['t'] })
  await simulation.pass(50)
  const creation = admin(1, createTopics, { topics: [topic] })
  await simulation.pass(150)
  simulation.links.heal()
  await simulation.settled(Promise.all([deletion, creation]))
  await until(() => commit !== null)

  expect((await simulation.settled(commit)).topics[0].partitions).toMatchObject([{ errorCode: 0 }])
  expect(await simulation.settled(listGroupOffsets(client, 'g'))).toMatchObject([{ partition: 1, offset: 5 }])
})
