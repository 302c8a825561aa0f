/** Follows `docs/operate/erasure.md` in virtual time, with its durations scaled down, and searches every file and object. */
import { expect, it } from 'vitest'
import { Client } from '../../src/client/index.ts'
import { DEAD_LETTER_TOPIC_CONFIGS } from '../../src/common/dead-letter-topic.ts'
import { startSimulation } from '../../src/embedded/testing.ts'
import { DATA } from '../../src/simulation/simulated-node.ts'
import { readSmallFile } from '../../src/storage/atomic-file.ts'
import { json } from '../broker/backup/support/shop.ts'
import { startStage } from '../broker/backup/support/stage.ts'
import { RECORD_BYTES, startEmpty } from '../broker/tiering/support/archive.ts'
import { read } from './pages.ts'

const [CREATE, DELETE, EXPLAIN, FOLLOW_UP, EXPIRE_LETTERS] =
  read('docs/operate/erasure.md').match(/^(echo .*)?sluice .*/gm)
const [KEY, VALUE] = ['ada@example.com', '12 Analytical Row']

const LAG_MS = 30_000
const CONFIGS = {
  'log.cleaner.backoff.ms': 5_000,
  'log.segment.delete.delay.ms': 5_000,
  'log.cleaner.delete.retention.ms': 20_000,
  'backup.retention.ms': 40_000,
  'backup.interval.ms': 5_000,
}
const SERVED_MS = LAG_MS + CONFIGS['log.cleaner.backoff.ms']
const VALUE_MS = SERVED_MS + CONFIGS['log.segment.delete.delay.ms']
const KEY_MS = 2 * VALUE_MS + CONFIGS['log.cleaner.delete.retention.ms']
const BACKUP_MS = 2 * CONFIGS['backup.retention.ms'] + 12 * CONFIGS['backup.interval.ms']
const JOURNAL_MS = 300_000

function filesUnder(disk, dir: string): string[] {
  return disk
    .list(dir)
    .flatMap(({ name, kind }) =>
      kind === 'directory' ? filesUnder(disk, `${dir}/${name}`) : `${dir}/${name}`,
    )
}

/** The kinds of places that have the text. */
function placesOf({ simulation, store }, text: string): string[] {
  const files = simulation.nodes.flatMap(({ disk }) =>
    filesUnder(disk, DATA).filter((path) => readSmallFile(disk, path).includes(text)),
  )
  const places = files.map((path) => (path.includes('journal') ? 'journal' : 'replica'))
  if ([...store.objects.values()].some((body) => body.includes(text))) places.push('bucket')
  return [...new Set(places)].sort()
}

async function start() {
  const settings = Object.fromEntries(Object.entries(CONFIGS).map(([name, ms]) => [name, String(ms)]))
  const stage = await startStage({ settings })
  async function follow(line: string): Promise<string> {
    const [, input = '', words] = /^(?:echo '(.*)' \| )?sluice (.*)/.exec(line)
    const { output, errors, exitCode } = await stage.sluice(
      words.replace('=1d', `=${LAG_MS}`),
      1,
      `${input}\n`,
    )
    expect(exitCode, errors).toBe(0)
    return output
  }

  await follow(CREATE)
  await stage.run(stage.admin.createTopics([{ name: 'orders', partitions: 3 }]))
  const producer = stage.client.producer({ compression: 'none' })
  const send = (topic: string, record) => stage.run(producer.send(topic, record))
  // Enough small writes to start the journals, in a topic that is needed for longer and could share a pack.
  for (let count = 0; count < 60; count++)
    await send('orders', { partition: count % 3, value: 'x'.repeat(500) })
  // The first write of a new log bypasses the journal.
  await send('people', { key: 'bob', value: 'stays' })
  await stage.simulation.pass(6_000)
  await send('people', { key: KEY, value: VALUE })
  for (const partition of [0, 1, 2]) await send('orders', { partition, value: 'x'.repeat(5_000) })
  await json(stage, 'backup create')
  return Object.assign(stage, { follow })
}

it('leaves neither the value nor the key of a quiet topic anywhere after their deadlines', async () => {
  using stage = await start()
  const { simulation, clock, follow } = stage
  expect(placesOf(stage, VALUE)).toEqual(['bucket', 'journal', 'replica'])

  await follow(DELETE)
  await follow(FOLLOW_UP)
  const deletedMs = clock.monotonicMs()
  const passUntil = (ms: number) => simulation.pass(deletedMs + ms - clock.monotonicMs())
  const values = async () =>
    (await stage.read('people')).flatMap(({ records }) => records.map(({ value }) => value))
  expect(await follow(EXPLAIN)).toMatch(/Offsets 0 to 3 are not compacted yet.* compacted within \d+ s/s)

  await passUntil(SERVED_MS)
  expect(await values()).toEqual(['stays', null, null])
  const explained = await follow(EXPLAIN)
  expect(explained).toMatch(/Tombstones still have the keys/)
  expect(explained).not.toMatch(/compact,delete|not compacted yet/)
  await passUntil(VALUE_MS)
  expect(placesOf(stage, VALUE)).not.toContain('replica')

  await passUntil(KEY_MS)
  expect(placesOf(stage, KEY)).not.toContain('replica')
  expect(await follow(EXPLAIN)).not.toMatch(/compaction-(pending|overdue)|Tombstones still/)
  await passUntil(VALUE_MS + BACKUP_MS)
  expect(placesOf(stage, VALUE)).not.toContain('bucket')
  await passUntil(Math.max(KEY_MS + BACKUP_MS, JOURNAL_MS))
  expect({ value: placesOf(stage, VALUE), key: placesOf(stage, KEY) }).toEqual({ value: [], key: [] })

  // The zeroed journals still work, and the backup still has the rest.
  await stage.run(stage.client.producer().send('people', { key: 'eve', value: 'later' }))
  for (const node of simulation.nodes) node.losePower()
  await simulation.start()
  await stage.until(async () => expect(await values()).toEqual(['stays', null, 'later']))
  await stage.until(() => json(stage, 'backup verify'))
  await json(stage, 'topic restore people --as copy')
  expect((await stage.read('copy'))[0].records[0]).toMatchObject({ key: 'bob', value: 'stays' })
})

it('purges a tombstone that was compacted before a restart, although its timestamp is in the future, and the last one once a record follows', async () => {
  using stage = await startStage({ nodes: 1, settings: { 'backup.enable': 'false' } })
  const configs = {
    'cleanup.policy': 'compact',
    'max.compaction.lag.ms': LAG_MS,
    'delete.retention.ms': 60_000,
  }
  await stage.run(stage.admin.createTopics([{ name: 'people', partitions: 1, configs }]))
  const timestampMs = stage.clock.wallMs() + 3_000_000
  await stage.run(
    stage.client.producer().send(
      'people',
      [
        [KEY, VALUE],
        [KEY, null],
        ['last', null],
      ].map(([key, value]) => ({ key, value, timestampMs })),
    ),
  )
  const records = async () => (await stage.read('people'))[0].records

  await stage.simulation.pass(LAG_MS + 16_000)
  expect(await records()).toEqual([
    { offset: 1, key: KEY, value: null },
    { offset: 2, key: 'last', value: null },
  ])
  await stage.run(stage.simulation.node(1).stop())
  await stage.simulation.start()
  await stage.simulation.pass(60_000 + LAG_MS + 16_000)
  expect(await records()).toEqual([{ offset: 2, key: 'last', value: null }])
  expect((await stage.sluice('explain topic people')).output).toMatch(/The last record is a tombstone/)

  await stage.run(stage.client.producer().send('people', { key: 'eve', value: 'later' }))
  await stage.simulation.pass(LAG_MS + 16_000)
  expect(await records()).toEqual([{ offset: 3, key: 'eve', value: 'later' }])
})

/** A consumer reads along, so that the node caches the appends. */
async function startQuiet(configs) {
  const world = await startSimulation({
    topics: [{ name: 'people', configs }],
    configs: { 'log.cleaner.backoff.ms': '3600000', 'log.retention.check.interval.ms': '3600000' },
  })
  const client = new Client(world.client())
  const tail = client.consumer({})
  tail.assign([{ topic: 'people', partition: 0, offset: 0 }])
  for (const [key, value] of [
    ['bob', 'stays'],
    [KEY, VALUE],
    [KEY, null],
    ['eve', 'stays too'],
  ]) {
    await world.settled(client.producer().send('people', { key, value }))
    expect(await world.settled(tail.poll({ timeoutMs: 5_000 }))).toHaveLength(1)
  }
  await world.settled(client.close())

  /** The keys and values that a fetch at any offset returns. */
  async function served(): Promise<string[]> {
    const reader = new Client(world.client())
    const texts = new Set<string>()
    for (const offset of [0, 1, 2, 3]) {
      const consumer = reader.consumer({ offsetReset: 'earliest' })
      consumer.assign([{ topic: 'people', partition: 0, offset }])
      for (const { records } of await world.settled(consumer.poll({ timeoutMs: 2_000 })))
        for (const { key, value } of records) texts.add(`${key}=${value}`)
    }
    await world.settled(reader.close())
    return [...texts].sort()
  }
  return Object.assign(world, { served })
}

it('serves a deleted value at no offset after a week, and its key after two, with the default deadline', async () => {
  await using world = await startQuiet({ 'cleanup.policy': 'compact' })
  await world.advance('5d')
  expect(await world.served()).toContain(`${KEY}=${VALUE}`)
  await world.advance('2d')
  expect(await world.served()).toEqual([`${KEY}=null`, 'bob=stays', 'eve=stays too'])
  await world.restart(1)
  await world.advance('7d')
  expect(await world.served()).toEqual(['bob=stays', 'eve=stays too'])
})

it.each([
  { 'max.compaction.lag.ms': '9223372036854775807' },
  { 'min.compaction.lag.ms': String(30 * 86_400_000) },
])('keeps a deleted value beyond the default deadline with %o', async (configs) => {
  await using world = await startQuiet({ 'cleanup.policy': 'compact', ...configs })
  await world.advance('8d')
  expect(await world.served()).toContain(`${KEY}=${VALUE}`)
})

it('keeps a dead letter with the value until its topic gets a retention', async () => {
  using stage = await start()
  const { simulation, follow } = stage
  await stage.run(
    stage.admin.createTopics([{ name: 'dlq.billing', partitions: 1, configs: DEAD_LETTER_TOPIC_CONFIGS }]),
  )
  await stage.run(
    stage.client.producer({ compression: 'none' }).send('dlq.billing', { key: KEY, value: VALUE }),
  )
  await follow(DELETE)
  await simulation.pass(VALUE_MS)
  expect((await stage.read('dlq.billing'))[0].records).toMatchObject([{ value: VALUE }])

  await follow(EXPIRE_LETTERS.replaceAll('=3d', `=${LAG_MS}`))
  await simulation.pass(2 * LAG_MS + JOURNAL_MS)
  expect((await stage.read('dlq.billing'))[0].records).toEqual([])
  expect(placesOf(stage, VALUE).filter((place) => place !== 'bucket')).toEqual([])
})

it('deletes the tiered copy of a record after its retention', async () => {
  const configs = { 'retention.ms': '20000', 'segment.ms': '5000' }
  using archive = await startEmpty({ configs, settings: { 'log.retention.check.interval.ms': '1000' } })
  await archive.run(
    archive.client.producer({ compression: 'none' }).send('t', { value: VALUE.padEnd(RECORD_BYTES) }),
  )
  await archive.simulation.pass(6_000)
  await archive.write(1, 2)
  await archive.until(() => placesOf(archive, VALUE).includes('bucket'))

  await archive.simulation.pass(20_000 + 62_000)
  expect(placesOf(archive, VALUE)).toEqual([])
})
