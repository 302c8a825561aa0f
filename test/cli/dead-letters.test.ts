/** What `sluice dlq resend` leaves out, whom it reaches, and what it leaves behind when it fails. In virtual time. */
import { expect, it } from 'vitest'
import { startShop } from '../broker/explain/shop.ts'
import { person } from './safeguards/support.ts'

function letterOf(offset: number, { topic = 'orders', partition = 0, group = 'g', ...fields } = {}) {
  const headers = {
    'sluice.source.topic': topic,
    'sluice.source.partition': String(partition),
    'sluice.source.offset': String(offset),
    'sluice.group': group,
  }
  return { key: `k${offset}`, value: `v${offset}`, headers, ...fields }
}

async function startWithTopic(options = {}) {
  const shop = await startShop(options)
  await shop.must('topic create dlq.g')
  const producer = shop.client.producer()
  return Object.assign(shop, {
    send: (topic: string, ...records: object[]) => shop.world.settled(producer.send(topic, records)),
    resend: (flags = '') => shop.json(`dlq resend dlq.g --execute ${flags}`.trim()),
  })
}

it('sends a source record once, whenever a replay has added letters for it', async () => {
  await using shop = await startWithTopic()
  await shop.send('dlq.g', letterOf(1), letterOf(2), letterOf(1), letterOf(1, { group: 'h' }))
  expect(await shop.resend()).toMatchObject({ sent: 2, repeated: 2 })

  // The last one is from a topic that was created anew.
  await shop.send('dlq.g', letterOf(2), letterOf(2, { value: 'new' }))
  expect(await shop.resend()).toMatchObject({ sent: 1, repeated: 1 })
  expect(await shop.values('orders')).toEqual(['v1', 'v2', 'new'])
  expect(await shop.json('dlq list')).toEqual([])
})

it("does not write a key's older letter over its newer one", async () => {
  await using shop = await startWithTopic()
  await shop.must('topic create state -c cleanup.policy=compact')
  const at = (offset: number, ageMs: number) =>
    letterOf(offset, { key: 'k', timestampMs: shop.world.nowMs - ageMs })
  await shop.send('dlq.g', at(9, 1_000), at(5, 5_000))
  expect(await shop.resend('--to state')).toMatchObject({ sent: 1, outdated: 1 })
  expect(await shop.values('state')).toEqual(['v9'])
})

it('sends a record again that has failed again in a retry topic', async () => {
  await using shop = await startWithTopic()
  await shop.send('dlq.g', letterOf(1), letterOf(1))
  expect(await shop.resend('--to other')).toMatchObject({ sent: 1, repeated: 1 })
  await shop.send('dlq.g', letterOf(1))
  expect(await shop.resend('--to other')).toMatchObject({ sent: 1, repeated: 0 })
})

it.each(['', '--to other'])('undoes no later change of a compacted key, with "%s"', async (flags) => {
  await using shop = await startWithTopic()
  await shop.must('topic create people -c cleanup.policy=compact')
  const keys = ['erased', 'changed', 'purged', 'moved', 'current']
  await shop.send('people', ...keys.map((key) => ({ key: key === 'purged' ? 'filler' : key, value: key })))
  await shop.send(
    'dlq.g',
    ...keys.map((key, offset) => letterOf(offset, { topic: 'people', key, value: key })),
  )
  await shop.must('topic add-partitions people 2 --execute')
  await shop.send(
    'people',
    { key: 'erased', value: null, partition: 0 },
    { key: 'changed', value: 'newer', partition: 0 },
    { key: 'moved', value: 'newer', partition: 1 },
  )

  expect((await shop.must('dlq resend dlq.g --dry-run')).errors).toContain(
    '4 dead letters left out: the key has a newer value',
  )
  expect(await shop.resend(flags)).toMatchObject({ sent: 1, outdated: 4 })
  const written = [...(await shop.values('people')), ...(await shop.values('other'))]
  expect(keys.map((key) => written.filter((value) => value === key).length)).toEqual([1, 1, 1, 1, 2])
})

it('looks for newer values again after the question', async () => {
  await using shop = await startWithTopic()
  await shop.must('topic create people -c cleanup.policy=compact')
  await shop.send('people', { key: 'k0', value: 'v0' })
  await shop.send('dlq.g', letterOf(0, { topic: 'people' }))
  const readLine = async () => {
    await shop.client.producer().send('people', { key: 'k0', value: null })
    return 'y'
  }
  expect((await shop.sluice('dlq resend dlq.g', { ...person(), readLine })).output).toContain('Sent 0')
})

it('sends an event although its key has later ones', async () => {
  await using shop = await startWithTopic()
  await shop.write(2, { key: 'k0' })
  await shop.send('dlq.g', letterOf(0))
  expect(await shop.resend()).toMatchObject({ sent: 1, outdated: 0 })
})

it('needs --execute in a script only if another group would get the records', async () => {
  await using shop = await startWithTopic()
  await shop.commit('g', 0)
  await shop.send('dlq.g', letterOf(0))
  await shop.must('dlq resend dlq.g')

  await shop.commit('shipping', 0)
  await shop.send('dlq.g', letterOf(1))
  expect(await shop.sluice('dlq resend dlq.g')).toMatchObject({
    exitCode: 5,
    errors: expect.stringContaining('g, shipping'),
  })
  expect(await shop.values('orders')).toEqual(['v0'])
})

it('holds back other consumers for seconds if it never ends its transaction', async () => {
  await using shop = await startWithTopic()
  await shop.send('dlq.g', letterOf(0))
  const application = shop.startApplication({ groupId: 'shipping', isolation: 'read_committed' })
  const hanging = shop.world.fail('EndTxn', { code: 'COORDINATOR_LOAD_IN_PROGRESS', times: 1_000_000 })
  const { clock } = shop.world.client().world
  const after = (ms: number) => new Promise((resolve) => clock.schedule(ms, resolve))
  const seen = (async () => {
    while (hanging.count === 0) await after(10)
    await shop.client.producer().send('orders', { value: 'live', partition: 0 })
    await after(7_000)
    return [...application.handled]
  })()
  await shop.sluice('dlq resend dlq.g --execute')
  expect(await shop.world.settled(seen)).toEqual(['live'])
  await application.stop()
})

it('leaves no aborted record if the broker refuses a step', async () => {
  await using shop = await startWithTopic()
  await shop.send('dlq.g', letterOf(0), letterOf(1, { topic: 'other' }), letterOf(2, { partition: 1 }))
  for (const [api, fault] of [
    ['TxnOffsetCommit', {}],
    ['Produce', { topic: 'other' }],
  ] as const) {
    shop.world.fail(api, { code: 'POLICY_VIOLATION', times: 1, ...fault })
    expect((await shop.sluice('dlq resend dlq.g --execute')).exitCode).toBe(1)
  }
  await shop.resend()
  const uncommitted = (await shop.must('consume orders other')).output
  expect(uncommitted.trim().split('\n').sort()).toEqual(['v0', 'v1', 'v2'])
})

it('keeps the order of each partition through many transactions, and remembers the first records', async () => {
  await using shop = await startWithTopic()
  const offsets = Array.from({ length: 3_000 }, (_, offset) => offset)
  await shop.send('dlq.g', ...offsets.map((offset) => letterOf(offset, { partition: offset % 2 })))
  expect(await shop.resend()).toMatchObject({ sent: 3_000 })
  await shop.send('dlq.g', letterOf(0), letterOf(1, { partition: 1 }))
  expect(await shop.resend()).toMatchObject({ sent: 0, repeated: 2 })
  expect((await shop.must('consume orders -p 1')).output.trim().split('\n')).toEqual(
    offsets.filter((offset) => offset % 2 === 1).map((offset) => `v${offset}`),
  )
})

it.each(['kafka_dlt-', 'kafka_'])("understands Spring's letters with the headers %s*", async (prefix) => {
  await using shop = await startWithTopic()
  await shop.must('topic create orders-dlt')
  const headers = {
    trace: 't',
    [`${prefix}exception-fqcn`]: 'org.springframework.kafka.listener.ListenerExecutionFailedException',
    [`${prefix}exception-cause-fqcn`]: 'java.lang.IllegalStateException',
    [`${prefix}exception-message`]: 'declined',
    [`${prefix}original-topic`]: 'orders',
    [`${prefix}original-partition`]: Buffer.from('00000001', 'hex'),
    [`${prefix}original-offset`]: Buffer.from('0000000100000002', 'hex'),
    'kafka_dlt-original-consumer-group': 'billing',
    'retry_topic-attempts': Buffer.from('00000004', 'hex'),
  }
  await shop.send('orders-dlt', { key: 'k', value: 'v', headers })
  expect(await shop.json('dlq list')).toMatchObject([
    {
      source: `orders-1@${2 ** 32 + 2}`,
      group: 'billing',
      cause: 'java.lang.IllegalStateException: declined',
    },
  ])
  await shop.must('dlq resend orders-dlt --execute')
  expect((await shop.must('consume orders -f %p,%v,%h')).output).toBe('1,v,trace=t')
})

it('fails if no letter names its source', async () => {
  await using shop = await startWithTopic()
  await shop.send('dlq.g', { value: 'plain' })
  expect(await shop.sluice('dlq resend dlq.g --execute')).toMatchObject({
    exitCode: 1,
    errors: expect.stringContaining('--to'),
  })
})

it('lists the letters of all topics in the same columns', async () => {
  await using shop = await startWithTopic()
  for (const topic of ['dlq.g', 'dlq.shipping-server']) await shop.send(topic, letterOf(0))
  const lines = (await shop.must('dlq list')).output.trim().split('\n')
  const [column] = lines.map((line) => line.indexOf('SOURCE'))
  expect(lines.map((line) => line.search(/SOURCE|orders-0/))).toEqual([column, column, column])
})

it("takes no retention from a topic's name, and warns before its unread letters expire", async () => {
  const configs = { 'log.cleaner.backoff.ms': 3_600_000, 'log.retention.check.interval.ms': 3_600_000 }
  await using shop = await startWithTopic({ configs })
  await shop.must('topic create dlq.kept -c retention.ms=-1')
  const topics = ['dlq.g', 'dlq.kept', 'orders-dlt', 'automatic']
  for (const topic of topics) await shop.send(topic, letterOf(0))
  const warned = async () => (await shop.sluice('doctor')).output.match(/(?<=dead letters of topic )[^,]+/g)
  expect(await warned()).toEqual(['dlq.g', 'orders-dlt'])
  await shop.resend()
  expect(await warned()).toEqual(['orders-dlt'])

  await shop.world.advance('6d')
  const used = (topic: string) => shop.metric('sluice_dead_letters_retention_used_ratio', topic, 'topic')
  expect(await used('orders-dlt')).toBeGreaterThan(0.75)
  expect({ kept: await used('dlq.kept'), other: await used('automatic') }).toEqual({ kept: 0, other: null })

  await shop.world.advance('9d')
  const counts = []
  for (const topic of topics) counts.push((await shop.values(topic)).length)
  expect(counts).toEqual([0, 1, 0, 0])
})
