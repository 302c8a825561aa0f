/** A group coordinator that also leads the quorum is paused beyond its session and isolated. */
import { expect, it } from 'vitest'
import { brokerError } from '../../../../src/client/client-error.ts'
import type { Cluster } from '../../../../src/client/cluster.ts'
import { errorCode } from '../../../../src/protocol/errors.ts'
import { offsetCommit } from '../../../../src/protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../../src/protocol/messages/offset-fetch.ts'
import { promiseTurn } from '../../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../../src/simulation/simulation.ts'
import { createTopic } from '../../../client/admin-calls.ts'

const GROUP_VERSION_BY_NAME = 9
const FROZEN_MS = 6_000

async function commit(client: Cluster, node: number, groupId: string, offset: bigint): Promise<void> {
  const partitions = [{ partitionIndex: 0, committedOffset: offset, committedMetadata: null }]
  const request = {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: 't', partitions }],
  }
  const answer = await client.request(node, offsetCommit, request, { versionMax: GROUP_VERSION_BY_NAME })
  const code = answer.topics[0]?.partitions[0]?.errorCode ?? errorCode.UNKNOWN_SERVER_ERROR
  if (code !== 0) throw brokerError(code, groupId)
}

/** The offset, or the negated error code. */
async function committed(client: Cluster, node: number, groupId: string): Promise<number> {
  const request = { groups: [{ groupId, topics: [{ name: 't', partitionIndexes: [0] }] }] }
  const answer = await client.request(node, offsetFetch, request, { versionMax: GROUP_VERSION_BY_NAME })
  const [group] = answer.groups
  if (group === undefined || group.errorCode !== 0)
    return -(group?.errorCode ?? errorCode.UNKNOWN_SERVER_ERROR)
  return Number(group.topics[0]?.partitions[0]?.committedOffset)
}

it('does not trust a lease from its own controller', async () => {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn: promiseTurn })
  await simulation.start()
  const writer = simulation.client('writer')
  const reader = simulation.client('reader')
  await simulation.settled(
    createTopic(writer, { name: 't', partitions: 1, replicationFactor: 3, configs: {} }),
  )
  await simulation.settled(writer.refresh([]))
  await simulation.settled(reader.refresh([]))
  const frozen = writer.controllerId
  let group = ''
  for (let i = 0; group === ''; i++) {
    const coordinator = await simulation.settled(writer.retrying(() => writer.coordinator(`group-${i}`)))
    if (coordinator === frozen) group = `group-${i}`
  }
  await simulation.settled(writer.retrying(() => commit(writer, frozen, group, 5n)))
  expect(await simulation.settled(committed(reader, frozen, group))).toBe(5)
  await simulation.pass(1_000)

  const wakesMs = simulation.queue.nowMs + FROZEN_MS
  simulation.node(frozen).freeze(wakesMs)
  const { host } = simulation.node(frozen)
  for (const node of simulation.nodes) {
    simulation.links.cut(host, node.host)
    simulation.links.cut(node.host, host)
  }
  // A new client has no connection to it in which a commit could be buffered.
  const other = simulation.client('other', { requestTimeoutMs: 500 })
  await simulation.settled(
    other.retrying(() => other.atCoordinator(group, (node) => commit(other, node, group, 9n))),
  )
  await simulation.pass(wakesMs - simulation.queue.nowMs - 10)
  const answer = await simulation.settled(committed(reader, frozen, group))
  expect(answer).toBe(-errorCode.COORDINATOR_LOAD_IN_PROGRESS)
})
