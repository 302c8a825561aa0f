/** The requests of a group's member, one at a time, on a simulated cluster. With `software` it is a client like Java's, and otherwise kafkajs. */
import { encodeSubscription } from '../../../../src/coordination/groups/consumer/classic-protocol.ts'
import { errorName } from '../../../../src/protocol/errors.ts'
import { apiVersions } from '../../../../src/protocol/messages/api-versions.ts'
import { findCoordinator } from '../../../../src/protocol/messages/find-coordinator.ts'
import { heartbeat } from '../../../../src/protocol/messages/heartbeat.ts'
import { joinGroup } from '../../../../src/protocol/messages/join-group.ts'
import { leaveGroup } from '../../../../src/protocol/messages/leave-group.ts'
import { listOffsets } from '../../../../src/protocol/messages/list-offsets.ts'
import { offsetCommit } from '../../../../src/protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../../src/protocol/messages/offset-fetch.ts'
import { syncGroup } from '../../../../src/protocol/messages/sync-group.ts'
import { assignmentOf } from '../../../coordination/groups/rejoin/kafkajs-group.ts'
import { forwardingCluster, TOPIC } from '../../forwarding/support.ts'

export const SESSION_MS = 30_000

/** Node 1 leads partition 0, and is the gateway of the client id `app`. Node 2 coordinates every group. */
export async function groupCluster(options = {}) {
  const settings = { 'group.initial.rebalance.delay.ms': '0', 'offsets.topic.num.partitions': '1' }
  const cluster = await forwardingCluster({ ...options, settings })
  const { connect, run, simulation, move } = cluster
  await run(connect(1).request(findCoordinator, 2, { key: 'g' }))
  await simulation.pass(500)
  const moveCoordinator = async (replicas: number[]) => {
    await move(replicas, 0, '__consumer_offsets')
    await simulation.pass(500)
  }
  await moveCoordinator([2, 3, 1])

  async function open(node: number, clientId: string, software: string | null, host = 'app') {
    const connection = connect(node, clientId, host)
    if (software !== null)
      await run(
        connection.request(apiVersions, 3, { clientSoftwareName: software, clientSoftwareVersion: '4' }),
      )
    return connection
  }

  async function member({
    groupId = 'g',
    clientId = 'app',
    software = 'java',
    node = 2,
    hostAtCoordinator = 'app',
  } = {}) {
    const coordinator = await open(node, clientId, software, hostAtCoordinator)
    const leader = await open(1, clientId, software)
    const id = { groupId, memberId: '', generationId: -1 }
    const protocols = [{ name: 'range', metadata: encodeSubscription([TOPIC]) }]
    const request = {
      protocolType: 'consumer',
      protocols,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: 60_000,
    }

    const it = {
      async join() {
        for (let isJoined = false; !isJoined;) {
          const joined = await run(coordinator.request(joinGroup, 5, { ...id, ...request }))
          Object.assign(id, { memberId: joined.memberId, generationId: joined.generationId })
          isJoined = joined.errorCode === 0
        }
        const assignments = [{ memberId: id.memberId, assignment: assignmentOf({ [TOPIC]: [0] }) }]
        await run(coordinator.request(syncGroup, 3, { ...id, assignments }))
      },
      async committed(partition = 0): Promise<number> {
        const topics = [{ name: TOPIC, partitionIndexes: [partition] }]
        const response = await run(coordinator.request(offsetFetch, 5, { groupId, topics }))
        return Number(response.topics[0].partitions[0].committedOffset)
      },
      async lookUp(where: 'latest' | 'earliest'): Promise<number> {
        const partitions = [{ partitionIndex: 0, timestamp: where === 'latest' ? -1n : -2n }]
        const response = await run(
          leader.request(listOffsets, 5, { replicaId: -1, topics: [{ name: TOPIC, partitions }] }),
        )
        return Number(response.topics[0].partitions[0].offset)
      },
      /** The partition of each entry that kafkajs's OffsetFetch gets. */
      async offsetEntries(partitionIndexes = [0]): Promise<number[]> {
        const topics = [{ name: TOPIC, partitionIndexes }]
        const response = await run(coordinator.request(offsetFetch, 4, { groupId, topics }))
        return response.topics[0].partitions.map(({ partitionIndex }) => partitionIndex)
      },
      /** Looks up the end as kafkajs does. */
      async lookUpWithTicket(): Promise<number> {
        const partitions = (await it.offsetEntries()).map((partitionIndex) => ({
          partitionIndex,
          timestamp: -1n,
        }))
        const topics = [{ name: TOPIC, partitions }]
        const response = await run(leader.request(listOffsets, 3, { replicaId: -1, topics }))
        return Number(response.topics[0].partitions[0].offset)
      },
      fetch: async (offset: number, maxWaitMs = 100) =>
        (await run(leader.poll({ 0: offset }, { maxWaitMs })))[0],
      /** Resolves with the offset of its first fetch. */
      async start(policy: 'latest' | 'earliest' = 'latest'): Promise<number> {
        await it.join()
        const committed = await it.committed()
        const offset = committed >= 0 ? committed : await it.lookUp(policy)
        await it.fetch(offset)
        return offset
      },
      commit: (offset: number, partitionIndex = 0) => run(it.requestCommit(offset, partitionIndex)),
      async requestCommit(offset: number, partitionIndex = 0): Promise<string> {
        const topics = [{ name: TOPIC, partitions: [{ partitionIndex, committedOffset: BigInt(offset) }] }]
        const response = await coordinator.request(offsetCommit, 5, {
          ...id,
          generationIdOrMemberEpoch: id.generationId,
          topics,
        })
        return errorName(response.topics[0].partitions[0].errorCode)
      },
      beat: async () => errorName((await run(coordinator.request(heartbeat, 3, id))).errorCode),
      async leave({ keepsConnections = false } = {}): Promise<string> {
        const response = await run(
          coordinator.request(leaveGroup, 3, { groupId, members: [{ memberId: id.memberId }] }),
        )
        if (!keepsConnections) it.crash()
        return errorName(response.errorCode)
      },
      crash() {
        for (const connection of [coordinator, leader]) connection.drop()
      },
      id,
      coordinator,
      leader,
    }
    return it
  }

  const writer = connect(3, 'writer')
  const send = (count: number) => run(writer.send(Array.from({ length: count }, () => '<r>')))
  return { ...cluster, member, send, moveCoordinator }
}
