/** Sinks and queries that do not run keep their offsets beyond the retention time, in virtual time. */
import { beforeEach, describe, expect, it } from 'vitest'
import { limits } from '../../../src/runtime/limits.ts'
import { OFFSET_KEEPER_CLIENT_ID } from '../../../src/services/common/offset-keeper.ts'
import { SINK, scripts, startWorker } from '../connect/virtual.ts'
import { lowerLimits } from '../limits.ts'
import { startSqlCluster, stream } from '../sql/servers.ts'
import { startVirtual } from '../virtual.ts'

const configs = {
  'offsets.retention.minutes': 2,
  'offsets.retention.check.interval.ms': 1_000,
  'group.initial.rebalance.delay.ms': 3_000,
}
const BEYOND_RETENTION_MS = 220_000

beforeEach(() => lowerLimits(limits, { offsetRenewalMs: 30_000 }))

const untilRenewing = (virtual, client, groupId) =>
  virtual.until(async () => {
    const [group] = await client.admin.describeGroups([groupId])
    return group.members.some(({ clientId }) => clientId === OFFSET_KEEPER_CLIENT_ID)
  })

describe('a sink', () => {
  async function startSinks(virtual, sinks) {
    const client = virtual.client()
    const send = (value) => virtual.run(client.producer().send('t', { value }))
    const offsetsOf = async (groupId) =>
      (await virtual.run(client.admin.listGroupOffsets(groupId))).map(({ offset }) => offset)
    await virtual.run(client.admin.createTopics([{ name: 't', partitions: 1 }]))
    await send('old')

    const worker = await startWorker(virtual, { 'offset.flush.interval.ms': 500 })
    const received = {}
    for (const [name, config] of Object.entries(sinks)) {
      received[name] = []
      const put = (records) => void received[name].push(...records.map(({ value }) => value))
      scripts.set(name, { startTask: () => ({ put }) })
      await worker.create(name, { ...SINK, topics: 't', ...config })
    }
    await virtual.until(() => Object.values(received).every((values) => values.length === 1))
    await virtual.pass(1_000)
    return { client, worker, received, send, offsetsOf }
  }

  it('keeps its offsets while it is paused, stopped or failed, and not after it is deleted', async () => {
    await using virtual = await startVirtual({ configs })
    const { worker, received, send, offsetsOf } = await startSinks(virtual, {
      paused: {},
      modern: { 'consumer.override.group.protocol': 'consumer' },
      stopped: { 'consumer.override.group.id': 'own' },
      failed: {},
      deleted: {},
    })
    const working = scripts.get('failed')
    scripts.set('failed', { startTask: () => Promise.reject(new Error('no password')) })
    await worker.call('POST /connectors/failed/tasks/0/restart')
    for (const path of ['paused/pause', 'modern/pause', 'stopped/stop'])
      await worker.call(`PUT /connectors/${path}`)
    await worker.call('DELETE /connectors/deleted')
    await worker.tasksAre('failed', 'FAILED')
    await virtual.pass(BEYOND_RETENTION_MS)
    expect(await offsetsOf('connect-deleted')).toEqual([])

    await send('new')
    scripts.set('failed', working)
    await worker.call('POST /connectors/failed/tasks/0/restart')
    for (const name of ['paused', 'modern', 'stopped']) await worker.call(`PUT /connectors/${name}/resume`)
    for (const name of ['paused', 'modern', 'stopped', 'failed']) {
      await virtual.until(() => received[name].includes('new'))
      expect(received[name], name).toEqual(['old', 'new'])
    }
    expect(worker.logs.filter((line) => line.includes('renew'))).toEqual([])
  })

  it.each([1, 2, 3])('keeps its offsets and resumes while node %i stays down', async (node) => {
    await using virtual = await startVirtual({ nodes: 3, configs })
    const { worker, received, send } = await startSinks(virtual, { s: {} })
    await worker.call('PUT /connectors/s/pause')
    await virtual.cluster.kill(node)
    await virtual.pass(BEYOND_RETENTION_MS)
    await send('new')
    await worker.call('PUT /connectors/s/resume')
    await virtual.until(() => received.s.includes('new'))
    expect(received.s).toEqual(['old', 'new'])
  })

  it('logs a renewal that fails, but not one that a shutdown ends', async () => {
    await using virtual = await startVirtual({ configs })
    const { client, worker } = await startSinks(virtual, { s: {} })
    const warnings = () => worker.logs.filter((line) => line.includes('Could not renew'))
    await worker.call('PUT /connectors/s/pause')
    virtual.cluster.fail('DescribeGroups', { code: 'GROUP_AUTHORIZATION_FAILED', times: 1 })
    await virtual.until(() => warnings().length > 0)
    await untilRenewing(virtual, client, 'connect-s')
    await worker.close()
    await virtual.pass(60_000)
    expect(warnings()).toEqual([expect.stringContaining('of group connect-s')])
  })

  it.each(['classic', 'consumer'])('can resume and be reset during a renewal: %s protocol', async (name) => {
    await using virtual = await startVirtual({ configs })
    const sinks = { s: { 'consumer.override.group.protocol': name } }
    const { client, worker, received, send, offsetsOf } = await startSinks(virtual, sinks)
    await worker.call('PUT /connectors/s/pause')
    await send('new')
    await untilRenewing(virtual, client, 'connect-s')
    await worker.call('PUT /connectors/s/resume')
    await virtual.until(() => received.s.length === 2, 9_000)

    await worker.call('PUT /connectors/s/stop')
    await untilRenewing(virtual, client, 'connect-s')
    expect((await worker.call('DELETE /connectors/s/offsets')).status).toBe(200)
    await virtual.pass(35_000)
    expect(await offsetsOf('connect-s')).toEqual([])
    expect(received.s).toEqual(['old', 'new'])
    expect(worker.logs.filter((line) => !line.startsWith('info'))).toEqual([])
  })
})

it('keeps the position of a paused query, which can resume during a renewal', async () => {
  await using own = await startSqlCluster({ configs })
  const { virtual, client } = own
  const api = await own.start()
  const created = await api.execute(
    `${stream('e', 'k STRING KEY, n INT')} CREATE TABLE c AS SELECT k, COUNT(*) AS n FROM e GROUP BY k;`,
  )
  const id = created.at(-1).commandStatus.queryId
  const groups = () => virtual.run(client.admin.listGroups())
  const offsets = async () => client.admin.listGroupOffsets(groupId)
  const groupId = (await groups()).find((group) => group.groupId.includes(id)).groupId
  await own.send('e', { key: 'k', value: '{}' })
  await virtual.until(async () => (await offsets())[0].offset === 1)

  await api.execute(`PAUSE ${id};`)
  await virtual.pass(BEYOND_RETENTION_MS)
  expect(await virtual.run(offsets)).toMatchObject([{ offset: 1 }])

  await own.send('e', { key: 'k', value: '{}' })
  await untilRenewing(virtual, client, groupId)
  expect((await api.execute(`EXPLAIN ${id};`))[0].queryDescription.ksqlHostQueryStatus).toEqual({})
  await api.execute(`RESUME ${id};`)
  await virtual.until(async () => (await offsets())[0].offset === 2, 9_000)
  expect(api.logs.filter((line) => !line.startsWith('info'))).toEqual([])
})
