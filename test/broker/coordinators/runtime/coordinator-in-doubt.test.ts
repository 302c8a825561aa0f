/** The errors of a coordinator that may have been replaced. Each is one after which the client retries, or leaves if the role has moved. */
import { describe, expect, it } from 'vitest'
import { errorName } from '../../../../src/protocol/errors.ts'
import { addOffsetsToTxn } from '../../../../src/protocol/messages/add-offsets-to-txn.ts'
import { apiVersions } from '../../../../src/protocol/messages/api-versions.ts'
import { heartbeat } from '../../../../src/protocol/messages/heartbeat.ts'
import { offsetCommit } from '../../../../src/protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../../src/protocol/messages/offset-fetch.ts'
import { promiseTurn } from '../../../../src/runtime/node/timers/promise-turn.ts'
import { CONTROLLER_PORT } from '../../../../src/simulation/simulated-node.ts'
import { Simulation } from '../../../../src/simulation/simulation.ts'
import { createTopic } from '../../../client/admin-calls.ts'

const KAFKAJS = { software: 'unknown', version: 4 }
const LIBRDKAFKA = { software: 'confluent-kafka-python', version: 9 }
const JAVA = { software: 'apache-kafka-java', version: 9 }
/** Time for a broker to find that it is cut off. */
const CUT_OFF_MS = 8_000

/** Each request goes to one node, on a new connection, and resolves with the name of its error. */
async function startCoordinator({ isController = true, settings = {} } = {}) {
  const simulation = new Simulation({ seed: 1, nodes: 3, hostTurn: promiseTurn, settings })
  await simulation.start()
  const admin = simulation.client('admin')
  await simulation.settled(
    createTopic(admin, { name: 't', partitions: 1, replicationFactor: 3, configs: {} }),
  )
  await simulation.settled(admin.refresh([]))
  const { controllerId } = admin
  const node = simulation.node(isController ? controllerId : (controllerId % 3) + 1)
  const others = simulation.nodes.filter((one) => one !== node)

  async function keyOf(type: 'group' | 'transaction'): Promise<string> {
    for (let index = 0; ; index++) {
      const key = `key-${index}`
      if ((await simulation.settled(admin.retrying(() => admin.coordinator(key, type)))) === node.id)
        return key
    }
  }
  const groupId = await keyOf('group')
  const transactionalId = await keyOf('transaction')
  const client = simulation.client('client')
  await simulation.settled(client.refresh([]))
  await simulation.pass(1_000)

  async function send(api, request, { software, version }, codeOf = ({ errorCode }) => errorCode, to = node) {
    const connection = await client.lane().connection(to.id)
    try {
      await connection.request(apiVersions, { clientSoftwareName: software, clientSoftwareVersion: '1' })
      return errorName(codeOf(await connection.request(api, request, { versionMax: version })))
    } catch {
      return 'disconnected'
    } finally {
      connection.close()
    }
  }

  const topics = [{ name: 't', partitionIndexes: [0] }]
  const commits = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 1n }] }]
  return {
    simulation,
    node,
    others,
    controller: simulation.node(controllerId),
    heartbeat: () => send(heartbeat, { groupId, generationId: 1, memberId: 'new' }, KAFKAJS),
    addOffsets: () =>
      send(addOffsetsToTxn, { transactionalId, producerId: 9n, producerEpoch: 0, groupId }, JAVA),
    commit: () =>
      send(
        offsetCommit,
        { groupId, generationIdOrMemberEpoch: -1, memberId: '', topics: commits },
        KAFKAJS,
        (response) => response.topics[0].partitions[0].errorCode,
      ),
    fetchOffsets: (from, { requireStable = true, to = node } = {}) =>
      from === KAFKAJS
        ? send(offsetFetch, { groupId, topics }, from)
        : send(
            offsetFetch,
            { groups: [{ groupId, topics }], requireStable },
            from,
            ({ groups }) => groups[0].errorCode,
            to,
          ),
    cutQuorumPort(): void {
      for (const { host } of others) {
        simulation.links.block({ from: host, to: node.host, port: CONTROLLER_PORT })
        simulation.links.block({ from: node.host, to: host, port: CONTROLLER_PORT })
      }
    },
  }
}

describe.each([true, false])('with its quorum port cut; active controller: %s', (isController) => {
  it('sends the clients of groups and transactions away, instead of deciding on stale state', async () => {
    const { simulation, ...coordinator } = await startCoordinator({ isController })
    coordinator.cutQuorumPort()
    await simulation.pass(CUT_OFF_MS)

    const errors = {}
    for (const name of ['heartbeat', 'commit', 'addOffsets'])
      void coordinator[name]().then((error) => Object.assign(errors, { [name]: error }))
    await simulation.pass(500)
    expect(errors).toEqual({
      heartbeat: 'NOT_COORDINATOR',
      commit: 'NOT_COORDINATOR',
      addOffsets: 'NOT_COORDINATOR',
    })
  })

  it('fails a waiting commit before it closes the connection', async () => {
    const { simulation, ...coordinator } = await startCoordinator({ isController })
    coordinator.cutQuorumPort()

    let error = 'NONE'
    while (error === 'NONE') {
      await simulation.pass(100)
      error = await simulation.settled(coordinator.commit())
    }
    expect(error).toBe('NOT_COORDINATOR')
  })
})

it('has OffsetFetch repeated while the other nodes are paused, and serves again afterwards', async () => {
  const { simulation, others, ...coordinator } = await startCoordinator()
  const fetchAll = async () => ({
    librdkafka: await simulation.settled(coordinator.fetchOffsets(LIBRDKAFKA)),
    java: await simulation.settled(coordinator.fetchOffsets(JAVA)),
    kafkajs: await simulation.settled(coordinator.fetchOffsets(KAFKAJS)),
  })
  for (const other of others) other.freeze(simulation.queue.nowMs + 9_000)

  // The broker counts as cut off only in the second round.
  for (const waitMs of [3_000, 5_000]) {
    await simulation.pass(waitMs)
    expect(await fetchAll()).toEqual({
      librdkafka: 'COORDINATOR_LOAD_IN_PROGRESS',
      java: 'COORDINATOR_LOAD_IN_PROGRESS',
      kafkajs: 'NOT_COORDINATOR',
    })
  }

  await simulation.pass(30_000)
  expect(await fetchAll()).toEqual({ librdkafka: 'NONE', java: 'NONE', kafkajs: 'NONE' })
  expect(await simulation.settled(coordinator.commit())).toBe('NONE')
})

it('sends no member away while another controller is elected', async () => {
  const { simulation, controller, ...coordinator } = await startCoordinator({ isController: false })
  controller.freeze(simulation.queue.nowMs + 20_000)

  const errors = new Set()
  for (let round = 0; round < 100; round++) {
    await simulation.pass(100)
    errors.add(await simulation.settled(coordinator.heartbeat()))
  }
  expect([...errors]).toEqual(['UNKNOWN_MEMBER_ID'])
})

it('closes the connection for the OffsetFetch of a librdkafka consumer at another broker', async () => {
  const { simulation, others, fetchOffsets } = await startCoordinator()
  const [to] = others
  expect({
    consumer: await simulation.settled(fetchOffsets(LIBRDKAFKA, { to })),
    admin: await simulation.settled(fetchOffsets(LIBRDKAFKA, { to, requireStable: false })),
    java: await simulation.settled(fetchOffsets(JAVA, { to })),
  }).toEqual({ consumer: 'disconnected', admin: 'NOT_COORDINATOR', java: 'NOT_COORDINATOR' })
})
