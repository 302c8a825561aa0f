/** A `groupBy` whose function returns null makes a group of that, however many partitions there are. */
import { expect, it } from 'vitest'
import { windowedSerializer } from '../../src/streams/encoding/windowed.ts'
import { serializers, windows } from '../../src/streams/index.ts'
import { manifestOf, updateManifest } from '../../src/streams/topics/manifest.ts'
import { a, b, byWindow, driverOf, pair, tumbling } from './driver.ts'
import { clicks, KEYS, ONE_PARTITION, out, simulated, topologyOf } from './support.ts'

const groupOf = (_key, value) => (value === '-' ? undefined : value)

it.each([
  ['default', {}],
  ['own', { key: serializers.string }],
])('counts the null group of a stream, with the %s serializers', (_, formats) => {
  const { pipe, dropped } = driverOf((builder) =>
    builder.stream(a).groupBy(groupOf, formats).count(formats).toStream(),
  )
  expect(pipe('a k -', 'a k x', 'a j -')).toEqual(['null=1@0', 'x=1@0', 'null=2@0'])
  expect(dropped['null-key']).toBe(0)
})

it.each([
  [tumbling, 'null[0,10]=2@1'],
  [windows.session({ gapMs: 5 }), 'null[0,0]=null@0 null[0,1]=2@1'],
])('counts it in windows, whose keys can be written: %#', (chosen, last) => {
  const { pipe } = driverOf((builder) =>
    byWindow(builder.stream(a).groupBy(groupOf).windowedBy(chosen).count()),
  )
  expect(pipe('a k - 0', 'a j - 1').at(-1)).toBe(last)

  const format = windowedSerializer(serializers.string, chosen)
  const keys = [null, ''].map((key) => ({ key, startMs: 0, endMs: 10 }))
  expect(keys.map((key) => format.deserialize(format.serialize(key, {}), {}))).toEqual(keys)
})

it("moves a table's row out of it, and keeps it in a join on a foreign key", () => {
  const { pipe } = driverOf((builder) =>
    builder
      .table(a)
      .groupBy((key, value) => [groupOf(key, value), value])
      .count()
      .leftJoinOnForeignKey(builder.table(b), () => 'unit', pair)
      .toStream(),
  )
  expect(pipe('b unit s', 'a k -', 'a j -', 'a k x')).toEqual([
    '',
    'null=1s@0',
    'null=2s@0',
    'null=1s@0 x=1s@0',
  ])
})

it('has one task for it, which a query finds, and one partition for its results', async () => {
  const { start, send, until, received, world, offsets } = await simulated(
    ['clicks', 'out'].map((name) => ({ name, partitions: 4 })),
  )
  const { streams } = start(
    topologyOf((builder) =>
      builder
        .stream(clicks)
        .groupBy(() => null)
        .count({ name: 'counts' })
        .toStream()
        .to(out),
    ),
  )
  for (const [index, key] of KEYS.entries()) {
    await send(clicks, { key, value: 1 })
    await until(() => received.length > index)
  }
  expect(received).toEqual(KEYS.map((_, index) => `null=${index + 1}`))
  expect(await world.settled(streams.query('counts').get(null))).toBe(KEYS.length)
  expect((await offsets('out')).slice(1)).toEqual([0, 0, 0])
})

it.each([
  ['new state counts', (entry) => entry, ['null=1', 'null=0', 'x=1']],
  ['the state of 0.7.0 goes on dropping', ({ hasNullGroup, ...entry }) => entry, ['x=1']],
])("%s a table's null group", async (_, asStored, expected) => {
  const { start, send, until, received, world, client } = await simulated(ONE_PARTITION)
  const topology = topologyOf((builder) =>
    builder
      .table(clicks)
      .groupBy((key, value) => [groupOf(key, value), 1])
      .count()
      .toStream()
      .to(out),
  )
  const manifest = manifestOf(topology)
  await world.settled(
    client.admin.createTopics([{ name: 'app-topology', configs: { 'cleanup.policy': 'compact' } }]),
  )
  const entries = manifest.entries.map((entry) => ({ ...asStored(entry), topicId: null }))
  await world.settled(updateManifest(client, 'app', null, { ...manifest, entries }))

  const { streams } = start(topology)
  await send(clicks, { key: 'k', value: '-' })
  await until(() => received.length + streams.metrics().dropped['null-key'] > 0)
  await send(clicks, { key: 'k', value: 'x' })
  await until(() => received.includes('x=1'))
  expect(received.toSorted()).toEqual(expected.toSorted())
})
