/** With default options and configs, a job queue loses no job. In virtual time. */
import { expect, it } from 'vitest'
import { deadLetterTopicOf } from '../../../src/common/dead-letter-topic.ts'
import { input, range, sorted } from '../processing/support.ts'
import { deliveries, startDefaultQueue } from './support.ts'

const QUEUE = { groupId: 'g', topics: [input] }

function fail(): never {
  throw new Error('the database is down')
}

async function start(options) {
  const queue = await startDefaultQueue(options)
  const { client, settled } = queue
  return {
    ...queue,
    async letters(topic = 'dlq.g') {
      const reader = client.consumer({ topics: [topic], offsetReset: 'earliest' })
      const batches = await settled(reader.poll({ timeoutMs: 2_000 }))
      await settled(reader.close())
      return batches.flatMap(({ records }) => records)
    },
    alterTopic: (name: string, set) => settled(client.admin.alterConfigs([{ type: 'topic', name, set }])),
  }
}

it('starts at the earliest job, and skips those of an aborted transaction', async () => {
  const { client, settled, until } = await start({ records: 2 })
  const producer = client.producer({ transactionalId: 'x' })
  await expect(
    settled(producer.transaction(async (txn) => void (await txn.send(input, { value: 7 })) || fail())),
  ).rejects.toThrow('the database is down')
  await settled(client.producer().send(input, { value: 2 }))

  const done = []
  void client.work(QUEUE, ({ value }) => done.push(value))
  await until(() => done.length >= 3)
  expect(sorted(done)).toEqual([0, 1, 2])
})

it('keeps the position of a group that started at the end under the old default', async () => {
  const { client, settled, configure } = await start({ records: 2 })
  await configure({ 'share.auto.offset.reset': 'latest' })
  const old = client.shareConsumer(QUEUE)
  expect(await settled(old.poll({ timeoutMs: 5_000 }))).toEqual([])
  await settled(old.close())
  await settled(
    client.admin.alterConfigs([{ type: 'group', name: 'g', delete: ['share.auto.offset.reset'] }]),
  )

  await settled(client.producer().send(input, { value: 2 }))
  expect(deliveries(await settled(client.shareConsumer(QUEUE).poll()))).toEqual(['2#1'])
})

it('spreads the deliveries over minutes, and then writes the whole job to a topic that it creates', async () => {
  const { cluster, client, settled, letters } = await start({})
  const groupId = 'mail jobs'
  // Compressed, it fits into its topic. Its letter is larger than the default limit.
  const job = { key: Buffer.from('k'), value: Buffer.alloc(2_000_000, 'x') }
  const producer = client.producer({ compression: 'gzip' })
  await settled(producer.send('input', { ...job, headers: [{ key: 'trace', value: Buffer.from('1') }] }))

  const times = []
  void client.work({ groupId, topics: ['input'] }, () => times.push(cluster.nowMs) && fail())
  // A longer step would skip the worker's time.
  for (const _ of range(9)) await cluster.advance('30s')

  expect(times.slice(1).map((ms, index) => Math.floor((ms - times[index]) / 1_000))).toEqual([4, 13, 49, 193])
  const [letter, ...others] = await letters(deadLetterTopicOf(groupId))
  expect({ others, key: letter.key, isWhole: letter.value.equals(job.value) }).toEqual({
    others: [],
    key: job.key,
    isWhole: true,
  })
  expect(Object.fromEntries(letter.headers.map(({ key, value }) => [key, String(value)]))).toMatchObject({
    trace: '1',
    '__dlq.errors.group': groupId,
    '__dlq.errors.offset': '0',
    '__dlq.errors.delivery.count': '5',
  })
})

it('backs off although the only worker loses its session with each delivery', async () => {
  const { cluster, client, settled } = await start({ records: 1 })
  const times = []
  for (const _ of range(3)) {
    const consumer = client.shareConsumer(QUEUE)
    await settled(consumer.poll())
    times.push(cluster.nowMs)
    await settled(consumer.close())
  }
  expect(times.slice(1).map((ms, index) => Math.floor((ms - times[index]) / 1_000))).toEqual([3, 12])
})

it('starts a group again that was deleted during a back-off', async () => {
  const { client, settled } = await start({ records: 3 })
  const first = client.shareConsumer(QUEUE)
  const jobs = await settled(first.poll())
  await settled(Promise.all([jobs[0].accept(), jobs[1].release(), jobs[2].release()]))
  await settled(first.close())
  await settled(client.admin.deleteGroups(['g']))

  expect(deliveries(await settled(client.shareConsumer(QUEUE).poll()))).toEqual(['0#1', '1#1', '2#1'])
})

it('goes on far beyond a job that backs off', async () => {
  const { cluster, client, configure } = await start({ records: 1_000 })
  await configure({ 'share.partition.max.record.locks': 100, 'share.delivery.backoff.ms': 600_000 })
  let doneCount = 0
  void client.work(QUEUE, ({ value }) => (value === 0 ? fail() : doneCount++))
  await cluster.advance('30s')
  expect(doneCount).toBe(999)
})

it.each([
  ['has not opted in', {}, { 'errors.deadletterqueue.group.enable': true }],
  [
    'is too small',
    { 'errors.deadletterqueue.group.enable': true, 'max.message.bytes': 80 },
    { 'max.message.bytes': 1_000 },
  ],
])('keeps a job while its dead letter topic %s', async (_, configs, fix) => {
  const { cluster, client, settled, lag, letters, alterTopic } = await start({ records: 2 })
  await settled(client.admin.createTopics([{ name: 'dlq.g', partitions: 1, configs }]))
  void client.work(QUEUE, (job) => job.value === 0 && job.reject())
  await cluster.advance('20s')
  expect({ lag: await lag(), letters: await letters() }).toEqual({ lag: 1, letters: [] })

  await alterTopic('dlq.g', fix)
  await cluster.advance('2s')
  expect({ lag: await lag(), values: (await letters()).map(({ value }) => String(value)) }).toEqual({
    lag: 0,
    values: ['0'],
  })
})

it('gives the groups a.b and a_b a dead letter topic each', async () => {
  const { cluster, client, letters } = await start({ records: 1 })
  for (const groupId of ['a.b', 'a_b']) void client.work({ ...QUEUE, groupId }, (job) => job.reject())
  await cluster.advance('20s')
  expect({ dot: await letters('dlq.a.b'), underscore: await letters('dlq.a_b') }).toMatchObject({
    dot: { length: 1 },
    underscore: { length: 1 },
  })
})

it('drops a job only if the group has turned dead letters off', async () => {
  const { cluster, client, settled, configure, lag } = await start({ records: 1 })
  await configure({ 'errors.deadletterqueue.topic.name': '' })
  void client.work(QUEUE, (job) => job.reject())
  await cluster.advance('10s')
  expect({ lag: await lag(), topics: await settled(client.admin.listTopics()) }).toEqual({
    lag: 0,
    topics: ['input', 'output'],
  })
})
