import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished } from 'vitest'
import { RetriableError } from '../../../../src/services/connect/api/index.ts'
import { KeyGroups } from '../../../../src/services/connect/connectors/cdc/verify/key-groups.ts'
import { repairLimits } from '../../../../src/services/connect/connectors/cdc/verify/repair.ts'
import { briefOf, column, diverge, FLAT, flat, listed, PATH, SCHEMALESS, startCapture } from './support.ts'

const DIFFERENCES = ['missing {"id":5}', 'stale {"id":3} v', 'surplus {"id":2}']

describe('a verification', () => {
  it.each([
    ['envelopes', {}, ['2 d', '2 null'], {}],
    ['envelopes, exactly once', {}, ['2 d', '2 null'], { 'exactly.once.source.support': 'enabled' }],
    ['no schemas or tombstones', { ...SCHEMALESS, 'tombstones.on.delete': false }, ['2 d'], {}],
    ['flat rows', { ...flat('tombstone'), 'extended.headers.enabled': false }, ['2 null'], {}],
    ['flat rows that mark deletes', flat('rewrite'), ['2 d'], {}],
  ])('lists and repairs the differences, with %s', async (_, config, deletes, workerConfig) => {
    await using capture = await startCapture(config, workerConfig)
    capture.database.write('t', 4)
    expect(await capture.verify()).toMatchObject({
      state: 'DONE',
      differences: [],
      notes: [],
      totals: { tables: 1, rows: 3, changing: 0 },
    })
    const before = (await capture.events()).length

    diverge(capture.database)
    expect(listed(await capture.verify())).toEqual(DIFFERENCES)
    expect(await capture.events()).toHaveLength(before)

    const report = await capture.verify({ repair: true })
    expect(report.topics).toEqual([
      {
        topic: 'p.db.t',
        tables: ['db.t'],
        rows: 3,
        changing: 0,
        missing: 1,
        stale: 1,
        surplus: 1,
        repaired: 3,
      },
    ])
    expect((await capture.events()).slice(before).map(briefOf)).toEqual([...deletes, '3 r', '5 r'])
  })

  it("deletes with the row's last values, at the current position and time", async () => {
    await using capture = await startCapture()
    diverge(capture.database)
    await capture.verify({ repair: true })
    const [, insert, , , deletion] = await capture.events()
    expect(deletion).toMatchObject({
      headers: insert.headers,
      value: { before: insert.value.after, after: null, source: { table: 't', position: 4 } },
    })
    const { ts_ms, ts_us, ts_ns } = deletion.value
    expect([ts_ms > insert.value.ts_ms, ts_us / 1e3, Math.round(ts_ns / 1e6)]).toEqual([true, ts_ms, ts_ms])
  })

  it('sends only a tombstone for a flat row from before deletes were marked', async () => {
    await using capture = await startCapture({ transforms: 'flat', ...FLAT })
    await capture.configure(flat('rewrite-with-tombstone'))
    capture.database.tables.get('t').rows.delete(2)
    await capture.verify({ repair: true })
    expect((await capture.events()).slice(4).map(briefOf)).toEqual(['2 null'])
  })

  it('leaves out the keys that change meanwhile', async () => {
    await using capture = await startCapture({ 'producer.override.linger.ms': 1_000 })
    const { database } = capture
    database.onChunk = ({ after }) => {
      if (after?.[0] === '2')
        for (const row of [[0, 'a', 'b'], [1], [3, 'a', 'b'], [9, 'a', 'b']]) database.write('t', ...row)
    }
    expect(await capture.verify()).toMatchObject({ differences: [], totals: { changing: 4, tables: 1 } })
  })

  it('follows an unchanged large value back to the record that has it', async () => {
    await using capture = await startCapture()
    const { database } = capture
    database.silently(() => [2, 5].map((id) => database.write('t', id, 'old', 'other')))
    for (const id of [1, 1, 2, 5]) database.write('t', id, 'new', undefined)
    expect(listed(await capture.verify())).toEqual(['stale {"id":2} body', 'stale {"id":5} body'])
  })

  it('compares and repairs the large value that the events of a changing key omit', async () => {
    await using capture = await startCapture()
    const { database } = capture
    database.silently(() => [2, 5].map((id) => database.write('t', id, 'old', 'other')))
    let version = 0
    database.onChunk = () => {
      database.write('t', 3, 'old', `body ${++version}`)
      for (const id of [1, 2, 3, 5]) database.write('t', id, `v ${version}`, undefined)
    }
    const report = await capture.verify({ repair: true })
    expect([listed(report), report.totals.repaired]).toEqual([
      ['stale {"id":2} body', 'stale {"id":5} body'],
      2,
    ])
  })

  it('ignores a new column where it is null', async () => {
    await using capture = await startCapture()
    const { database } = capture
    database.define('t', [column('id', 'int32'), column('v'), column('body'), column('constructor')])
    database.silently(() =>
      [1, 2, 3, 4].map((id) => database.write('t', id, 'old', 'large', id === 4 ? 'default' : null)),
    )
    expect(listed(await capture.verify())).toEqual(['stale {"id":4} constructor'])
  })

  it.each([
    ['envelopes', {}],
    ['flat rows', flat('tombstone')],
  ])('sends the rows again that have a value in a dropped column, with %s', async (_, config) => {
    await using capture = await startCapture(config)
    const { database } = capture
    for (const id of [1, 2]) database.write('t', id, 'old', null)
    expect(listed(await capture.verify())).toEqual([])
    const before = (await capture.events()).length

    database.define('t', [column('id', 'int32'), column('v')])
    database.silently(() => [1, 2, 3, 4].map((id) => database.write('t', id, 'old')))
    expect(listed(await capture.verify({ repair: true }))).toEqual([
      'stale {"id":3} (dropped columns)',
      'stale {"id":4} (dropped columns)',
    ])
    expect((await capture.events()).slice(before).map(briefOf)).toEqual(['3 r', '4 r'])

    database.define('t')
    database.silently(() => [1, 2, 3, 4].map((id) => database.write('t', id, 'old', null)))
    expect(listed(await capture.verify())).toEqual([])
  })

  it('sends the rows again whose text has become a time that prints alike', async () => {
    await using capture = await startCapture()
    const schema = { type: 'string', name: 'io.debezium.time.ZonedTimestamp' }
    const zoned = { ...column('v'), type: { schema, decode: String } }
    capture.database.define('t', [column('id', 'int32'), zoned, column('body')])
    const report = await capture.verify({ repair: true })
    expect(report.totals).toMatchObject({ stale: 4, repaired: 4 })
  })

  it('handles an empty table, and one without a topic', async () => {
    await using capture = await startCapture()
    const { database } = capture
    database.tables.get('t').rows.clear()
    database.define('u')
    database.silently(() => database.write('u', 1, 'a', 'b'))
    expect((await capture.verify({ tables: ['db.u'] })).totals).toMatchObject({
      tables: 1,
      missing: 1,
      surplus: 0,
    })
    expect((await capture.verify({ repair: true })).totals).toMatchObject({
      tables: 2,
      missing: 1,
      surplus: 4,
      repaired: 5,
    })
  })

  it("takes the newest record of a key that has moved, and deletes in that record's partition", async () => {
    await using capture = await startCapture(SCHEMALESS, {}, { topics: [{ name: 'p.db.t', partitions: 2 }] })
    const copies = [...(await capture.events()), ...(await capture.events('p.db.t', 1))].map(
      ({ key, value, partition, timestampMs }) => ({
        key: JSON.stringify(key),
        value: JSON.stringify({ ...value, after: { ...value.after, v: 'copy' } }),
        partition: 1 - partition,
        timestampMs: timestampMs + (key.id === 2 ? 1 : -1),
      }),
    )
    await capture.virtual.run(() =>
      capture.client.producer().send('p.db.t', [{ value: '"without a key"', partition: 0 }, ...copies]),
    )
    expect(listed(await capture.verify())).toEqual(['stale {"id":2} v'])

    capture.database.tables.get('t').rows.delete(2)
    await capture.verify({ repair: true })
    const events = await capture.events('p.db.t', copies.find(({ key }) => key.includes('2')).partition)
    expect(briefOf(events.at(-1))).toBe('2 null')
  })

  it('counts no key as surplus if the connector sends no deletes', async () => {
    for (const config of [{ 'skipped.operations': 'd' }, flat('drop')]) {
      await using capture = await startCapture(config)
      diverge(capture.database)
      expect(listed(await capture.verify())).toEqual(DIFFERENCES.slice(0, 2))
    }
  })

  it('lists only so many keys, and repairs in rounds what it cannot keep in memory', async () => {
    const { keyCount } = repairLimits
    repairLimits.keyCount = 3
    onTestFinished(() => void Object.assign(repairLimits, { keyCount }))
    await using capture = await startCapture({ 'incremental.snapshot.chunk.size': 50 })
    const { database } = capture
    database.tables.get('t').rows.clear()
    database.write('t', 5, 'equal', 'b')
    database.silently(() =>
      Array.from({ length: 101 }, (_, index) => database.write('t', 10 + index, 'a', 'b')),
    )

    const { totals, differences } = await capture.verify({ repair: true })
    expect([totals.repaired, differences.length]).toEqual([105, 104])
    const events = (await capture.events()).map(briefOf)
    expect([events[5 + 6], events.at(-1)]).toEqual(['5 r', expect.stringContaining('null')])
  })

  it.each([
    ['has no primary key', (database) => database.define('t', undefined, []), {}],
    ['bad text', (database) => database.silently(() => database.write('t', 4, 'bad', null)), {}],
    [
      'got a new gap',
      (database) => {
        database.onChunk = ({ after }) =>
          after && database.ledger.openGap(['db.t'], 'deletes', 'it was swapped')
      },
      {},
    ],
    ['several rows have the same key', () => {}, { 'message.key.columns': 'db.t:body' }],
    [
      'was altered meanwhile',
      (database) => {
        database.onChunk = ({ after }) => after && database.define('t', undefined, ['v'])
      },
      {},
    ],
    [
      'offset 4 of p.db.t-0 cannot be read',
      (_, { virtual, client }) =>
        virtual.run(() => client.producer().send('p.db.t', { key: '{', value: null })),
      {},
    ],
  ])('skips a table, and repairs only the others: %s', async (reason, arrange, config) => {
    await using capture = await startCapture(config)
    const { database } = capture
    diverge(database)
    database.define('u')
    database.silently(() => database.write('u', 1, 'a', 'b'))
    await arrange(database, capture)
    expect(await capture.verify({ repair: true })).toMatchObject({
      state: 'DONE',
      totals: { tables: 1, skipped: 1, repaired: 1 },
      notes: [expect.stringMatching(new RegExp(`^db.t was not verified: .*${reason}`))],
    })
  })

  it.each([
    ['no fields', { 'value.converter': 'StringConverter' }],
    [
      'drops its events',
      { transforms: 'f', 'transforms.f.type': 'org.apache.kafka.connect.transforms.Filter' },
    ],
    ['by their content', { transforms: 'flat', ...FLAT, 'transforms.flat.route.by.field': 'v' }],
  ])('skips a pipeline with the note "%s"', async (reason, config) => {
    await using capture = await startCapture(config)
    diverge(capture.database)
    expect(await capture.verify()).toMatchObject({
      differences: [],
      notes: [expect.stringContaining(reason)],
    })
  })
})

describe('a repair', () => {
  it.each([1, 2, 3, 4])('undoes no change that is made beside it, with seed %i', async (seed) => {
    await using capture = await startCapture(
      { 'incremental.snapshot.chunk.size': 20 },
      {},
      { latency: 'region', seed },
    )
    const { database, virtual, worker } = capture
    const ids = Array.from({ length: 150 }, (_, id) => id)
    for (const id of ids) database.write('t', id, 'old', null)
    database.silently(() =>
      ids.map((id) => database.write('t', id, ...(id % 5 === 0 ? ['silent', null] : []))),
    )
    await virtual.pass(1_000)

    await worker.call(`POST ${PATH}`, { repair: true })
    const [shuffled] = await fc.sample(fc.shuffledSubarray(ids, { minLength: 140 }), { seed, numRuns: 1 })
    for (const id of shuffled) {
      database.write('t', id, 'newest', null)
      await virtual.pass(8)
    }
    expect((await capture.awaitReport()).totals.repaired).toBeGreaterThan(0)
    await virtual.pass(1_000)

    const events = await capture.events()
    const folded = new Map(events.map(({ key, value }) => [key.id, value?.after?.v]))
    expect(ids.map((id) => folded.get(id))).toEqual(
      ids.map((id) => database.tables.get('t').rows.get(id)?.[1]),
    )
    const newestAt = (id) =>
      events.findIndex(({ key, value }) => key.id === id && value?.after?.v === 'newest') >>> 0
    expect(
      events.filter(({ key, value }, index) => index > newestAt(key.id) && value?.after?.v !== 'newest'),
    ).toEqual([])
  })

  it('keeps an old key of another type, which a sink could take for the new one', async () => {
    await using capture = await startCapture()
    capture.database.define('t', [
      { ...column('id'), type: { ...column('id').type, decode: String } },
      column('v'),
    ])
    expect(await capture.verify({ repair: true })).toMatchObject({
      totals: { missing: 4, surplus: 4, repaired: 4 },
      notes: [expect.stringContaining('other columns or types')],
    })
  })

  it('does not count a row that the error policy has skipped', async () => {
    const topics = [{ name: 'p.db.t', configs: { 'max.message.bytes': 30_000 } }]
    await using capture = await startCapture({ 'errors.tolerance': 'all' }, {}, { topics })
    capture.database.write('t', 5, 'v', 'x'.repeat(40_000))
    expect(await capture.verify({ repair: true })).toMatchObject({
      totals: { missing: 1, repaired: 0 },
      notes: [expect.stringContaining('still differs')],
    })
  })
})

describe('the API', () => {
  it('reads at the given rate, reports its progress, runs one at a time, and can be cancelled', async () => {
    await using capture = await startCapture()
    const { worker, virtual } = capture
    expect((await worker.call(`GET ${PATH}`)).status).toBe(404)
    await worker.call(`POST ${PATH}`, { rowsPerSecond: 1 })
    await virtual.pass(3_000)
    expect(await worker.get(PATH)).toMatchObject({ state: 'RUNNING', totals: { rows: 2 } })
    expect((await worker.call(`POST ${PATH}`, {})).status).toBe(409)

    await worker.call(`DELETE ${PATH}`)
    await virtual.pass(5_000)
    expect((await worker.get(PATH)).state).toBe('CANCELLED')
    expect((await capture.verify()).state).toBe('DONE')
  })

  it('fails a verification that a restart or a lost connection interrupts, and repeats none', async () => {
    await using capture = await startCapture()
    await capture.worker.call(`POST ${PATH}`, { rowsPerSecond: 1 })
    await capture.virtual.pass(1_000)
    await capture.restart()
    expect(await capture.awaitReport()).toMatchObject({
      state: 'FAILED',
      error: expect.stringContaining('restarted'),
    })

    capture.database.onChunk = () => Promise.reject(new RetriableError('down'))
    const report = await capture.verify()
    expect(report).toMatchObject({ state: 'FAILED', error: expect.stringContaining('stopped following') })
    capture.database.onChunk = () => {}
    await capture.restart()
    expect(await capture.awaitReport()).toEqual(report)
  })

  it('refuses what cannot be verified, and forgets a report with its connector', async () => {
    await using capture = await startCapture()
    const { worker } = capture
    expect((await capture.verify({ tables: ['t'] })).error).toContain('captures no table t')
    capture.database.tables.clear()
    expect((await capture.verify()).error).toContain('captures no table')

    await worker.call('PUT /connectors/c/pause')
    await worker.tasksAre('c', 'PAUSED')
    await worker.create('other', {
      'connector.class': 'DatagenConnector',
      'kafka.topic': 'd',
      quickstart: 'pageviews',
    })
    for (const [path, body, status] of [
      [PATH, {}, 409],
      [PATH, { rowsPerSecond: 0 }, 400],
      [PATH, { tables: ['x'.repeat(201)] }, 400],
      ['/connectors/other/verification', {}, 400],
    ])
      expect((await worker.call(`POST ${path}`, body)).status).toBe(status)

    await worker.call('DELETE /connectors/c')
    await capture.configure()
    expect((await worker.call(`GET ${PATH}`)).status).toBe(404)
  })
})

it('folds entries by key and in order, with few keys in memory', async () => {
  const groups = new KeyGroups({ bufferLength: 200, keyCount: 10 })
  const keys = Array.from({ length: 1_000 }, (_, index) => `é${index}`)
  for (const round of 'abc') await groups.add(keys.map((key) => [key, round]))
  const parts = await Array.fromAsync(groups.fold((text, [, round]) => (text ?? '') + round))
  await groups.close()
  expect(parts.flatMap((part) => [...part].map(String)).sort()).toEqual(
    keys.map((key) => `${key},abc`).sort(),
  )
  expect(Math.max(...parts.map(({ size }) => size))).toBeLessThanOrEqual(10)
})
