/** ACLs in a cluster whose nodes are not super users. */
import { expect, it } from 'vitest'
import { Producer } from '../../../../src/client/producer/producer.ts'
import { startSimulation } from '../../../../src/embedded/start-simulation.ts'
import { deleteTopics } from '../../../../src/protocol/messages/delete-topics.ts'
import { sluiceIn } from '../../../cli/simulated-terminal.ts'
import { addAcls } from '../../../client/admin-calls.ts'
import { onCluster, onTopic, onTransactionalId } from './row.ts'
import { aclOf } from './session.ts'

const configs = {
  'authorizer.class.name': 'StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true,
  'min.insync.replicas': 3,
}
const principal = 'User:ANONYMOUS'

it('replicates and commits transactions with CLUSTER_ACTION alone, and enforces ACLs on every node after a restart', async () => {
  await using world = await startSimulation({
    nodes: 3,
    configs,
    topics: [{ name: 'orders', partitions: 3 }],
  })
  const client = world.client('app')
  const ofNodes = world.nodes.map((id) => ({
    ...aclOf(onCluster('CLUSTER_ACTION')),
    principal,
    host: `node-${id}`,
  }))
  const ofClient = [onTopic('WRITE', '', '*'), onTransactionalId('WRITE', '', '*')].map((need) => ({
    ...aclOf(need),
    principal,
    host: 'app',
  }))
  await world.settled(addAcls(client, [...ofNodes, ...ofClient]))
  for (const id of world.nodes) await world.restart(id)
  await world.advance(10_000)

  const producer = new Producer(client, { transactionalId: 'app' })
  // The second transaction can begin only after the markers of the first are written.
  for (const value of ['first', 'second']) {
    const transaction = await world.settled(producer.beginTransaction())
    const sent = await world.settled(
      transaction.send(
        'orders',
        [0, 1, 2].map((partition) => ({ partition, value: Buffer.from(value) })),
      ),
    )
    expect(sent).toHaveLength(3)
    await world.settled(transaction.commit())
  }

  for (const id of world.nodes) {
    const { responses } = await world.settled(
      client.request(id, deleteTopics, { topics: [{ name: 'orders' }], topicNames: [], timeoutMs: 1_000 }),
    )
    expect(responses[0]?.errorCode).toBe(29)
  }
  expect((await sluiceIn(world, 'topic describe orders')).errors).toContain('TOPIC_AUTHORIZATION_FAILED')
})
