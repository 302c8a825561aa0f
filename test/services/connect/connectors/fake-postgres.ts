/**
 * Stands in for a PostgreSQL session, on SQLite in memory. Its errors are those that PostgreSQL 17 returns. Like that, it sends
 * values as text, and refuses statements in a failed transaction.
 */
import { DatabaseSync } from 'node:sqlite'
import { onTestFinished, vi } from 'vitest'
import { postgresDialect } from '../../../../src/services/connect/connectors/jdbc/database/postgres.ts'
import { recordingLog, TestClock } from '../test-clock.ts'

export const LOGIN = {
  'connection.url': 'jdbc:postgresql://db/shop?sslmode=prefer',
  'connection.user': 'app',
  'connection.password': 'hunter22',
}

export const serverError = (code, message, more = {}) =>
  Object.assign(new Error(message), { code, severity: 'ERROR', ...more })

function typeOf(declared) {
  const [, name, digits = 6] = /^(\w*)(?:\((\d)\))?/.exec(declared?.toLowerCase() ?? '')
  const [, precision, scale] = /^numeric\((\d+),(\d+)\)/i.exec(declared ?? '') ?? []
  if (precision) return { kind: 'decimal', precision: Number(precision), scale: Number(scale) }
  const kind =
    { integer: 'int64', bigint: 'int64', timestamp: 'datetime', timestamptz: 'instant' }[name] ?? 'string'
  return { kind, fractionDigits: Number(digits) }
}

/** As PostgreSQL's catalog prints it. */
function declarationOf(type) {
  return type
    .toLowerCase()
    .replace(
      /^(timestamp|time)(tz)?(\(\d\))?$/,
      (_, name, tz, digits = '') => `${name}${digits} with${tz ? '' : 'out'} time zone`,
    )
}

export class FakePostgres {
  clock = new TestClock()
  log = recordingLog()
  /** Without the queries of the catalog. */
  statements = []
  /** The `onLost` of each open session. */
  sessions = new Set()
  /** Called before each statement, and with `CONNECT` and `FETCH`. It may throw or wait. */
  intercept = (_sql) => {}
  /** The rows of the query of open transactions: id, process, user, start, and whether it writes to the table. */
  transactions = []
  isStandby = false
  #database = new DatabaseSync(':memory:')

  constructor(script = '') {
    this.#database.exec(script)
    const spy = vi.spyOn(postgresDialect, 'connect').mockImplementation((...given) => this.#connect(...given))
    onTestFinished(() => spy.mockRestore())
  }

  /** Returns each row as its values with spaces between them. */
  sql(text) {
    return this.#execute(text).rows.map((row) => row.map(String).join(' '))
  }

  async #connect(address, tls, { onLost, signal }) {
    this.login = { ...address, tls }
    await this.intercept('CONNECT')
    signal.throwIfAborted()
    this.sessions.add(onLost)
    signal.addEventListener('abort', () => {
      if (this.sessions.delete(onLost) && this.#database.isTransaction) this.#database.exec('ROLLBACK')
    })
    let cursor = null
    let hasFailed = false
    const query = async (sql, values) => {
      if (cursor !== null) throw new Error('The cursor occupies the connection')
      if (hasFailed && !sql.startsWith('ROLLBACK'))
        throw serverError('25P02', 'current transaction is aborted')
      hasFailed = false
      try {
        await this.intercept(sql)
        return this.#respond(sql, values)
      } catch (error) {
        hasFailed = this.#database.isTransaction
        throw error
      }
    }
    return {
      query,
      openCursor: async (sql, values) => void (cursor = await query(sql, values)),
      fetch: async (count) => {
        await this.intercept('FETCH')
        const result = { columns: cursor.columns, rows: cursor.rows.splice(0, count) }
        if (result.rows.length < count) cursor = null
        return result
      },
    }
  }

  #respond(sql, values) {
    if (sql.includes('pg_is_in_recovery')) return { rows: [[this.isStandby]] }
    if (sql.includes('pg_locks')) return { rows: this.transactions }
    if (sql.includes('pg_sequence')) return { rows: [] }
    if (sql.includes('pg_class'))
      return this.#execute(
        "SELECT 'main', name, type = 'view' FROM sqlite_schema WHERE type <> 'index' AND 'main' LIKE $1 ORDER BY 2",
        values,
      )
    if (sql.includes('pg_attribute')) {
      const { rows } = this.#execute(
        `SELECT name, NOT ("notnull" OR pk), pk AND type = 'INTEGER', pk > 0, type, dflt_value, NULL FROM pragma_table_info($1)`,
        [/"([^"]*)"$/.exec(values[0])[1]],
      )
      return { rows: rows.map((row) => row.with(4, declarationOf(row[4]))) }
    }
    if (sql === postgresDialect.nowQuery)
      return { rows: [[new Date(this.clock.wallMs()).toISOString().replace('T', ' ').replace('Z', '+00')]] }

    this.statements.push(sql)
    if (sql.startsWith('SET ')) return {}
    const portable = sql.replace(/ E'/g, " '")
    if (!sql.startsWith('ALTER')) return this.#execute(portable, values)
    const [table, ...additions] = portable.split(/,? ADD /)
    for (const addition of additions) this.#execute(`${table} ADD ${addition}`)
  }

  #execute(sql, values = []) {
    try {
      const statement = this.#database.prepare(sql)
      statement.setReadBigInts(true)
      statement.setReturnArrays(true)
      const rows = statement.all(Object.fromEntries(values.map((value, index) => [`$${index + 1}`, value])))
      return {
        columns: statement.columns().map(({ name, type }) => ({ name, type: typeOf(type) })),
        rows: rows.map((row) => row.map((value) => (value === null ? null : String(value)))),
      }
    } catch (error) {
      if (/UNIQUE/.test(error.message))
        throw serverError('23505', 'duplicate key value violates unique constraint')
      const [, column] = /NOT NULL constraint failed: \w+\.(\w+)/.exec(error.message) ?? []
      if (column) throw serverError('23502', `null value in column "${column}"`, { column })
      throw serverError(/constraint/.test(error.message) ? '23514' : '42P07', error.message)
    }
  }
}
