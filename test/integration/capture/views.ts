/** The Iceberg tables of captured topics, and the engines that run the views that `sluice topic table` has printed for them. */
import { expect } from 'vitest'
import { startReaders } from '../iceberg/lake.ts'
import { startSpark } from '../iceberg/spark.ts'

const ENGINES = (process.env.CAPTURE_ENGINES ?? 'duckdb').split(',')

/** Engines print one number in different ways. */
const plain = (value) => (value == null ? null : /^-?[\d.]+$/.test(value) ? Number(value) : String(value))

export function startViews(stage) {
  const python = startReaders()
  const spark = ENGINES.includes('spark') ? startSpark({}, python, stage.directory) : null
  const printed = new Map()
  let last = Promise.resolve()
  const inTurn = (work) => (last = last.then(work, work))

  const read = {
    duckdb: ({ duckdb }, table) => python('query', `${duckdb} SELECT COLUMNS(*)::VARCHAR FROM ${table}`),
    async spark({ spark4: view }, table) {
      await spark(view.replaceAll('\n', ' '))
      const names = (await spark(`DESCRIBE ${table}`)).map(
        ({ col_name: name }) => `string(${name}) AS ${name}`,
      )
      return await spark(`SELECT ${names} FROM ${table}`)
    },
  }

  return {
    duckDb: (sql: string) => python('query', sql),
    async create({ name }, table: string) {
      const topic = `${name}.${name}.${table}`
      const flags = '--to . --set iceberg.control.commit.interval-ms=500 -o json'
      printed.set(topic, JSON.parse(await stage.shell(`sluice topic table ${topic} ${flags}`)).views)
    },
    /** In the columns that the source has now. A table without a view is not compared. */
    async expectEqual(capture, table: string, step = '') {
      const topic = `${capture.name}.${capture.name}.${table}`
      if (!printed.has(topic)) return
      const source = await capture.rows(table)
      const columns = Object.keys(source[0] ?? { id: null })
      const sorted = (rows) =>
        rows.toSorted((a, b) => a.id - b.id).map((row) => columns.map((name) => plain(row[name])))
      for (const engine of ENGINES) {
        const rows = await inTurn(() => read[engine](printed.get(topic), table))
        const status = JSON.stringify((await stage.worker.status(`${topic}-table`)).tasks)
        expect(sorted(rows), `${topic} in ${engine}: ${step} ${status}`).toEqual(sorted(source))
      }
    },
    async [Symbol.asyncDispose]() {
      await spark?.[Symbol.asyncDispose]()
      await python[Symbol.asyncDispose]()
    },
  }
}
