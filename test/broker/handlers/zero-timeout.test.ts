/** An admin request's timeout limits the wait for other brokers, and not the controller's own commit. */
import { expect, it } from 'vitest'
import { errorName } from '../../../src/protocol/errors.ts'
import { alterPartitionReassignments } from '../../../src/protocol/messages/alter-partition-reassignments.ts'
import { createPartitions } from '../../../src/protocol/messages/create-partitions.ts'
import { createTopics } from '../../../src/protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { electLeaders } from '../../../src/protocol/messages/elect-leaders.ts'
import { updateFeatures } from '../../../src/protocol/messages/update-features.ts'
import { startAdmin } from '../../client/admin/support.ts'

it('succeeds with a timeout of 0, on the controller and through any other node', async () => {
  const { world, cluster, settled } = await startAdmin({ nodes: 3 })
  for (const node of world.nodes) {
    const name = `t${node}`
    const send = (api, body) =>
      settled(cluster.request(node, api, { ...body, timeoutMs: 0, validateOnly: false }))
    const topic = { name, numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }
    const reordered = { name, partitions: [{ partitionIndex: 0, replicas: [3, 2, 1] }] }
    const responses = {
      createTopics: (await send(createTopics, { topics: [topic] })).topics[0],
      createPartitions: (await send(createPartitions, { topics: [{ name, count: 2, assignments: null }] }))
        .results[0],
      reassign: (await send(alterPartitionReassignments, { topics: [reordered] })).responses[0].partitions[0],
      electLeaders: await send(electLeaders, { electionType: 0, topicPartitions: null }),
      updateFeatures: await send(updateFeatures, { featureUpdates: [] }),
      deleteTopics: (await send(deleteTopics, { topics: [{ name }] })).responses[0],
    }
    for (const [request, { errorCode }] of Object.entries(responses))
      expect({ node, request, error: errorName(errorCode) }).toEqual({ node, request, error: 'NONE' })
  }
})
