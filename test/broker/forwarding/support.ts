/** A simulated cluster, and clients of Produce v7 that choose their broker. */

import { expect, onTestFinished, vi } from 'vitest'
import { Gateway } from '../../../src/broker/forwarding/gateway.ts'
import { Admin, Consumer } from '../../../src/client/internal.ts'
import { errorName } from '../../../src/protocol/errors.ts'
import { addPartitionsToTxn } from '../../../src/protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../../src/protocol/messages/end-txn.ts'
import { fetch } from '../../../src/protocol/messages/fetch.ts'
import { findCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { initProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { metadata } from '../../../src/protocol/messages/metadata.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { History } from '../../../src/simulation/history.ts'
import { legacyAcksAreTrue, legacySendsAreKept } from '../../../src/simulation/invariants/kafkajs-sends.ts'
import { noAddedRecords } from '../../../src/simulation/invariants/no-added-records.ts'
import { KafkajsApplication } from '../../../src/simulation/workload/kafkajs/application.ts'
import { KafkajsConnection } from '../../../src/simulation/workload/kafkajs/connection.ts'
import { sickCluster } from '../../simulation/support/sick-cluster.ts'

/** A client in a tunnel to node 1, which stays its gateway through a restart. */
export const TUNNEL_CLIENT_ID = 'app;sluice.address=node-1:9092'
export const TOPIC = 'legacy'

/** The tests' values are `<text>`, with optional padding. */
const valuesOf = (records) => [...String(records ?? '').matchAll(/<(\w+)>/g)].map(([, value]) => value)

/** Node N leads partition N - 1. Node 1 is the gateway of three brokers. Of four, it is that of the client id `shop`, and node 4 that of `app`. */
export async function forwardingCluster({
  settings = {},
  configs = {},
  defaultClientId = 'app',
  replicas: assignment = null,
  ...options
} = {}) {
  const base = await sickCluster({
    ...options,
    settings: {
      'transaction.state.log.num.partitions': '1',
      'auto.leader.rebalance.enable': 'false',
      ...settings,
    },
  })
  const { simulation, run } = base
  const admin = new Admin(base.client)
  const replicas =
    assignment ??
    (options.nodes === 1
      ? [[1]]
      : [
          [1, 2, 3],
          [2, 3, 1],
          [3, 1, 2],
        ])
  const createTopic = () => run(admin.createTopics([{ name: TOPIC, replicas, configs }]))
  await createTopic()
  const worlds = new Map()

  function connect(node: number, clientId = defaultClientId, host = 'app') {
    const world = worlds.getOrInsertComputed(host, () => simulation.client(host).world)
    let socket = null
    const network = { connect: async (...args) => (socket = await world.network.connect(...args)) }
    const connection = new KafkajsConnection({ ...world, network }, clientId, {
      host: `node-${node}`,
      port: 9092,
    })
    /** Unlike `disconnect`, it does not wait for the requests in flight. */
    const drop = () => socket?.end()
    /** Resolves with the base offset, or the name of the error. A value may also be a whole record. */
    async function send(
      values,
      { partition = 0, version = 7, request = {}, timestampMs = world.clock.wallMs(), ...batch } = {},
    ) {
      const records = buildBatch(
        [values].flat().map((value) => ({
          key: null,
          timestampMs,
          ...(typeof value === 'string' ? { value: Buffer.from(value) } : value),
        })),
        { compression: 'none', ...batch },
      )
      const topicData = [{ name: TOPIC, partitionData: [{ index: partition, records }] }]
      const response = await connection.request(produce, version, {
        acks: -1,
        timeoutMs: 30_000,
        topicData,
        ...request,
      })
      const { errorCode, baseOffset } = response.responses[0].partitionResponses[0]
      return errorCode === 0 ? Number(baseOffset) : errorName(errorCode)
    }

    /** Resolves with the leader of each partition, as a kafkajs producer sees it. */
    async function leaders({ version = 6, ...request } = {}) {
      const { topics } = await connection.request(metadata, version, {
        topics: [{ name: TOPIC }],
        ...request,
      })
      const { partitions } = topics.find(({ name }) => name === TOPIC)
      return partitions.map(({ leaderId, errorCode }) => (errorCode === 0 ? leaderId : errorName(errorCode)))
    }

    /** `offsets` are by partition. Resolves with the values of each partition, or the name of its error. */
    async function poll(offsets, { version = 11, currentLeaderEpoch = -1, ...request } = {}) {
      const partitions = Object.entries(offsets).map(([index, offset]) => ({
        partition: Number(index),
        fetchOffset: BigInt(offset),
        partitionMaxBytes: 2 ** 20,
        currentLeaderEpoch,
      }))
      const defaults = { maxWaitMs: 5_000, minBytes: 1, maxBytes: 10 * 2 ** 20 }
      const topics = [{ topic: TOPIC, partitions }]
      const response = await connection.request(fetch, version, { ...defaults, topics, ...request })
      connection.lastFetch = response
      return Object.fromEntries(
        response.responses
          .flatMap((topic) => topic.partitions)
          .map(({ partitionIndex, errorCode, records }) => [
            partitionIndex,
            errorCode === 0 ? valuesOf(records) : errorName(errorCode),
          ]),
      )
    }
    return Object.assign(connection, { send, leaders, poll, drop })
  }

  async function readCommitted(partition: number) {
    const place = { topic: TOPIC, partition }
    const [end] = await admin.listOffsets([place], 'latest', { isolation: 'read_uncommitted' })
    await using consumer = new Consumer(base.client, {})
    consumer.assign([{ ...place, offset: 0 }])
    const values: string[] = []
    while ((consumer.position(place) ?? 0) < end.offset)
      for (const { records } of await consumer.poll({ timeoutMs: 100 }))
        values.push(...records.map(({ value }) => String(value).trim()))
    return values
  }
  const read = (partition = 0) => run(readCommitted(partition))

  return {
    ...base,
    admin,
    connect,
    createTopic,
    read,

    /** Resolves with the result and the virtual time that it took. */
    async timed(work) {
      const startMs = simulation.queue.nowMs
      return { result: await run(work), ms: simulation.queue.nowMs - startMs }
    },

    /** Makes the first of the replicas the leader. */
    async move(replicas: number[], partition = 0, topic = TOPIC) {
      await run(admin.alterReassignments([{ topic, partition, replicas }]))
      await base.until(
        'reassigned',
        10_000,
        () => base.partitions(topic)[partition].replicas.length === replicas.length,
      )
      await run(admin.electLeaders([{ topic, partition }]))
    },

    /** A producer of classic transactions on partition 0. `via` selects the broker of a request. */
    async transactional(transactionalId = 'payments', connectTo = connect) {
      const { nodeId } = await run(
        connectTo(1).request(findCoordinator, 2, { key: transactionalId, keyType: 1 }),
      )
      await simulation.pass(500)
      const coordinator = connectTo(nodeId)
      const { producerId, producerEpoch, errorCode } = await run(
        coordinator.request(initProducerId, 1, { transactionalId, transactionTimeoutMs: 60_000 }),
      )
      expect(errorCode).toBe(0)
      const id = { transactionalId, producerId, producerEpoch }
      return {
        id,
        coordinatorId: nodeId,
        batch: { producerId, producerEpoch, isTransactional: true, request: { transactionalId } },
        async begin(via = coordinator, version = 1) {
          const response = await via.request(addPartitionsToTxn, version, {
            v3AndBelowTransactionalId: transactionalId,
            v3AndBelowProducerId: producerId,
            v3AndBelowProducerEpoch: producerEpoch,
            v3AndBelowTopics: [{ name: TOPIC, partitions: [0] }],
          })
          return errorName(response.resultsByTopicV3AndBelow[0].resultsByPartition[0].partitionErrorCode)
        },
        end: async (committed: boolean, via = coordinator) =>
          errorName((await via.request(endTxn, 1, { ...id, committed })).errorCode),
      }
    },

    /** Starts an application with the retry rules of kafkajs. `stop` resolves with what went wrong for it. */
    async application({ pauseMsMax = 0, phase = 'planned moves', ...kind }) {
      const history = new History()
      const { kafkajs } = history
      const defaults = {
        name: 'shop',
        topic: TOPIC,
        idempotent: true,
        hasKeys: false,
        concurrency: 1,
      }
      const application = new KafkajsApplication(simulation, kafkajs, { ...defaults, ...kind })
      await run(application.producer.connect())
      let longestSendMs = 0
      const send = application.producer.send.bind(application.producer)
      application.producer.send = (...args) => {
        const startMs = simulation.queue.nowMs
        return send(...args).finally(() => {
          longestSendMs = Math.max(longestSendMs, simulation.queue.nowMs - startMs)
        })
      }
      let isOver = false
      const running = application.run(phase, pauseMsMax, () => isOver)
      await simulation.pass(200)
      return {
        producer: application.producer,
        longestSendMs: () => longestSendMs,
        end() {
          isOver = true
        },
        async stop() {
          isOver = true
          await run(running)
          kafkajs.logs = [await read(0), await read(1), await read(2)]
          const failures = [...legacySendsAreKept(history), ...legacyAcksAreTrue(history)]
          // Another application's retries are in its own history.
          const isOwn = (label) => label.startsWith(`${application.options.name}:`)
          kafkajs.logs = kafkajs.logs.map((labels) => labels.filter(isOwn))
          return [...failures, ...noAddedRecords(history)]
        },
      }
    },
  }
}

export async function restartEach({ simulation, run, move, until, partitions }) {
  for (const id of [1, 2, 3]) {
    await run(simulation.node(id).stop())
    await simulation.pass(500)
    await simulation.start()
    await until('in sync', 10_000, () => partitions(TOPIC).every(({ isr }) => isr.length === 3))
    await move(partitions(TOPIC)[id - 1].replicas, id - 1)
  }
}

/** Shows kafkajs the true leaders for the rest of the test, as Kafka would. */
export function hideGateways(): void {
  const spy = vi.spyOn(Gateway.prototype, 'serves').mockReturnValue(false)
  onTestFinished(() => spy.mockRestore())
}
