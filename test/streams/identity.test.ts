/** Topics that are deleted, created again, grown or truncated under an application, in virtual time. */
import { describe, expect, it } from 'vitest'
import { clicks, counting, memoryDisk, ONE_PARTITION, out, simulated, topologyOf } from './support.ts'

const CHANGELOG = 'app-counts-changelog'
const click = { key: 'a', value: 1 }
const containing = (text) => expect.stringContaining(text)
const regrouping = () =>
  topologyOf((builder) =>
    builder.stream(clicks).groupBy(String, { name: 'r' }).count({ name: 'counts' }).toStream().to(out),
  )

/** An application that has counted to two, and still runs. */
async function counted(topology = counting, options = {}) {
  const cluster = await simulated(ONE_PARTITION)
  const { admin, send, until, received } = cluster
  const disk = memoryDisk()
  const start = (more = {}) => cluster.start(topology(), { stateDirectory: disk, ...options, ...more })
  const first = start()
  await send(clicks, click, click)
  await until(() => received.includes('a=2') && first.streams.metrics().lag === 0)
  return {
    ...cluster,
    first,
    start,
    disk,
    localCount: () => disk.backends.get('counts/0')?.get('da')?.at(-1),
    async recreate(name: string) {
      await admin('deleteTopics', [name])
      await admin('createTopics', [{ name }])
    },
  }
}

describe('a changelog', () => {
  const asReleased = async ({ read, send }) => {
    const { version, entries } = JSON.parse((await read('app-topology')).at(-1).value)
    const value = JSON.stringify({ version, entries: entries.map(({ topicId: _, ...entry }) => entry) })
    await send('app-topology', { key: 'manifest', value })
  }
  const MANIFESTS = [
    ['its manifest', () => {}],
    ['the manifest of release 0.1.0', asReleased],
    ['no manifest', ({ admin }) => admin('deleteTopics', ['app-topology'])],
  ]
  const LOSSES = [
    ['deleted', ({ admin }) => admin('deleteTopics', [CHANGELOG])],
    ['created again', ({ recreate }) => recreate(CHANGELOG)],
  ]

  describe.each(LOSSES)('that was %s', (_, lose) => {
    it.each(MANIFESTS)('keeps the application from starting, with %s', async (_title, changeManifest) => {
      const test = await counted()
      await test.first.close()
      await changeManifest(test)
      await lose(test)
      await test.send(clicks, click)
      for (let attempt = 0; attempt < 2; attempt++)
        expect((await test.start().ended()).message).toMatch(
          /app-counts-changelog was deleted.*discardState: \["counts"\].*sluice streams reset/,
        )
      expect([test.received, test.localCount()]).toEqual([['a=1', 'a=2'], '2'])

      const agreed = test.start({ discardState: ['counts'] })
      await test.until(() => test.received.length === 3)
      await agreed.close()
      test.start()
      await test.send(clicks, click)
      await test.until(() => test.received.length === 4)
      expect(test.received.slice(2)).toEqual(['a=1', 'a=2'])
    })

    it.each([
      ['idle', []],
      ['busy', [click]],
    ])('stops an application that is %s', async (_title, records) => {
      const test = await counted()
      await lose(test)
      await test.send(clicks, ...records)
      expect((await test.first.ended()).message).toContain('may be the last copy')
      expect([test.received, test.localCount()]).toEqual([['a=1', 'a=2'], '2'])
    })
  })

  it('of release 0.1.0 that is intact is adopted', async () => {
    const test = await counted(regrouping)
    await test.first.close()
    await asReleased(test)
    test.start()
    await test.send(clicks, click)
    await test.until(() => test.received.includes('a=3'))
    expect((await test.read('app-topology')).at(-1).value.toString()).toContain('topicId')
  })

  it('that has lost its start serves only the instance that has the state', async () => {
    const { world, first, start, admin, send, until, received, disk, localCount } = await counted()
    await first.close()
    await admin('alterConfigs', [{ type: 'topic', name: CHANGELOG, set: { 'cleanup.policy': 'delete' } }])
    await admin('deleteRecords', [{ topic: CHANGELOG, partition: 0, offset: 1 }])
    await send(clicks, click)

    const empty = start({ stateDirectory: memoryDisk('other') })
    await world.advance('25s')
    expect(empty.problems()).toMatchObject([{ task: '0_0', message: containing('lost its records before') }])
    await empty.close()
    expect([received.length, localCount()]).toEqual([2, '2'])

    const { warnings } = start({ stateDirectory: disk })
    await until(() => received.includes('a=3'))
    expect(warnings()).toEqual([containing('may be the last copy')])
  })
})

describe('a repartition topic', () => {
  const TOPIC = 'app-r-repartition'

  it('that was deleted stops the application', async () => {
    const { first, start, admin } = await counted(regrouping)
    await admin('deleteTopics', [TOPIC])
    expect((await first.ended()).message).toContain(TOPIC)
    expect((await start().ended()).message).toMatch(/app-r-repartition was deleted.*\["r-repartition"\]/)
  })

  it('that has lost unread records stops the application', async () => {
    const { first, start, admin, send, offsets, received } = await counted(regrouping)
    await first.close()
    await send(TOPIC, { key: 'a', value: 'x' })
    await admin('deleteRecords', [{ topic: TOPIC, partition: 0, offset: (await offsets(TOPIC))[0] }])
    expect((await start().ended()).message).toContain(`${TOPIC}-0 has lost offsets`)
    expect(received.length).toBe(2)
  })
})

describe('an input', () => {
  it('whose unread records were deleted is reported', async () => {
    const { first, start, admin, send, until, received } = await counted()
    await first.close()
    await send(clicks, click, click, click)
    await admin('deleteRecords', [{ topic: 'clicks', partition: 0, offset: 4 }])
    const { streams, eventsOf } = start()
    await until(() => received.includes('a=3'))
    expect(eventsOf('warning')).toMatchObject([
      { kind: 'input-lost', topic: 'clicks', offset: 2, nextOffset: 4 },
    ])
    expect(streams.metrics()).toMatchObject({ lost: 2, warnings: { 'input-lost': 1 } })
  })

  it('whose offsets are gone is not counted again, and continues where the operator says', async () => {
    const { world, first, start, admin, send, until, received } = await counted()
    await world.advance('1s')
    await first.close()
    await admin('deleteGroups', ['app'])
    await send(clicks, click)
    for (let attempt = 0; attempt < 2; attempt++)
      expect((await start().ended()).message).toMatch(
        /offsets of clicks have expired.*sluice group reset app/,
      )

    await admin('alterGroupOffsets', 'app', [{ topic: 'clicks', partition: 0, offset: 2 }])
    start()
    await until(() => received.length === 3)
    expect(received).toEqual(['a=1', 'a=2', 'a=3'])
  })

  it('whose offsets are gone is repeated with a warning if there is no store', async () => {
    const { world, start, admin, send, received } = await simulated(ONE_PARTITION)
    const copying = () => topologyOf((builder) => builder.stream(clicks).to(out))
    const first = start(copying())
    await send(clicks, click)
    await world.advance('10s')
    await first.close()
    await admin('deleteGroups', ['app'])
    const second = start(copying())
    await world.advance('10s')
    expect([received.length, first.warnings(), second.warnings()]).toEqual([
      2,
      [],
      [containing('may be repeated')],
    ])
  })

  it('that ends before the committed offset is not counted again', async () => {
    const { world, first, start, admin, received } = await counted()
    await first.close()
    await admin('alterGroupOffsets', 'app', [{ topic: 'clicks', partition: 0, offset: 9 }])
    const { problems, eventsOf } = start({ onError: 'halt' })
    await world.advance('20s')
    expect(problems()).toMatchObject([
      { kind: 'halted', message: containing('before the committed offset 9') },
    ])
    expect([received.length, eventsOf('problem').length]).toEqual([2, 1])
  })

  describe.each(['exactly-once', 'at-least-once'])('%s', (processingGuarantee) => {
    it.each(['runs', 'is stopped'])('that is created again while it %s is read once', async (state) => {
      const test = await counted(counting, { processingGuarantee })
      if (state !== 'runs') await test.first.close()
      await test.recreate('clicks')
      await test.send(clicks, click, click, click)
      const { warnings } = state === 'runs' ? test.first : test.start()
      await test.world.advance('15s')
      expect(test.received.slice(2)).toEqual(['a=3', 'a=4', 'a=5'])
      expect(warnings()).toEqual([containing('clicks was deleted and created again')])
    })
  })

  it('that is deleted stops the application', async () => {
    const { first, admin } = await counted()
    await admin('deleteTopics', ['clicks'])
    expect((await first.ended()).message).toContain('topic clicks does not exist')
  })

  it('that has grown stops an application with state', async () => {
    const { first, admin } = await counted()
    await admin('createPartitions', [{ topic: 'clicks', count: 2 }])
    expect((await first.ended()).message).toContain('State cannot be repartitioned')
  })

  it('that has grown is read from the start of the new partition, also with offsetReset latest', async () => {
    const { start, admin, send, until, received } = await simulated(ONE_PARTITION)
    await send(clicks, { key: 'old', value: 1 })
    const topology = topologyOf((builder) => builder.stream(clicks, { offsetReset: 'latest' }).to(out))
    const { streams, warnings } = start(topology)
    await until(() => streams.metrics().commits > 0)
    await admin('createPartitions', [{ topic: 'clicks', count: 2 }])
    await send(clicks, { key: 'new', value: 1, partition: 1 })
    await until(() => received.length > 0)
    expect([received, warnings()]).toEqual([['new=1'], ['Topic clicks has grown from 1 to 2 partitions']])
  })
})

it.each([
  [{}, 3],
  [{ replicationFactor: 1 }, 0],
])('with the options %o, reports %i internal topics that lack replicas', async (options, count) => {
  const { world, start } = await simulated(ONE_PARTITION, { 'default.replication.factor': 1 }, 3)
  const { warnings } = start(counting(), options)
  await world.advance('20s')
  expect(warnings()).toEqual(Array(count).fill(containing('--replication-factor 3')))
})
