/** Writes records and runs consumers in a simulated cluster. */
import { onTestFinished, vi } from 'vitest'
import { brokerError } from '../../../src/client/client-error.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { assignors } from '../../../src/client/group/assignors.ts'
import { committedOffsets } from '../../../src/client/group/offsets.ts'
import { BrokerConnection } from '../../../src/client/network/connection.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'

export const TOPIC = 'orders'
export const GROUP = { groupId: 'team', topics: [TOPIC] }
export const FIRST = { topic: TOPIC, partition: 0 }
export const PROTOCOLS = [
  { name: 'eager', options: {} },
  { name: 'cooperative', options: { assignors: [assignors.cooperativeSticky] } },
  { name: 'KIP-848', options: { protocol: 'consumer' } },
]

/** Starts a cluster with one topic. `values` go to partition 0. */
export async function start({ partitions = 1, values = [], topic = {}, configs = {}, ...options } = {}) {
  const world = await startSimulation({
    topics: [{ name: TOPIC, partitions, ...topic }],
    configs: { 'offsets.topic.num.partitions': 1, ...configs },
    ...options,
  })
  onTestFinished(() => world.close())
  const admin = world.client('admin')
  const write = (texts, partition = 0, { topic: name = TOPIC, acks = -1, ...batch } = {}) => {
    const records = buildBatch(
      texts.map((text) => ({ key: null, value: Buffer.from(text), timestampMs: batch.timestampMs ?? 1_000 })),
      batch,
    )
    const body = {
      acks,
      timeoutMs: 5_000,
      topicData: [{ name, partitionData: [{ index: partition, records }] }],
    }
    const send = async (leader) => {
      const { responses } = await admin.request(leader, produce, body, { versionMax: 11 })
      const [{ errorCode }] = responses[0].partitionResponses
      if (errorCode !== 0) throw brokerError(errorCode, name)
    }
    return world.settled(admin.retrying(() => admin.atLeader(name, partition, send)))
  }
  if (values.length > 0) await write(values)
  const consumer = (consumerOptions) => new Consumer(world.client(), consumerOptions)
  /** Polls until nothing arrives for `quietMs`, and returns the values as text. */
  const drain = async (reader, quietMs = 2_000) => {
    const texts = []
    for (;;) {
      const batches = await world.settled(reader.poll({ timeoutMs: quietMs }))
      if (batches.length === 0) return texts
      texts.push(...batches.flatMap(({ records }) => records.map(({ value }) => String(value))))
    }
  }
  /** Consumes in the background. `events` lists the callbacks, such as `revoked 0,1`. */
  const member = (memberOptions, handle = async () => {}) => {
    const running = { values: [], events: [], error: null }
    const log = (event) => (list) => {
      if (list.length > 0) running.events.push(`${event} ${list.map(({ partition }) => partition).sort()}`)
    }
    const callbacks = { onAssigned: log('assigned'), onRevoked: log('revoked'), onLost: log('lost') }
    const reader = consumer({ ...GROUP, ...callbacks, ...memberOptions })
    const loop = async () => {
      for await (const record of reader) {
        await handle(record, reader)
        running.values.push(String(record.value))
      }
    }
    loop().catch((error) => (running.error = error))
    return Object.assign(running, { consumer: reader, close: () => world.settled(reader.close()) })
  }
  const committed = async () =>
    (await world.settled(committedOffsets(admin, GROUP.groupId, null)))
      .sort((a, b) => a.partition - b.partition)
      .map(({ offset }) => offset)
  return { world, admin, write, consumer, drain, member, committed }
}

/** Records the requests of one API that any client sends. `rewrite` may replace a response. */
export function spyOn(apiName, rewrite = (response) => response) {
  const calls = []
  const original = BrokerConnection.prototype.request
  const spy = vi
    .spyOn(BrokerConnection.prototype, 'request')
    .mockImplementation(async function (api, body, options) {
      // Followers fetch through the same class.
      if (api.name !== apiName || (apiName === 'Fetch' && body.rackId === undefined))
        return original.call(this, api, body, options)
      const call = { host: this.host, body, response: null }
      calls.push(call)
      call.response = rewrite(await original.call(this, api, body, options))
      return call.response
    })
  onTestFinished(() => spy.mockRestore())
  return calls
}
