/** Instances on a cluster: topics, restores, scaling, standbys, queries and changes of the topology. */
import { describe, expect, it } from 'vitest'
import { windows } from '../../src/streams/index.ts'
import { sluiceIn } from '../cli/simulated-terminal.ts'
import { runSeed } from './faults/simulate.ts'
import { clicks, counting, KEYS, names, out, scratch, simulated, topic, topologyOf } from './support.ts'

it.each(['exactly-once', 'at-least-once'])(
  'restores its state after a restart, %s',
  async (processingGuarantee) => {
    const { world, received, start, click } = await simulated()
    const first = start(counting(), { processingGuarantee })
    await click()
    await world.advance('1s')
    await first.close()
    const second = start(counting(), { processingGuarantee })
    await click()
    await world.advance('3s')
    expect(received.toSorted()).toEqual(KEYS.flatMap((key) => [`${key}=1`, `${key}=2`]))
    expect(second.events.filter(({ type }) => type === 'state').map(({ state }) => state)).toEqual([
      'rebalancing',
      'restoring',
      'running',
    ])
    expect(second.events).toContainEqual(expect.objectContaining({ type: 'restore', store: 'counts' }))
    expect(second.streams.metrics()).toMatchObject({
      processed: 8,
      retries: 0,
      tasks: Array(4).fill({ role: 'running', lag: 0 }),
    })
  },
)

it('moves tasks to a new instance only once it has their state, and keeps standbys', async () => {
  const { world, received, start, click } = await simulated()
  const first = start(counting(), { standbyReplicas: 1 })
  await click()
  await world.advance('1s')
  const second = start(counting(), { standbyReplicas: 1 })
  await world.advance('6s')
  const assignments = second.events
    .filter(({ type }) => type === 'assigned')
    .map(({ active, standby }) => [active.length, standby.length])
  expect(assignments).toEqual([
    [0, 4],
    [2, 2],
  ])
  await first.close()
  await click()
  await world.advance('2s')
  expect(received.filter((text) => text.endsWith('=2')).length).toBe(KEYS.length)
})

it('closes windows when the input is idle', async () => {
  const { world, received, start, send } = await simulated()
  const closing = (builder) =>
    builder
      .stream(clicks)
      .groupByKey()
      .windowedBy(windows.tumbling({ sizeMs: 5_000, graceMs: 0 }))
      .count()
      .suppress({ until: 'window-closes' })
      .toStream()
      .selectKey(({ key }) => key)
      .to(out)
  start(topologyOf(closing), { idleTimeoutMs: 1_000 })
  await send(clicks, { key: 'a', value: 1, timestampMs: 1_000 })
  await world.advance('3s')
  expect(received).toEqual([])
  await world.advance('3s')
  expect(received).toEqual(['a=1'])
})

it('loads a global table first, and repartitions a stream for a table with other partitions', async () => {
  const { world, client, received, start, send, click } = await simulated()
  await send(names, ...KEYS.map((key) => ({ key, value: key.toUpperCase(), timestampMs: 0 })))
  await click()
  const joining = (builder) =>
    builder
      .stream(clicks)
      .joinGlobal(
        builder.globalTable(names),
        (key) => key,
        (_click, name) => name,
      )
      .selectKey((key) => key)
      .join(builder.table(names), (x, y) => x + y)
      .to(out)
  start(topologyOf(joining))
  await world.advance('35s')
  expect(received.toSorted()).toEqual(KEYS.map((key) => `${key}=${key.toUpperCase().repeat(2)}`))
  const offsetsAt = async (position) =>
    (await world.settled(client.admin.listOffsets(['app-clicks-by-key-repartition'], position))).map(
      ({ offset }) => offset,
    )
  const ends = await offsetsAt('latest')
  expect([ends.length, await offsetsAt('earliest')]).toEqual([2, ends])
})

it('stops at a bad record, and commits nothing of it', async () => {
  const { world, client, received, start, send } = await simulated()
  await send(clicks, { key: 'a', value: 1, partition: 2 })
  await send('clicks', { key: 'a', value: '{', partition: 2 })
  expect(await start(counting()).ended()).toMatchObject({
    name: 'RecordError',
    topic: 'clicks',
    partition: 2,
    offset: 1,
  })
  start(counting(), { onError: { deadLetter: 'dead' } })
  await world.advance('2s')
  expect(received).toEqual(['a=1'])
  expect(`${(await world.settled(client.consumer({ topics: ['dead'] }).poll()))[0].records[0].value}`).toBe(
    '{',
  )
})

describe('refuses to start', () => {
  it('without its input, or with inputs that are not co-partitioned', async () => {
    const { start } = await simulated()
    expect((await start(topologyOf((builder) => builder.stream(topic('none')))).ended()).message).toContain(
      'do not exist: none',
    )
    const joined = topologyOf((builder) => builder.stream(clicks).join(builder.table(names), Number))
    expect((await start(joined).ended()).message).toContain('names has 2 and clicks has 4')
  })

  it('if state would be orphaned, or its input has gained partitions', async () => {
    const { world, client, received, start, click } = await simulated()
    const first = start(counting())
    await click()
    await world.advance('1s')
    await first.close()
    const windowed = topologyOf((builder) =>
      builder
        .stream(clicks)
        .groupByKey()
        .windowedBy(windows.sliding({ sizeMs: 1 }))
        .count({ name: 'counts' }),
    )
    expect((await start(windowed).ended()).message).toContain(
      'counts was "key-value" and is now "window of 1 ms, sliding"',
    )
    expect((await start(counting('renamed')).ended()).message).toMatch(
      /counts is gone.*discardState: \["counts"\]/,
    )
    const second = start(counting('renamed'), { discardState: ['counts'] })
    await click()
    await world.advance('1s')
    await second.close()
    expect(new Set(received.map((text) => text.slice(1)))).toEqual(new Set(['=1']))
    expect(await world.settled(client.admin.listTopics())).not.toContain('app-counts-changelog')
    await world.settled(client.admin.createPartitions([{ topic: 'clicks', count: 5 }]))
    expect((await start(counting('renamed')).ended()).message).toContain(
      'has 4 partitions, but the topology needs 5',
    )
  })
})

it('is reset by the CLI, but not while it runs', async () => {
  const { world, received, start, click } = await simulated()
  const first = start(counting())
  await click()
  await world.advance('1s')
  expect((await sluiceIn(world, 'streams reset app --execute')).errors).toContain('1 running instance')
  await first.close()
  expect((await sluiceIn(world, 'streams reset app')).output).toContain(
    'Would delete topic app-counts-changelog',
  )
  expect((await sluiceIn(world, 'streams reset app --execute')).exitCode).toBe(0)
  start(counting())
  await world.advance('1s')
  expect(received.toSorted()).toEqual(KEYS.flatMap((key) => [`${key}=1`, `${key}=1`]))
})

it('answers queries for any key on any instance, from RocksDB', async () => {
  const { world, start, send, until } = await simulated()
  const build = (builder) => {
    const grouped = builder.stream(clicks).groupByKey()
    grouped.count({ name: 'counts' })
    grouped.windowedBy(windows.tumbling({ sizeMs: 10, retentionMs: 100 })).count({ name: 'windows' })
  }
  const options = { stateDir: scratch(), queries: { secret: 'sixteen-letters!' } }
  const instances = [start(topologyOf(build), options), start(topologyOf(build), options)]
  // They open files and ports, which takes real time.
  await expect
    .poll(() => world.advance(100).then(() => instances.some(({ streams }) => streams.state === 'created')), {
      timeout: 50_000,
    })
    .toBe(false)
  const runningCount = ({ streams }) =>
    streams.metrics().tasks.filter(({ role }) => role === 'running').length
  await until(() => instances.every((instance) => runningCount(instance) === 2))
  await send(
    clicks,
    ...KEYS.flatMap((key, index) => [5, 15].map((timestampMs) => ({ key, value: index, timestampMs }))),
  )
  await world.advance('1s')

  for (const { streams } of instances) {
    const counts = streams.query('counts')
    expect({
      counts: await Promise.all([...KEYS, 'none'].map((key) => counts.get(key))),
      range: (await counts.range({ from: 'b', limit: 3 })).map(({ key }) => key),
      windows: await streams.query('windows').windows({ key: 'h', fromMs: 10 }),
    }).toEqual({
      counts: [...KEYS.map(() => 2), null],
      range: ['b', 'c', 'd'],
      windows: [{ key: { key: 'h', startMs: 10, endMs: 20 }, value: 1, timestampMs: 15 }],
    })
    await expect(streams.query('windows').get('a')).rejects.toThrow('is queried with windows')
  }
  for (const instance of instances) await instance.close()
  for (const { ended } of instances) expect(await ended()).toBeUndefined()
})

it.each([1, 2])('has exactly-once results under faults, with seed %i', async (seed) => {
  expect((await runSeed(seed)).violations).toEqual([])
})
