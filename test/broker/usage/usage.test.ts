/** Metering in a simulated cluster, against workloads whose bytes are known. */
import { expect, it, vi } from 'vitest'
import { Admin } from '../../../src/client/admin/admin.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/records/builder.ts'
import { limits } from '../../../src/runtime/limits.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { sluiceIn } from '../../cli/simulated-terminal.ts'
import { lowerLimits } from '../../services/limits.ts'

const HOUR_MS = 3_600_000
const ALWAYS = { from: new Date(0), to: new Date('2200-01-01') }
const METERED = { 'usage.metering.enable': true, 'usage.flush.interval.ms': 2_000 }
const topics = [{ name: 'orders', partitions: 3 }]

const batchOf = (world, options = {}) =>
  buildBatch([{ key: null, value: Buffer.alloc(10_000), timestampMs: world.nowMs }], options)

/** Returns the bytes that were sent. */
async function send(world, index: number, records = batchOf(world)): Promise<number> {
  const client = world.client()
  const request = {
    acks: -1,
    timeoutMs: 5_000,
    topicData: [{ name: 'orders', partitionData: [{ index, records }] }],
  }
  const response = await world.settled(
    client.atLeader('orders', index, (leader) => client.request(leader, produce, request, { versionMax: 9 })),
  )
  expect(response.responses[0].partitionResponses[0].errorCode).toBe(0)
  return records.length
}

const sendToAll = async (world) => (await send(world, 0)) + (await send(world, 1)) + (await send(world, 2))
const report = (world, period = ALWAYS) => world.settled(new Admin(world.client()).describeUsage(period))
const topicsOf = (world) => world.settled(new Admin(world.client()).listTopics({ includeInternal: true }))

it('counts one copy of the bytes and of the storage, in the hour in which they occurred', async () => {
  await using world = await startSimulation({ nodes: 3, topics, configs: METERED })
  const bytes = await sendToAll(world)
  const startMs = world.nowMs
  await world.advance('2h')
  await send(world, 0)
  const { rows, ...status } = await report(world)
  expect(status).toEqual({ isEnabled: true, incompleteBrokerIds: [] })
  expect(rows).toMatchObject([
    { topic: 'orders', principal: 'User:ANONYMOUS', bytesIn: (bytes * 4) / 3, bytesOut: 0 },
  ])
  expect(rows[0].storedByteHours / (2 * bytes)).toBeCloseTo(1, 2)

  const fromMs = Math.ceil(startMs / HOUR_MS) * HOUR_MS
  const [idle] = (await report(world, { from: new Date(fromMs), to: new Date(fromMs + HOUR_MS) })).rows
  expect(idle).toMatchObject({ principal: null, bytesIn: 0 })
  expect(idle.storedByteHours / bytes).toBeCloseTo(1, 2)
})

it("counts an idempotent producer's retry once, and keeps the usage of a deleted topic", async () => {
  await using world = await startSimulation({ topics, configs: METERED })
  const batch = () => batchOf(world, { producerId: 7n, producerEpoch: 0, baseSequence: 0 })
  const bytes = await send(world, 0, batch())
  await send(world, 0, batch())
  await world.settled(new Admin(world.client()).deleteTopics(['orders']))
  expect((await report(world)).rows).toMatchObject([{ topic: 'orders', bytesIn: bytes }])
})

it('keeps what a lost broker had flushed, and says that its latest usage may be missing', async () => {
  await using world = await startSimulation({ nodes: 3, topics, configs: METERED })
  const bytes = await sendToAll(world)
  await world.advance('3s')
  for (const node of world.nodes) {
    await world.kill(node)
    await world.advance('4s')
    expect(await report(world)).toMatchObject({ rows: [{ bytesIn: bytes }], incompleteBrokerIds: [node] })
    await world.restart(node)
    await world.advance('3s')
  }
})

it('survives a crash while the usage topic cannot be written', async () => {
  await using world = await startSimulation({ topics, configs: METERED })
  const limitBatches = (bytes: number) =>
    world.settled(
      new Admin(world.client()).alterConfigs([
        { type: 'topic', name: '__sluice_usage', set: { 'max.message.bytes': bytes } },
      ]),
    )
  const first = await sendToAll(world)
  await world.advance('3s')
  // A batch limit that no page fits in stands for any reason why writes fail.
  await limitBatches(70)
  const second = await sendToAll(world)
  await world.advance('3s')
  await world.kill(1)
  await world.restart(1)
  expect(await report(world)).toMatchObject({ rows: [{ bytesIn: first }], incompleteBrokerIds: [1] })
  await limitBatches(1_048_576)
  expect(await report(world)).toMatchObject({ rows: [{ bytesIn: first + second }], incompleteBrokerIds: [] })
})

it('creates its topic only when there is usage, and as an internal one', async () => {
  await using world = await startSimulation({ topics, configs: METERED })
  await world.advance('5s')
  expect((await report(world)).rows).toEqual([])
  expect(await topicsOf(world)).toEqual(['orders'])
  await send(world, 0)
  await world.advance('3s')
  expect(await topicsOf(world)).toEqual(['__sluice_usage', 'orders'])
  expect(await world.settled(new Admin(world.client()).listTopics())).toEqual(['orders'])
})

it('is off in a test cluster, and starts when the config is set', async () => {
  await using world = await startSimulation({ topics })
  await send(world, 0)
  expect(await sluiceIn(world, 'usage -o json')).toMatchObject({
    output: '[]\n',
    errors: expect.stringContaining('metering is off'),
  })
  const resource = { type: 'broker', name: '', set: { 'usage.metering.enable': 'true' } }
  await world.settled(new Admin(world.client()).alterConfigs([resource]))
  const bytes = await send(world, 0)
  expect((await sluiceIn(world, 'usage --by topic -o csv')).output).toMatch(
    new RegExp(`^topic,bytesIn,bytesOut,storedByteHours\\n"orders",${bytes},0,\\d+\\n$`),
  )
})

it('refuses a period that is not two dates in order', async () => {
  await using world = await startSimulation()
  for (const period of [{}, { from: 0, to: 1 }, { from: ALWAYS.to, to: ALWAYS.from }])
    await expect(report(world, period)).rejects.toMatchObject({ code: 'INVALID_OPTION' })
})

it('stops reading for a report when its client has disconnected', async () => {
  await using world = await startSimulation({ topics, configs: METERED })
  for (let round = 0; round < 30; round++) {
    await send(world, 0)
    await world.advance('3s')
  }
  lowerLimits(limits, { usageReadBytes: 1 })
  const client = world.client()
  const { read } = Log.prototype
  let readCount = 0
  vi.spyOn(Log.prototype, 'read').mockImplementation(function (offset, options, done) {
    if (options.sizeBytesMax !== 1) return read.call(this, offset, options, done)
    if (++readCount === 3) void client.close()
    this.state.environment.clock.schedule(100, () => read.call(this, offset, options, done))
  })
  await expect(world.settled(new Admin(client).describeUsage(ALWAYS))).rejects.toMatchObject({
    code: 'CLOSED',
  })
  await world.advance('10s')
  expect(readCount).toBe(3)
})
