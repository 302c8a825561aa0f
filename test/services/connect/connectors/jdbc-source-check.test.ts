/** The JDBC source compares the rows behind its position with the table. */
import { describe, expect, it } from 'vitest'
import { jdbcSource } from '../../../../src/services/connect/connectors/jdbc/source/connector.ts'
import { hashOf } from '../../../../src/services/connect/connectors/jdbc/source/read-rows.ts'
import { FakePostgres } from './fake-postgres.ts'
import { start } from './jdbc-source.ts'

/** Polls until two polls in a row have returned nothing. */
async function drain(source) {
  const batches = await source.polls(2)
  while (batches.slice(-2).flat().length > 0) batches.push(await source.poll())
  return batches.flat()
}

const exactlyOnce = {
  ...jdbcSource,
  startTask: (config, context) =>
    jdbcSource.startTask(config, Object.assign(context, { isExactlyOnce: true })),
}

describe.each(['incrementing', 'timestamp', 'timestamp+incrementing'])(
  'a row behind the position in %s mode',
  (mode) => {
    const TABLE = 'CREATE TABLE t (id INTEGER PRIMARY KEY, at TIMESTAMP NOT NULL);'
    /** The time of each row follows its id. */
    const insertRange = (first, last = first, step = 1) =>
      `WITH RECURSIVE ids(id) AS (SELECT ${first} UNION ALL SELECT id + ${step} FROM ids WHERE id + ${step} <= ${last})
     INSERT INTO t SELECT id, datetime(1600000000 + id, 'unixepoch') || '.000000' FROM ids`
    const configs = {
      mode,
      'timestamp.column.name': 'at',
      'incrementing.gap.timeout.ms': '0',
      'batch.max.rows': '1000',
      'poll.interval.ms': '60000',
    }

    it('is copied once, also if another row is deleted meanwhile, and across restarts', async () => {
      const database = new FakePostgres(`${TABLE} ${insertRange(10, 50, 10)}`)
      const first = await start(database, configs)
      expect(await drain(first)).toEqual([10, 20, 30, 40, 50])
      for (const sql of [insertRange(5), insertRange(25), 'DELETE FROM t WHERE id = 30']) database.sql(sql)
      expect(await drain(first)).toEqual([5, 25])

      for (const sql of [insertRange(15), insertRange(60), 'DELETE FROM t WHERE id = 10']) database.sql(sql)
      expect(await drain(await start(database, configs, { offsets: first.offsets }))).toEqual([15, 60])
      expect(await drain(await start(database, configs, { offsets: first.offsets }))).toEqual([])
    })

    it.each([
      ['has no summary, as that of an earlier release', ({ read, ...position }) => position, []],
      [
        'a user has advanced',
        (offset) => ({ ...offset, incrementing: 40n, timestamp: 1_600_000_040_000 }),
        [],
      ],
      [
        'a user has set back',
        (offset) => ({ ...offset, incrementing: 10n, timestamp: 1_600_000_010_000 }),
        [20, 30, 40],
      ],
    ])('is copied after an offset that %s', async (name, change, expected) => {
      const database = new FakePostgres(`${TABLE} ${insertRange(10, 20, 10)}`)
      const { offsets, poll } = await start(database, configs)
      await poll()
      for (const [key, offset] of offsets) offsets.set(key, change(offset))
      if (name.includes('user')) database.sql(insertRange(30, 40, 10))
      const source = await start(database, configs, { offsets })
      expect(await drain(source)).toEqual(expected)
      database.sql(insertRange(15))
      expect(await drain(source)).toEqual([15])
    })

    it('is found among the last 50,000 rows, also when more arrive than one comparison takes', async () => {
      const database = new FakePostgres(`${TABLE} ${insertRange(2, 120_000, 2)}`)
      const source = await start(database, configs)
      expect(await drain(source)).toHaveLength(60_000)
      database.sql(insertRange(20_001, 80_000, 2))
      await database.clock.pass(600_000)
      expect(await drain(source)).toEqual(Array.from({ length: 30_000 }, (_, index) => 20_001 + 2 * index))
      expect([...source.offsets.values()][0].read.length).toBeLessThan(2000)
    }, 60_000)

    it('is copied although an import pushes it out of the range before the next comparison', async () => {
      const database = new FakePostgres(`${TABLE} ${insertRange(2, 10_000, 2)}`)
      const source = await start(database, { ...configs, 'poll.interval.ms': '100' })
      await drain(source)
      for (const sql of [insertRange(9_999), insertRange(10_001, 70_000)]) database.sql(sql)
      const ids = await drain(source)
      expect([ids.length, ids.at(-1)]).toEqual([60_001, 9_999])
    }, 60_000)

    describe('that has appeared before a restart, among the rows of the tally,', () => {
      async function stopped(sql) {
        const database = new FakePostgres(`${TABLE} ${insertRange(2, 2_000, 2)}`)
        const source = await start(database, configs)
        await drain(source)
        database.sql('DELETE FROM t WHERE id = 4')
        database.sql(insertRange(2_002))
        await drain(source)
        database.sql(sql)
        return { database, offsets: source.offsets }
      }

      it('is copied alone, also with exactly-once', async () => {
        const { database, offsets } = await stopped(insertRange(7, 11, 2))
        expect(await drain(await start(database, configs, { offsets, connector: exactlyOnce }))).toEqual([
          7, 9, 11,
        ])
      })

      it('is copied with some of them if there are many', async () => {
        const { database, offsets } = await stopped(insertRange(1, 79, 2))
        const ids = await drain(await start(database, configs, { offsets }))
        expect(ids.filter((id) => id % 2 === 1)).toHaveLength(40)
        expect(ids.length).toBeLessThan(400)
      })

      it('halts an exactly-once source if there are many, which goes on once the summary is removed', async () => {
        const { database, offsets } = await stopped(insertRange(1, 399, 2))
        const connector = exactlyOnce
        const halted = await start(database, configs, { offsets, connector })
        expect(await halted.poll()).toEqual([])
        expect(halted.halts[0].error.message).toMatch(
          /table main.t: rows with "(id|at)" up to .* remove "read"/,
        )

        for (const offset of offsets.values()) delete offset.read
        database.sql(insertRange(2_003))
        expect(await drain(await start(database, configs, { offsets, connector }))).toEqual([2_003])
      })
    })
  },
)

describe('rows that share a time', () => {
  const TABLE = 'CREATE TABLE t (id INTEGER PRIMARY KEY, at TIMESTAMP NOT NULL);'
  const insert = (id, time) => `INSERT INTO t VALUES (${id}, '2020-01-01 ${time}.000000')`
  const byTime = { mode: 'timestamp', 'timestamp.column.name': 'at', 'poll.interval.ms': '60000' }
  const query = { ...byTime, query: 'SELECT * FROM t', 'topic.prefix': 't' }

  it('are copied if one arrives at the time that an updated row had', async () => {
    const database = new FakePostgres(`${TABLE} ${insert(1, '10:00:00')}; ${insert(9, '10:00:05')}`)
    const source = await start(database, query)
    await drain(source)
    database.sql(`UPDATE t SET at = '2020-01-01 10:01:00.000000' WHERE id = 1`)
    expect(await drain(source)).toEqual([1])
    database.sql(insert(2, '10:00:00'))
    expect(await drain(source)).toEqual([2])
  })

  it('halt an exactly-once source that could copy the new one only with the others', async () => {
    const database = new FakePostgres(`${TABLE} ${insert(1, '10:00:00')}`)
    const source = await start(database, query, { connector: exactlyOnce })
    await drain(source)
    database.sql(insert(2, '10:00:00'))
    expect(await source.poll()).toEqual([])
    expect(source.halts[0].error.message).toMatch(/a new row shares its "at", 2020-01-01 10:00:00/)
  })

  it('are copied once each and in bounded batches, if more arrive late than the range holds', async () => {
    const database = new FakePostgres(`${TABLE} ${insert(0, '11:00:00')}`)
    const source = await start(database, byTime)
    await drain(source)
    database.sql(`WITH RECURSIVE ids(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM ids WHERE id < 70000)
      INSERT INTO t SELECT id, '2020-01-01 10:00:00.000000' FROM ids`)
    const first = await source.poll()
    const ids = [...first, ...(await drain(source))]
    expect(first.length).toBeLessThan(21_000)
    expect([ids.length, new Set(ids).size]).toEqual([70_000, 70_000])
  }, 60_000)

  it('are copied if a new db.timezone moves the position past them', async () => {
    const database = new FakePostgres(`${TABLE} ${insert(1, '10:00:00')}`)
    const source = await start(database, byTime)
    await drain(source)
    database.sql(insert(2, '15:00:00'))
    expect(
      await drain(
        await start(database, { ...byTime, 'db.timezone': 'Asia/Tokyo' }, { offsets: source.offsets }),
      ),
    ).toEqual([2])
  })
})

it('keeps the hash that stored offsets have', () => {
  expect(hashOf('42\0a')).toBe(16929787502984)
})
