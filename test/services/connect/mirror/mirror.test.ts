/** The mirror between two clusters in this process. The source has TLS, SCRAM and ACLs; the target has other users and no TLS. */
import { nodeServiceWorld } from '../../../../src/services/common/world.ts'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { Client, ClientError } from '../../../../src/client/index.ts'
import { startCluster } from '../../../../src/embedded/testing.ts'
import { silentLog } from '../../../../src/runtime/log.ts'
import { startMirror } from '../../../../src/services/connect/mirror/mirror.ts'
import { readMirrorConfig } from '../../../../src/services/connect/mirror/mirror-config.ts'
import { mirrorStatus } from '../../../../src/services/connect/mirror/status.ts'
import { reportTo, selectTopics } from '../../../../src/services/connect/mirror/topics.ts'
import { eventually } from '../support.ts'

async function open(options) {
  const cluster = await startCluster({ ...options, acls: [] })
  const { brokers: bootstrap, ssl, sasl } = cluster.clientOptions()
  const client = new Client({ bootstrap, ssl, sasl })
  return {
    cluster,
    client,
    admin: client.admin,
    producer: client.producer(),
    connection: { bootstrap, ssl, sasl },
  }
}

let [a, b] = [null, null]
beforeAll(async () => {
  const configs = { 'log.retention.ms': -1, 'log.cleaner.backoff.ms': 50 }
  a = await open({ tls: true, users: { ada: 'secret-a' }, configs })
  b = await open({ users: { bob: 'secret-b' }, configs: { 'log.message.timestamp.type': 'LogAppendTime' } })
})
afterAll(async () => {
  for (const { client, cluster } of [a, b]) await client.close().then(() => cluster.close())
})

async function mirror(from, to, configs, prefix = undefined) {
  const { flows, service } = await readMirrorConfig({
    configFile: null,
    overrides: Object.entries({
      listeners: '127.0.0.1:0',
      'refresh.topics.interval.seconds': '1',
      'sync.group.offsets.interval.seconds': '1',
      ...configs,
    }),
    clusters: { source: from.connection, target: to.connection, prefix },
  }, nodeServiceWorld)
  const running = await startMirror(flows, { config: service, log: silentLog, world: nodeServiceWorld })
  const status = (groups = []) => mirrorStatus(flows[0], { groups, quietMs: 0 }, nodeServiceWorld)
  const until = async (expected) => {
    await Promise.race([
      vi.waitFor(async () => expect(await status()).toMatchObject(expected), {
        timeout: 30_000,
        interval: 200,
      }),
      running.failure,
    ])
  }
  return { ...running, status, until }
}

/** The committed records of a partition from `offset` on. */
async function read({ client, admin }, topic: string, partition = 0, offset = 'earliest') {
  const [end] = await admin.listOffsets([{ topic, partition }], 'latest')
  await using consumer = client.consumer({ offsetReset: 'none', fetchMaxWaitMs: 5 })
  consumer.assign([{ topic, partition, offset }])
  const records = []
  while ((consumer.position(end) ?? -1) < end.offset)
    for (const batch of await consumer.poll({ timeoutMs: 2 })) records.push(...batch.records)
  return records
}

const contentOf = (records) =>
  records.map(({ key, value, headers, timestampMs }) => ({ key, value, headers, timestampMs }))
const commit = ({ admin }, group: string, topic: string, offset: number) =>
  admin.alterGroupOffsets(group, [{ topic, partition: 0, offset, metadata: 'm' }])
const committed = async ({ admin }, group: string) => (await admin.listGroupOffsets(group))[0]
const configOf = async ({ admin }, name: string) =>
  Object.fromEntries(
    Object.entries((await admin.describeConfigs([{ type: 'topic', name }]))[0].configs).map(
      ([key, { value }]) => [key, value],
    ),
  )

it('selects topics while one is deleted', async () => {
  await a.admin.createTopics([{ name: 'stays', partitions: 1 }])
  using _listing = vi.spyOn(a.admin, 'listTopics').mockResolvedValue(['deleted', 'stays'])
  const clusters = { source: a.connection, target: b.connection }
  const { flows } = await readMirrorConfig({ configFile: null, overrides: [], clusters }, nodeServiceWorld)
  const { topics } = await selectTopics({ flow: flows[0], source: a.client, target: b.client, clock: nodeServiceWorld.clock })
  expect(topics).toMatchObject([{ name: 'stays' }])
})

it('stops at a shutdown instead of reporting it for each group', () => {
  const problems = []
  const report = reportTo(problems, 'group g')
  report(new ClientError('GROUP_AUTHORIZATION_FAILED', 'denied', false))
  expect(() => report(new ClientError('CLOSED', 'closed', false))).toThrow('closed')
  expect(problems).toEqual(['group g: denied'])
})

describe.concurrent('the mirror', () => {
  it('copies records, configs and read ACLs under a prefix, and follows changes', async () => {
    await a.admin.createTopics([{ name: 'orders', partitions: 2, configs: { 'segment.ms': 777_000 } }])
    const acl = { resourceType: 'topic', resourceName: 'orders', principal: 'User:ada' }
    await a.admin.createAcls([
      { ...acl, operation: 'ALL' },
      { ...acl, operation: 'WRITE' },
      {
        ...acl,
        operation: 'READ',
        principal: 'User:eve',
        permission: 'deny',
        resourceName: 'ord',
        patternType: 'prefixed',
      },
    ])
    const headers = [
      { key: 'h', value: Buffer.from([255, 0]) },
      { key: 'h', value: null },
    ]
    await a.producer.send('orders', [
      { partition: 1, key: Buffer.from([0, 200]), value: null, headers, timestampMs: 5 },
      { partition: 1, key: '', value: '', timestampMs: -1 },
    ])
    await using running = await mirror(a, b, { topics: 'orders.*', 'tasks.max': '2' }, 'east')
    await running.until({
      safe: true,
      topics: [{ topic: 'orders', target: 'east.orders', partitions: 2, lag: 0 }],
    })
    expect(contentOf(await read(b, 'east.orders', 1))).toEqual(contentOf(await read(a, 'orders', 1)))
    expect(await configOf(b, 'east.orders')).toMatchObject({ 'segment.ms': '777000', 'retention.ms': '-1' })
    const copied = await b.admin.describeAcls({ resourceName: 'east.orders' })
    expect(
      copied.map((one) => `${one.permission} ${one.principal} ${one.operation} ${one.patternType}`).sort(),
    ).toEqual(['allow User:ada READ literal', 'deny User:eve READ literal'])

    await a.admin.createPartitions([{ topic: 'orders', count: 3 }])
    await a.admin.createTopics([{ name: 'orders2', partitions: 1 }])
    await a.admin.alterConfigs([{ type: 'topic', name: 'orders', delete: ['segment.ms'] }])
    await a.producer.send('orders', { partition: 2, value: 'late' })
    await running.until({ safe: true, topics: [{ partitions: 3 }, { target: 'east.orders2' }] })
    expect(String((await read(b, 'east.orders', 2))[0].value)).toBe('late')
    expect(await read(b, 'east.orders', 1)).toHaveLength(2)
    expect((await configOf(b, 'east.orders'))['segment.ms']).not.toBe('777000')
    await eventually(async () =>
      /mirror_lag\{topic="orders",partition="2".*\} 0/.test(
        await (await fetch(`${running.url}/metrics`)).text(),
      ),
    )
  })

  it('follows a reset in the source, and leaves a group alone that has moved', async () => {
    await a.producer.send('moves', Array(10).fill({ partition: 0, value: 'x' }))
    for (const group of ['mover', 'stranger']) await commit(a, group, 'moves', 10)
    await b.admin.createTopics([{ name: 'moves', partitions: 1 }])
    await commit(b, 'stranger', 'moves', 0)
    await using running = await mirror(a, b, { topics: 'moves', 'mirror.name': 'moves' })
    await running.until({ blockers: [expect.stringMatching(/stranger has committed in the target/)] })
    await commit(a, 'mover', 'moves', 4)
    await eventually(async () => (await running.status(['mover'])).safe)
    expect((await committed(b, 'mover')).offset).toBe(4)
    await commit(b, 'mover', 'moves', 10)
    await b.admin.deleteGroups(['stranger'])
    await running.until({ safe: true, groups: [{ state: 'moved' }, { state: 'exact' }] })
    expect((await committed(b, 'mover')).offset).toBe(10)
    expect((await running.status(['nobody'])).blockers).toEqual([expect.stringContaining('Group nobody')])
  })

  it('sends no record back to where it came from, even if names are kept', async () => {
    await a.admin.createTopics([{ name: 'ring-a', partitions: 1 }])
    await b.producer.send('ring-b', { partition: 0, value: 'b' })
    await using there = await mirror(a, b, { topics: 'ring-.*', 'mirror.name': 'ring' })
    await using back = await mirror(b, a, { topics: 'ring-.*', 'mirror.name': 'ring' })
    await a.producer.send('ring-a', { value: 'a' })
    await there.until({ safe: true, looping: ['ring-b'] })
    await back.until({ safe: true, looping: ['ring-a'] })
    for (const side of [a, b])
      for (const topic of ['ring-a', 'ring-b']) expect(await read(side, topic)).toHaveLength(1)
  })

  it('halts only the partitions that it cannot copy faithfully', async () => {
    const own = { topics: 'halt-.*', 'mirror.name': 'halt' }
    const send = (side, topic: string) => side.producer.send(topic, { partition: 0, value: topic })
    for (const topic of ['halt-deleted', 'halt-fine', 'halt-recreated', 'halt-taken']) await send(a, topic)
    await send(b, 'halt-taken')
    await b.admin.alterConfigs([{ type: 'topic', name: 'halt-taken', set: { 'retention.ms': 777_000 } }])
    {
      await using first = await mirror(a, b, own)
      await first.until({
        blockers: [expect.stringMatching(/halt-taken-0 is halted: the target has records/)],
      })
    }
    expect((await configOf(b, 'halt-taken'))['retention.ms']).toBe('777000')
    await a.admin.deleteTopics(['halt-recreated'])
    for (const topic of ['halt-deleted', 'halt-deleted', 'halt-fine', 'halt-recreated']) await send(a, topic)
    await a.admin.deleteRecords([{ topic: 'halt-deleted', partition: 0, offset: 2 }])
    {
      await using second = await mirror(a, b, own)
      const reasons = [/deleted offsets 1 to 1 before/, /deleted and created again/, /has records/]
      await second.until({ blockers: reasons.map((reason) => expect.stringMatching(reason)) })
    }
    await b.admin.deleteTopics(['halt-recreated', 'halt-taken'])
    await using third = await mirror(a, b, { ...own, 'on.data.loss': 'skip' })
    await third.until({ safe: true })
    const counts = await Promise.all(
      ['deleted', 'fine', 'recreated', 'taken'].map(async (name) => (await read(b, `halt-${name}`)).length),
    )
    expect(counts).toEqual([2, 2, 1, 1])
  })
})

// Runs alone and last, because the other mirrors would read the offsets of its 25 groups in every round.
it('the mirror translates offsets across markers, aborted records, compaction gaps and a restart', async () => {
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': 50, 'min.cleanable.dirty.ratio': 0 }
  await a.admin.createTopics([{ name: 'gaps', partitions: 1, configs }])
  await a.producer.send(
    'gaps',
    Array.from({ length: 900 }, (_, index) => ({
      key: index % 3 ? `k${index}` : 'same',
      value: `v${index}`,
    })),
  )
  await eventually(async () => {
    await a.producer.send('gaps', { key: 'same', value: 'roll' })
    return (await read(a, 'gaps'))[0].offset > 0
  })
  await a.admin.alterConfigs([{ type: 'topic', name: 'gaps', set: { 'cleanup.policy': 'delete' } }])
  const transactional = a.client.producer({ transactionalId: 'gaps' })
  const write = async (name: string) => {
    for (const ending of ['commit', 'abort', 'commit']) {
      const transaction = await transactional.beginTransaction()
      await transaction.send(
        'gaps',
        [0, 1].map((index) => ({ key: name, value: `${name} ${ending} ${index}` })),
      )
      await transaction[ending]()
    }
  }
  const own = { topics: 'gaps', groups: 'at-.*', 'mirror.name': 'gaps' }
  await write('before')
  {
    await using first = await mirror(a, b, own)
    await first.until({ safe: true })
  }
  await write('after')
  await using running = await mirror(a, b, own)
  const [{ offset: end }] = await a.admin.listOffsets(['gaps'], 'latest')
  const offsets = [0, 3, 4, 550, 899, ...Array.from({ length: 20 }, (_, back) => end - back)]
  for (const offset of offsets) await commit(a, `at-${offset}`, 'gaps', offset)
  await running.until({ safe: true, groups: offsets.map(() => ({ state: 'exact' })) })
  const [originals, copies] = [await read(a, 'gaps'), await read(b, 'gaps')]
  expect(contentOf(copies)).toEqual(contentOf(originals))
  for (const offset of offsets) {
    const translated = await committed(b, `at-${offset}`)
    expect([
      offset,
      translated.metadata,
      copies.filter((one) => one.offset >= translated.offset).length,
    ]).toEqual([offset, 'm', originals.filter((one) => one.offset >= offset).length])
  }
})
