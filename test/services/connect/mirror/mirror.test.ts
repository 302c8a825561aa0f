/** The mirror between two simulated clusters. `commands.process.test.ts` has TLS and logins. */
import { expect, it, vi } from 'vitest'
import { ClientError } from '../../../../src/client/index.ts'
import { reportTo, selectTopics } from '../../../../src/services/connect/mirror/topics.ts'
import { readMetric } from '../virtual.ts'
import { AUTHORIZER, startClusters } from './support.ts'

const contentOf = (records) =>
  records.map(({ key, value, headers, timestampMs }) => ({ key, value, headers, timestampMs }))
const valuesOf = (records) => records.map(({ value }) => `${value}`)
const matching = (...patterns) => patterns.map((pattern) => expect.stringMatching(pattern))

it('selects topics while one is deleted, and leaves out internal ones and those that MirrorMaker 2 has copied from the target', async () => {
  const topics = [
    'stays',
    '__own',
    'mm2-offsets.b.internal',
    'b.checkpoints.internal',
    'x.replica',
    'north.target.t',
    'a.target',
  ]
  await using clusters = await startClusters({ topics })
  const { virtual, a, b } = clusters
  const { flows, status } = await clusters.readFlows({}, { prefix: 'east' })
  expect(await status()).toMatchObject({
    looping: ['north.target.t'],
    blockers: matching(/lacks topic east.a.target/, /lacks topic east.stays/),
  })
  expect((await (await clusters.readFlows({ topics: 'none' })).status()).blockers).toEqual([
    'No topic of the source is selected',
  ])

  vi.spyOn(a.client.admin, 'listTopics').mockResolvedValue(['deleted', 'stays'])
  const selected = await virtual.run(
    selectTopics({ flow: flows[0], source: a.client, target: b.client, clock: virtual.clock }),
  )
  expect(selected.topics).toMatchObject([{ name: 'stays' }])
})

it('stops at a shutdown or an outage instead of reporting it for each group', () => {
  const problems = []
  const report = reportTo(problems, 'group g')
  report(new ClientError('GROUP_AUTHORIZATION_FAILED', 'denied', false))
  for (const error of [
    new ClientError('CLOSED', 'closed', false),
    new ClientError('TIMED_OUT', 'late', true),
    new TypeError('bug'),
  ])
    expect(() => report(error)).toThrow(error)
  expect(problems).toEqual(['group g: denied'])
})

it('copies records, configs and read ACLs under a prefix, and follows changes', async () => {
  await using clusters = await startClusters(
    {
      configs: { ...AUTHORIZER, 'log.retention.ms': -1 },
      topics: [{ name: 'orders', partitions: 2, configs: { 'segment.ms': 777_000 } }],
    },
    { configs: { ...AUTHORIZER, 'log.message.timestamp.type': 'LogAppendTime' } },
  )
  const { virtual, a, b } = clusters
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
  await a.send('orders', [
    { partition: 1, key: Buffer.from([0, 200]), value: null, headers, timestampMs: 5 },
    { partition: 1, key: '', value: '', timestampMs: -1 },
  ])
  const running = await clusters.mirror({ topics: 'orders.*', 'tasks.max': 3 }, { prefix: 'east' })
  await running.until({
    flow: 'east->target',
    safe: true,
    topics: [{ topic: 'orders', target: 'east.orders', partitions: 2, lag: 0 }],
  })
  expect(contentOf(await b.read('east.orders', 1))).toEqual(contentOf(await a.read('orders', 1)))
  expect(await b.configsOf('east.orders')).toMatchObject({ 'segment.ms': '777000', 'retention.ms': '-1' })
  const copied = await b.admin.describeAcls({ resourceName: 'east.orders' })
  expect(
    copied.map((one) => `${one.permission} ${one.principal} ${one.operation} ${one.patternType}`).sort(),
  ).toEqual(['allow User:ada READ literal', 'deny User:eve READ literal'])
  expect(await readMetric(running, 'mirror_halted')).toEqual(['orders,0,east,0 0', 'orders,1,east,1 0'])
  expect(await b.configsOf('sluice-mirror-east-map')).toMatchObject({
    'retention.ms': '-1',
    'retention.bytes': `${2 ** 30}`,
  })

  await a.admin.createPartitions([{ topic: 'orders', count: 3 }])
  await a.admin.createTopics([{ name: 'orders2', partitions: 1 }])
  await a.admin.alterConfigs([{ type: 'topic', name: 'orders', delete: ['segment.ms'] }])
  await a.send('orders', { partition: 2, value: 'late' })
  await running.until({ safe: true, topics: [{ partitions: 3 }, { target: 'east.orders2' }] })
  expect(valuesOf(await b.read('east.orders', 2))).toEqual(['late'])
  expect(await b.read('east.orders', 1)).toHaveLength(2)
  expect((await b.configsOf('east.orders'))['segment.ms']).not.toBe('777000')
  await virtual.until(
    async () => expect(await readMetric(running, 'mirror_lag')).toContain('orders,2,east,2 0'),
    5_000,
  )
  expect(running.logs.filter((line) => /^(warn|error)|Copying/.test(line)).at(-1)).toContain(
    'info: Copying 4 partitions of 2 topics',
  )
  expect(await a.admin.listTopics()).toEqual(['orders', 'orders2'])

  const status = running.status([], 1_000)
  await virtual.pass(500)
  await a.send('orders2', { value: 'x' })
  expect((await status).blockers).toEqual(['Topic orders2 is still being written in the source'])
})

it('copies the records of a delayed topic before they are due, and the delay with them', async () => {
  const configs = { 'delivery.delay.ms': 3_600_000 }
  await using clusters = await startClusters({ topics: [{ name: 'retry', partitions: 1, configs }] })
  const { a, b } = clusters
  await a.send('retry', { value: 'waiting' })

  const running = await clusters.mirror()
  await running.until({ safe: true })
  const endOf = async (options) => (await b.admin.listOffsets(['retry'], 'latest', options))[0].offset
  // The record and its transaction marker.
  expect({ due: await endOf({}), all: await endOf({ includeDelayed: true }) }).toEqual({ due: 0, all: 2 })
})

it('follows a reset in the source, and leaves a group alone that has moved', async () => {
  await using clusters = await startClusters(
    { records: { moves: Array(10).fill('x') } },
    { topics: ['moves'] },
  )
  const { a, b } = clusters
  for (const group of ['mover', 'stranger']) await a.commit(group, 'moves', 10)
  await b.commit('stranger', 'moves', 0)
  const running = await clusters.mirror()
  await running.until({ blockers: matching(/stranger has committed in the target/) })
  await a.commit('mover', 'moves', 4)
  await running.until({ safe: true }, ['mover'])
  expect((await b.committed('mover')).offset).toBe(4)
  await b.commit('mover', 'moves', 10)
  await b.admin.deleteGroups(['stranger'])
  await running.until({ safe: true, groups: [{ state: 'moved', members: null }, { state: 'exact' }] })
  expect((await b.committed('mover')).offset).toBe(10)
  expect((await running.status(['nobody'])).blockers).toEqual([expect.stringContaining('Group nobody')])

  await a.commit('early', 'moves', 3)
  await b.join('early', 'moves')
  await a.join('stranger', 'moves')
  await running.until({
    blockers: matching(/early joined the target before/, /stranger still has members in the source/),
    groups: [
      { members: 'target', offsets: [{ sourceOffset: 3, targetOffset: null, state: 'pending' }] },
      {},
      { members: 'source' },
    ],
  })
  const { status } = await clusters.readFlows({ 'sync.group.offsets.enabled': false })
  expect((await status()).blockers).toEqual(matching(/offsets are not translated; set/))
})

it('sends no record back to where it came from, even if names are kept', async () => {
  await using clusters = await startClusters({ topics: ['ring-a'] }, { records: { 'ring-b': ['b'] } })
  const { a, b } = clusters
  const there = await clusters.mirror()
  const back = await clusters.mirror({}, { from: b, to: a })
  await a.send('ring-a', { value: 'a' })
  await there.until({ safe: true, looping: ['ring-b'] })
  await back.until({ safe: true, looping: ['ring-a'] })
  for (const side of [a, b])
    for (const topic of ['ring-a', 'ring-b']) expect(await side.read(topic)).toHaveLength(1)
})

it('halts only the partitions that it cannot copy faithfully', async () => {
  const names = ['deleted', 'fine', 'recreated', 'taken']
  await using clusters = await startClusters(
    { records: Object.fromEntries(names.map((name) => [name, [name]])) },
    { records: { taken: ['own'] }, topics: [{ name: 'taken', configs: { 'retention.ms': 777_000 } }] },
  )
  const { virtual, a, b, mirror } = clusters
  {
    await using first = await mirror()
    await first.until({ blockers: matching(/taken-0 is halted: the target has records/) })
    expect((await readMetric(first, 'mirror_halted')).map((line) => line.at(-1))).toEqual([
      '0',
      '0',
      '0',
      '1',
    ])
    expect((await first.status(['none'])).blockers).toEqual(matching(/Group none/))
  }
  expect((await b.configsOf('taken'))['retention.ms']).toBe('777000')
  await a.admin.deleteTopics(['recreated'])
  for (const topic of ['deleted', 'deleted', 'fine', 'recreated'])
    await a.send(topic, { partition: 0, value: topic })
  await a.admin.deleteRecords([{ topic: 'deleted', partition: 0, offset: 2 }])
  {
    await using second = await mirror()
    await second.until({
      blockers: matching(/deleted offsets 1 to 1 before/, /deleted and created again/, /has records/),
    })
  }
  await b.admin.deleteTopics(['recreated', 'taken'])
  const third = await mirror({ 'on.data.loss': 'skip' })
  await third.until({ safe: true })
  expect(third.logs.filter((line) => line.includes('Skipping'))).toEqual(
    matching(/offsets 1 to 1 of deleted-0/),
  )
  for (const [index, name] of names.entries()) expect(await b.read(name)).toHaveLength([2, 2, 1, 1][index])

  await a.admin.createPartitions([{ topic: 'fine', count: 2 }])
  b.cluster.fail('CreatePartitions', { code: 'POLICY_VIOLATION' })
  await virtual.pass(3_500)
  expect(third.logs.filter((line) => line.includes('Cannot create'))).toEqual(
    matching(/^warn: Cannot create topic fine with 2 partitions/),
  )
})

it.each([
  ['halt', ['a'], /^error: Halted topic=t,partition=0: .* at offset 1\./, '1'],
  ['skip', ['a', 'd'], /^warn: Skipping offsets 1 to 2 of t-0:/, '0'],
])(
  'with on.data.loss=%s, handles records that are deleted while it runs',
  async (policy, copied, message, halted) => {
    await using clusters = await startClusters({ records: { t: ['a'], u: ['a'] } })
    const { virtual, a, b } = clusters
    const running = await clusters.mirror({ 'on.data.loss': policy })
    await running.until({ safe: true })
    const outage = a.cluster.fail('Fetch', { code: 'NOT_LEADER_OR_FOLLOWER', topic: 't' })
    await virtual.pass(1_000)
    await a.send(
      't',
      ['b', 'c', 'd'].map((value) => ({ value })),
    )
    expect(await running.status()).toMatchObject({
      blockers: matching(/t has records that are not copied/),
      topics: [{ lag: 3 }, { lag: 0 }],
    })
    await a.admin.deleteRecords([{ topic: 't', partition: 0, offset: 3 }])
    expect((await running.status()).topics[0].lag).toBe(1)
    outage.end()

    await virtual.until(() => running.logs.some((line) => message.test(line)), 10_000)
    await a.send('u', { value: 'b' })
    await virtual.pass(1_000)
    expect([valuesOf(await b.read('t')), valuesOf(await b.read('u'))]).toEqual([copied, ['a', 'b']])
    expect(running.logs.filter((line) => message.test(line))).toHaveLength(1)
    expect((await readMetric(running, 'mirror_halted'))[0].at(-1)).toBe(halted)
  },
)

it('copies each record once through a kill in its first transaction and an outage of each cluster, and ends if it may not store its offsets', async () => {
  await using clusters = await startClusters({ records: { t: ['a', 'b'] } })
  const { virtual, a, b } = clusters
  const unacknowledged = b.cluster.fail('Produce', {
    code: 'REQUEST_TIMED_OUT',
    topic: 't',
    executed: true,
  })
  const first = await clusters.mirror({ 'replication.factor': 1 })
  await virtual.until(() => unacknowledged.count > 0)
  await virtual.pass(100)
  first.kill()
  unacknowledged.end()

  const second = await clusters.mirror()
  await second.until({ safe: true })
  for (const [side, value] of [
    [a, 'c'],
    [b, 'd'],
  ]) {
    await a.send('t', { value })
    await side.cluster.kill(1)
    await virtual.pass(1_500)
    await side.cluster.restart(1)
  }
  await second.until({ safe: true })
  expect((await b.read('t')).map(({ offset, value }) => `${value}${offset > 2 ? '' : '!'}`)).toEqual([
    'a',
    'b',
    'c',
    'd',
  ])

  const offsetTopic = (await b.admin.listTopics()).find((name) => /mirror.*-offsets$/.test(name))
  b.cluster.fail('Produce', { code: 'TOPIC_AUTHORIZATION_FAILED', topic: offsetTopic })
  await a.send('t', { value: 'e' })
  await expect(virtual.run(second.failure, 20_000)).rejects.toThrow('not authorized')
})

it('translates offsets across markers, aborted records, compaction gaps and a restart', async () => {
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': 50, 'min.cleanable.dirty.ratio': 0 }
  const records = Array.from({ length: 900 }, (_, index) => ({
    key: index % 3 ? `k${index}` : 'same',
    value: `v${index}`,
  }))
  await using clusters = await startClusters({
    configs: { 'log.cleaner.backoff.ms': 500 },
    topics: [{ name: 'gaps', configs }],
    records: { gaps: records },
  })
  const { virtual, a, b, mirror } = clusters
  await virtual.until(async () => {
    await virtual.pass(500)
    await a.send('gaps', { key: 'same', value: 'roll' })
    return (await a.read('gaps'))[0].offset > 0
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
  const own = { 'mirror.name': 'gaps' }
  await virtual.run(write('before'))
  {
    await using first = await mirror(own)
    await first.until({ safe: true })
  }
  await virtual.run(write('after'))
  const running = await mirror(own)
  const [{ offset: end }] = await a.admin.listOffsets(['gaps'], 'latest')
  const offsets = [0, 3, 4, 550, 899, ...Array.from({ length: 20 }, (_, back) => end - back)]
  for (const offset of offsets) await a.commit(`at-${offset}`, 'gaps', offset)
  await running.until({ safe: true, groups: offsets.map(() => ({ state: 'exact' })) })
  const originals = await a.read('gaps')
  const copies = await b.read('gaps')
  expect(contentOf(copies)).toEqual(contentOf(originals))
  for (const offset of offsets) {
    const translated = await b.committed(`at-${offset}`)
    const unread = copies.filter((one) => one.offset >= translated.offset)
    expect([offset, translated.metadata, unread.length]).toEqual([
      offset,
      'm',
      originals.filter((one) => one.offset >= offset).length,
    ])
  }

  await running.close()
  await b.admin.deleteRecords(await b.admin.listOffsets(['sluice-mirror-gaps-map'], 'latest'))
  await a.commit('old', 'gaps', 5)
  const last = await mirror({ ...own, groups: 'old' })
  await last.until({ blockers: matching(/old has offsets that are older than the offset map/) })
  expect(await b.committed('old')).toBeUndefined()
})

it('names the configs, ACLs and foreign topics that keep a cut-over from being safe, and warns of each once', async () => {
  await using clusters = await startClusters(
    {
      configs: AUTHORIZER,
      topics: [
        { name: 't', configs: { 'segment.ms': 777_000 } },
        { name: 'wider', partitions: 2 },
      ],
    },
    { records: { wider: ['own'] } },
  )
  const { virtual, a, b } = clusters
  await a.admin.createAcls([
    { resourceType: 'topic', resourceName: 't', principal: 'User:ada', operation: 'READ' },
  ])
  const running = await clusters.mirror()
  await virtual.pass(3_500)
  expect(running.logs.filter((line) => line.startsWith('warn'))).toEqual(
    matching(/Cannot copy the ACLs/, /Not copying wider/),
  )
  await running.close()

  await b.admin.alterConfigs([{ type: 'topic', name: 't', delete: ['segment.ms'] }])
  expect((await running.status()).blockers).toEqual(
    matching(/wider is halted/, /t differs in segment.ms;/, /lacks 1 of the source's ACLs/),
  )
})

it('calls no cut-over safe while a copy has more partitions than its source', async () => {
  await using clusters = await startClusters(
    { topics: [{ name: 'prices', partitions: 3 }] },
    { topics: [{ name: 'prices', partitions: 6 }] },
  )
  const { a, b } = clusters
  await a.send('prices', { partition: 2, key: 'k', value: 'v' })
  await a.commit('g', 'prices', 0)
  const running = await clusters.mirror()
  const problem = /prices has 6 partitions in the target and 3 in the source.*delete it/
  await running.until({
    safe: false,
    blockers: matching(problem),
    topics: [{ partitions: 3, targetPartitions: 6, lag: 0 }],
  })
  expect(running.logs.filter((line) => line.startsWith('warn'))).toEqual(matching(problem))
  await running.until({ safe: true }, ['g'])

  await b.admin.deleteTopics(['prices'])
  await running.until({ safe: true, topics: [{ partitions: 3, targetPartitions: 3 }] })
  expect(valuesOf(await b.read('prices', 2))).toEqual(['v'])
})

it('waits for its first topic, and ends if it may no longer compare the clusters', async () => {
  await using clusters = await startClusters()
  const { virtual, a } = clusters
  const running = await clusters.mirror()
  await virtual.pass(2_500)
  expect(running.logs.filter((line) => line.startsWith('warn'))).toEqual(
    matching(/No topic of the source is selected yet/),
  )
  await a.send('t', { value: 'a' })
  await running.until({ safe: true })

  a.cluster.fail('DescribeConfigs', { code: 'TOPIC_AUTHORIZATION_FAILED' })
  await expect(virtual.run(running.failure, 5_000)).rejects.toThrow(/authoriz/i)
})
