/** A member sends LeaveGroup and disconnects while its JoinGroup is still parked. */
import { expect, it } from 'vitest'
import { BrokerConnection } from '../../../../src/client/network/connection.ts'
import { startSimulation } from '../../../../src/embedded/start-simulation.ts'
import { encodeToBuffer } from '../../../../src/protocol/codec/compile.ts'
import { consumerProtocolSubscription } from '../../../../src/protocol/consumer-protocol.ts'
import { joinGroup } from '../../../../src/protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../src/protocol/messages/leave-group.ts'
import { ManualMember } from '../../../../src/simulation/workload/manual-member.ts'

const timeouts = { sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000 }

it('gets no assignment', async () => {
  await using world = await startSimulation({ topics: [{ name: 'orders', partitions: 2 }] })
  const client = world.client()
  const staying = new ManualMember(client, { groupId: 'team', topics: ['orders'], ...timeouts })
  expect(await world.settled(staying.join())).toHaveLength(2)

  const options = { clientId: 'hasty', connectTimeoutMs: 1_000, requestTimeoutMs: 60_000 }
  const { network, clock } = client.world
  const connection = await world.settled(BrokerConnection.open(network, clock, 'node-1', 9092, options))
  const subscription = encodeToBuffer(consumerProtocolSubscription, 0, { topics: ['orders'] })
  const protocols = [{ name: 'range', metadata: Buffer.concat([Buffer.alloc(2), subscription]) }]
  const join = { groupId: 'team', memberId: '', protocolType: 'consumer', protocols, ...timeouts }
  const { memberId } = await world.settled(connection.request(joinGroup, join))
  const unanswered = [
    connection.request(joinGroup, { ...join, memberId }),
    connection.request(leaveGroup, { groupId: 'team', members: [{ memberId }] }),
  ]
  const failing = Promise.allSettled(unanswered)
  connection.close()
  await failing
  await world.advance('1s')

  expect(await world.settled(staying.heartbeat())).toBe(false)
  expect(await world.settled(staying.join())).toHaveLength(2)
})
