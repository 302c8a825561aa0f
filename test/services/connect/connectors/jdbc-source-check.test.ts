/** The JDBC source compares the rows behind its position with the table. */
import { describe, expect, it } from 'vitest'
import { jdbcSource } from '../../../../src/services/connect/connectors/jdbc/source/connector.ts'
import { FakePostgres } from './fake-postgres.ts'
import { start } from './jdbc-source.ts'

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
    /** Polls until two polls in a row have returned nothing. */
    async function drain(source) {
      const batches = await source.polls(2)
      while (batches.slice(-2).flat().length > 0) batches.push(await source.poll())
      return batches.flat()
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

    describe('that has appeared during a stop, among the rows that the offset only counts,', () => {
      async function stopped() {
        const database = new FakePostgres(`${TABLE} ${insertRange(2, 600, 2)}`)
        const source = await start(database, configs)
        await drain(source)
        database.sql('DELETE FROM t WHERE id = 4')
        database.sql(insertRange(602))
        await drain(source)
        database.sql(insertRange(7))
        return { database, offsets: source.offsets }
      }

      it('is copied with them', async () => {
        const { database, offsets } = await stopped()
        const ids = await drain(await start(database, configs, { offsets }))
        expect([ids.slice(0, 4), ids.length]).toEqual([[2, 6, 7, 8], 101])
      })

      it('halts an exactly-once source, which goes on once the summary is removed', async () => {
        const { database, offsets } = await stopped()
        const startTask = (config, context) =>
          jdbcSource.startTask(config, Object.assign(context, { isExactlyOnce: true }))
        const connector = { ...jdbcSource, startTask }
        const halted = await start(database, configs, { offsets, connector })
        expect(await halted.poll()).toEqual([])
        expect(halted.halts[0].error.message).toMatch(
          /table main.t: rows with "(id|at)" up to .* remove "read"/,
        )

        for (const offset of offsets.values()) delete offset.read
        database.sql(insertRange(603))
        expect(await drain(await start(database, configs, { offsets, connector }))).toEqual([603])
      })
    })
  },
)
