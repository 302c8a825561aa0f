/** Produce requests that reach a broker during its controlled shutdown. */
import { describe, expect, it } from 'vitest'
import { errorCode } from '../../../src/protocol/errors.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { Simulation } from '../../../src/simulation/simulation.ts'
import { createTopic } from '../../client/admin-calls.ts'

/** The last Produce version that uses topic names instead of ids. */
const VERSION_BY_NAME = 12

/**
 * Sends a batch to a leader as it begins to shut down. Returns the response and whether the batch was
 * appended.
 */
async function sendDuringShutdown(replicationFactor: number) {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn: promiseTurn })
  await simulation.start()
  const client = simulation.client('writer')
  await simulation.settled(createTopic(client, { name: 't', partitions: 1, replicationFactor, configs: {} }))
  const leader = await simulation.settled(client.leader('t', 0))
  const connection = await simulation.settled(client.connection(leader))
  const records = buildBatch([{ key: null, value: Buffer.from('late'), timestampMs: 0 }], {
    compression: 'none',
  })
  const stopped = simulation.node(leader).stop()
  const sent = connection.request(
    produce,
    {
      transactionalId: null,
      acks: -1,
      timeoutMs: 1_000,
      topicData: [{ name: 't', partitionData: [{ index: 0, records }] }],
    },
    { versionMax: VERSION_BY_NAME, timeoutMs: 1_000 },
  )
  const response = await simulation.settled(sent)
  await simulation.settled(stopped)
  return {
    code: response.responses[0]?.partitionResponses[0]?.errorCode,
    isInItsLog: simulation.node(leader).segmentBytes('t', 0).includes('late'),
  }
}

describe('records sent during a controlled shutdown', () => {
  it('are rejected if another replica will lead, since it may lack them', async () => {
    expect(await sendDuringShutdown(3)).toEqual({
      code: errorCode.NOT_LEADER_OR_FOLLOWER,
      isInItsLog: false,
    })
  })

  it('are appended if no other replica can lead', async () => {
    expect(await sendDuringShutdown(1)).toEqual({ code: 0, isInItsLog: true })
  })
})
