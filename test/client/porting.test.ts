/** What a program that is ported by hand receives for the options of other libraries. */
import { expect, it } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { at, startAdmin } from './admin/support.ts'

async function start() {
  const started = await startAdmin({ topics: ['t'], records: { t: ['a'] } })
  const warnings = []
  started.cluster.world.warn = (message) => warnings.push(message)
  return { ...started, warnings, names: () => warnings.map((message) => message.split('"')[1]) }
}

it.each([
  [true, 'earliest'],
  [false, 'latest'],
])('advises for fromBeginning: %s the offsetReset %s', async (fromBeginning, reset) => {
  await using client = new Client({ bootstrap: '127.0.0.1:32000' })
  const options = { groupId: 'g', topics: ['t'], fromBeginning }
  const advice = `offsetReset: '${reset}'`
  expect(() => client.consumer(options)).toThrow(`use ${advice}`)
  expect(() => client.shareConsumer(options)).toThrow(`use ${advice}`)
  await expect(client.process(options, () => {})).rejects.toThrow(`use consumer.${advice}`)
})

it('warns once of each option and field that send ignores, and still sends', async () => {
  const { client, settled, warnings } = await start()
  for (const offset of [1, 2]) {
    const sending = client
      .producer()
      .send('t', [{ value: 'v', header: {}, topic: 'other' }], { acks: 0, nonsense: 1, unset: undefined })
    expect(await settled(sending)).toMatchObject([{ offset }])
  }
  expect(warnings).toEqual([
    'Ignored "acks" in the options of send; use acks of client.producer()',
    'Ignored "nonsense" in the options of send',
    'Ignored "header" in a record; use headers',
    'Ignored "topic" in a record; use the first argument of send',
  ])
})

it('warns in every call that takes only a signal', async () => {
  const { client, settled, names } = await start()
  const producer = client.producer({ transactionalId: 'id' })
  const consumer = client.consumer({ groupId: 'g' })
  await settled(producer.ready({ a: 1 }))
  await settled(producer.flush({ b: 1 }))
  await settled(producer.initTransactions({ c: 1 }))
  const transaction = await settled(producer.beginTransaction({ d: 1 }))
  await settled(transaction.send('t', { value: 'v', f: 1 }, { e: 1 }))
  await settled(transaction.sendOffsets([{ ...at(0), offset: 1 }], consumer.groupMetadata, { g: 1 }))
  await settled(transaction.commit({ h: 1 }))
  await settled((await settled(producer.beginTransaction())).abort({ i: 1 }))
  await settled(producer.transaction(() => {}, { j: 1 }))
  await settled(producer.close({ k: 1 }))
  await settled(consumer.commit(undefined, { l: 1 }))
  await settled(consumer.committed([], { m: 1 }))
  await settled(client.shareConsumer({ groupId: 's', topics: ['t'] }).close({ n: 1 }))
  expect(names().join('')).toBe('abcdefghijklmn')
})

it('warns of mistaken fields in positions and in the items of admin calls', async () => {
  const { client, admin, settled, names } = await start()
  const position = { ...at(0), offset: 0 }
  const consumer = client.consumer({ groupId: 'g' })
  consumer.assign([{ ...at(0), fromBeginning: false }])
  consumer.seek({ ...position, leader_epoch: 0 })
  await settled(consumer.commit([{ ...position, metaData: 'a' }]))
  await settled(
    client
      .producer({ transactionalId: 'id' })
      .transaction((open) => open.sendOffsets([{ ...position, Metadata: 'a' }], consumer.groupMetadata)),
  )
  await admin.alterGroupOffsets('other', [{ ...position, metdata: 'a' }])
  await admin.describeConfigs([{ type: 'topic', name: 't', configNames: ['retention.ms'] }])
  await expect(admin.removeGroupMembers('g', [{ groupInstanceId: 'i' }])).rejects.toMatchObject({
    code: 'UNKNOWN_MEMBER_ID',
  })
  await expect(
    admin.addVoter({ id: 1, directoryId: 'x', host: 'node-1', port: 1, listeners: [], listner: 'A' }),
  ).rejects.toThrow('x is not a valid uuid')
  expect(names()).toEqual([
    'fromBeginning',
    'leader_epoch',
    'metaData',
    'Metadata',
    'metdata',
    'configNames',
    'groupInstanceId',
    'listner',
  ])
})

it('accepts the results of other calls without a warning', async () => {
  const { client, admin, settled, warnings } = await start()
  const consumer = client.consumer({ groupId: 'g' })
  consumer.assign(await admin.listOffsets(['t'], 'earliest'))
  const [batch] = await settled(consumer.poll())
  await settled(client.producer().send('t', batch.records, { signal: new AbortController().signal }))
  await settled(consumer.commit([{ ...batch, offset: batch.nextOffset }]))
  await settled(client.producer().send('t', { topic: 't', value: 'v' }))
  consumer.seek(batch.records[0])
  await admin.alterGroupOffsets('other', await admin.listGroupLag('g'))
  await admin.describeConfigs(await admin.describeConfigs([{ type: 'topic', name: 't' }]))
  await settled(client.close())
  expect(warnings).toEqual([])
})

it('limits the warnings for fields whose names are data', async () => {
  const { client, settled, warnings } = await start()
  await settled(client.producer().send('t', { ...Array(500).fill(1), value: 'v' }))
  expect(warnings).toHaveLength(100)
})

it('names sluice/client for a simulated client of another copy of the library', async () => {
  const { cluster } = await start()
  const { Cluster } = await import('../../src/client/cluster.ts?copy')
  expect(() => new Client(new Cluster(cluster.world, { bootstrap: ['node-1:9092'] }))).toThrow(
    "'sluice/client'",
  )
})
