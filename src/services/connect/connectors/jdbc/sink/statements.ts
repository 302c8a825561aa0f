/** Builds the statements that write rows. A row holds the values of the key columns, and then the others. */
import { type Dialect, quoteTable, type SqlValue } from '../database/dialect.ts'
import type { Column, Layout } from './layout.ts'

export type Row = readonly SqlValue[]

export interface Statement {
  readonly sql: string
  readonly values: readonly SqlValue[]
}

/** Both protocols count parameters in 16 bits. */
const PARAMETERS_MAX = 65_535
/** Larger statements take longer to prepare than they save. */
const ROWS_MAX = 500

export function rowsPerStatement({ operation, keys, others }: Layout, batchSize: number): number {
  if (operation === 'update') return 1
  return Math.max(
    1,
    Math.min(batchSize, ROWS_MAX, Math.floor(PARAMETERS_MAX / (keys.length + others.length))),
  )
}

/** PostgreSQL refuses to upsert a key twice in one statement. The last row wins, as it would in separate ones. */
function lastPerKey(rows: readonly Row[], keyCount: number): Row[] {
  return [...new Map(rows.map((row) => [JSON.stringify(row.slice(0, keyCount)), row])).values()]
}

/** An update without columns only selects its row. */
export function statementFor(dialect: Dialect, layout: Layout, rows: readonly Row[]): Statement {
  const { operation, keys, others } = layout
  const table = quoteTable(dialect, layout.table)
  const values: SqlValue[] = []
  const bind = (value: SqlValue = null, comparedWith?: Column): string =>
    dialect.placeholder(values.push(value), comparedWith?.schema)
  const matches = (row: Row): string =>
    keys.map((key, index) => `${dialect.quote(key.name)} = ${bind(row[index], key)}`).join(' AND ')
  if (operation === 'delete')
    return { sql: `DELETE FROM ${table} WHERE ${rows.map(matches).join(' OR ')}`, values }
  const quoted = (columns: readonly Column[]): string[] => columns.map(({ name }) => dialect.quote(name))
  if (operation === 'update') {
    const [row = []] = rows
    if (others.length === 0) return { sql: `SELECT 1 FROM ${table} WHERE ${matches(row)}`, values }
    const assignments = quoted(others).map((name, index) => `${name} = ${bind(row[keys.length + index])}`)
    return { sql: `UPDATE ${table} SET ${assignments.join(', ')} WHERE ${matches(row)}`, values }
  }
  const isUpsert = operation === 'upsert'
  const tuples = (isUpsert ? lastPerKey(rows, keys.length) : rows).map(
    (row) => `(${row.map((value) => bind(value)).join(', ')})`,
  )
  const insert = `INSERT INTO ${table} (${quoted([...keys, ...others]).join(', ')}) VALUES ${tuples.join(', ')}`
  return {
    sql: isUpsert ? `${insert} ${dialect.upsertClause(quoted(keys), quoted(others))}` : insert,
    values,
  }
}
