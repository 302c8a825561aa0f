/** What frameworks and tracers rely on beyond the documented API. `npm run interop -- kafkajs` runs the real ones. */
import { inspect } from 'node:util'
import { errorCodes } from 'kafkajs/src/protocol/error.js'
import { expect, it, onTestFinished, vi } from 'vitest'
import { startCluster } from '../../src/embedded/testing.ts'
import { KafkaContext } from '../../src/kafkajs/connections/kafka-context.ts'
import { protocolError } from '../../src/kafkajs/error-translation.ts'
import { Kafka } from '../../src/kafkajs/index.ts'
import { createProducer } from '../../src/kafkajs/producer/producer.ts'
import { producerOptions } from '../../src/kafkajs/role-options.ts'

it.each(['ILLEGAL_GENERATION', 'REBALANCE_IN_PROGRESS', 'UNKNOWN_MEMBER_ID', 'UNKNOWN_TOPIC_OR_PARTITION'])(
  'starts the message of %s with the text that applications match on',
  (name) => {
    const { message } = errorCodes.find(({ type }) => type === name)
    expect(protocolError(name, 'detail').message).toBe(`${message}: detail`)
  },
)

it('adds nothing to the message of another error', () => {
  expect(protocolError('INVALID_CONFIG', 'detail').message).toBe('detail')
})

it('works through a proxy, also one that wraps what it returns', () => {
  const kafka = new Kafka({ brokers: [] })
  const proxy = new Proxy(kafka, { get: (target, key) => new Proxy(target[key], {}) })
  expect(proxy.logger()).toBe(kafka.logger())
})

it('shows no password when it is logged', () => {
  const kafka = new Kafka({
    brokers: [],
    sasl: { mechanism: 'plain', username: 'alice', password: 'secret' },
  })
  expect(inspect(kafka, { depth: null })).not.toContain('secret')
})

it('fetches the cluster id for a tracer once, and only while it is connected', async () => {
  await using brokers = await startCluster()
  const { cluster: connections } = producerOptions(new KafkaContext({ brokers: brokers.bootstrap }))
  onTestFinished(() => connections.disconnect())
  await connections.refreshMetadataIfNecessary()
  expect(connections.brokerPool.metadata).toBeNull()

  const refresh = vi.spyOn(connections.cluster, 'refresh')
  await connections.connect()
  await Promise.all([connections.refreshMetadataIfNecessary(), connections.refreshMetadataIfNecessary()])
  await connections.refreshMetadataIfNecessary()
  expect(connections.brokerPool.metadata).toEqual({ clusterId: expect.any(String) })
  expect(refresh).toHaveBeenCalledOnce()
})

it('knows the cluster id when a transaction begins, also after a reconnect', async () => {
  await using brokers = await startCluster()
  const options = producerOptions(new KafkaContext({ brokers: brokers.bootstrap }), {
    transactionalId: 'checkout',
  })
  const producer = createProducer(options)
  for (let round = 0; round < 2; round++) {
    await producer.connect()
    await producer.transaction()
    const { metadata } = options.cluster.brokerPool
    await producer.disconnect()
    expect(metadata).toEqual({ clusterId: expect.any(String) })
  }
})
