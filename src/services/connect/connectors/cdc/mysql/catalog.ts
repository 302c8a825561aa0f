/** Reads the current definitions of tables from `information_schema`. */

import type { TableId } from '../common/filters.ts'
import type { Server } from './server.ts'
import { quoteTable } from './sql-text.ts'

export interface ColumnDefinition {
  readonly name: string
  /** As in `information_schema`, but `text`, `binary` and `geometry` stand for their families. */
  readonly type: string
  readonly isUnsigned: boolean
  readonly isNullable: boolean
  /** The bits of a BIT, or a decimal's precision. */
  readonly size: number
  /** Of a decimal or a time. */
  readonly scale: number
  /** Of an ENUM or a SET. */
  readonly members: readonly string[]
  /** A constant, or `NOW` for the current time. */
  readonly defaultText: string | typeof NOW | null
}

export interface TableDefinition extends TableId {
  readonly columns: readonly ColumnDefinition[]
  /** The primary key, or else a unique one whose columns are NOT NULL. */
  readonly key: readonly string[]
  /** The declared end of a system-versioned row's period. It is not part of `key`. */
  readonly periodEnd?: string | undefined
}

export const NOW = Symbol('now')

const FAMILIES = [
  ['text', /char$|text$/],
  ['binary', /binary$|blob$/],
  ['geometry', /^geom|^multi|^linestring|^polygon/],
] as const
const QUOTED = /'((?:[^'\\]|''|\\.)*)'/gs
const ESCAPES: Readonly<Record<string, string>> = { 0: '\0', n: '\n', r: '\r', Z: '\x1a' }

export const isSystemDatabase = (name: string): boolean =>
  /^(mysql|sys|information_schema|performance_schema)$/.test(name)

function stringsIn(sql: string): string[] {
  return [...sql.matchAll(QUOTED)].map(([, text = '']) =>
    text.replace(/''|\\(.)/gs, (_, escaped = "'") => ESCAPES[escaped] ?? escaped),
  )
}

/** MariaDB prints a default as an expression. MySQL prints a constant without quotes, and marks the others. */
function defaultOf(text: string, extra: string, isMariadb: boolean): ColumnDefinition['defaultText'] {
  const isConstant = isMariadb ? /^(b?'|-?\d[\d.e+-]*$)/.test(text) : !extra.includes('DEFAULT_GENERATED')
  if (!isConstant) return /^current_timestamp(\(\d?\))?$/i.test(text) ? NOW : null
  return isMariadb && text.startsWith("'") ? (stringsIn(text)[0] ?? null) : text
}

export async function listTables(server: Server): Promise<TableId[]> {
  const rows = await server.query(
    `SELECT table_schema, table_name FROM information_schema.tables WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')
     AND table_schema NOT IN ('mysql', 'sys', 'performance_schema')`,
  )
  return rows.map(([namespace, name]) => ({ namespace: String(namespace), name: String(name) }))
}

/** Null if the table is missing, or the user may select only some of its columns. */
export async function fetchCreateStatement(server: Server, id: TableId): Promise<string | null> {
  const rows = await server.queryTable(`SHOW CREATE TABLE ${quoteTable(id)}`)
  return rows && String(rows[0]?.[1])
}

async function fetchColumnsWhere(server: Server, id: TableId, condition: string): Promise<string[]> {
  const rows = await server.query(
    `SELECT column_name FROM information_schema.columns WHERE table_schema = ? AND table_name = ? AND ${condition}`,
    [id.namespace, id.name],
  )
  return rows.map(([name]) => String(name))
}

/** The unique key that stands in for a missing primary key, also in table maps. Only SHOW INDEX has the server's order. */
async function fetchPromotedKey(
  server: Server,
  id: TableId,
  keys: ReadonlyMap<unknown, string[]>,
): Promise<string[] | undefined> {
  const promoted = await fetchColumnsWhere(server, id, "column_key = 'PRI'")
  const parts = (await server.queryTable(`SHOW INDEX FROM ${quoteTable(id)}`)) ?? []
  return parts
    .map(([, , index]) => keys.get(index))
    .find((key) => key?.every((column) => promoted.includes(column)))
}

async function fetchKey(server: Server, id: TableId): Promise<string[]> {
  const rows = await server.query(
    `SELECT index_name, column_name, nullable FROM information_schema.statistics
     WHERE table_schema = ? AND table_name = ? AND non_unique = 0 ORDER BY index_name <> 'PRIMARY', index_name, seq_in_index`,
    [id.namespace, id.name],
  )
  const keys = new Map<unknown, string[]>()
  for (const index of new Set(rows.map(([name]) => name))) {
    const parts = rows.filter(([own]) => own === index)
    // A part of an index that is an expression has no column.
    if (parts.every(([, column, nullable]) => column !== null && nullable !== 'YES'))
      keys.set(
        index,
        parts.map(([, column]) => String(column)),
      )
  }

  const [first = []] = keys.values()
  const isAmbiguous = keys.size > 1 && !keys.has('PRIMARY')
  return isAmbiguous ? ((await fetchPromotedKey(server, id, keys)) ?? first) : first
}

/** A table that does not exist, or that the user may not read, has no columns. */
export async function describeTable(server: Server, id: TableId): Promise<TableDefinition> {
  const rows = await server.query(
    `SELECT column_name, data_type, column_type, is_nullable, numeric_precision, COALESCE(numeric_scale, datetime_precision),
       column_default, extra FROM information_schema.columns WHERE table_schema = ? AND table_name = ? ORDER BY ordinal_position`,
    [id.namespace, id.name],
  )
  const columns = rows.map(
    ([name, type, declaration, nullable, size, scale, fallback, extra]): ColumnDefinition => ({
      name: String(name),
      type: FAMILIES.find(([, pattern]) => pattern.test(String(type)))?.[0] ?? String(type),
      isUnsigned: / unsigned( zerofill)?$/.test(String(declaration)),
      isNullable: nullable === 'YES',
      size: Number(size),
      scale: Number(scale),
      members: stringsIn(String(declaration)),
      defaultText: fallback === null ? null : defaultOf(String(fallback), String(extra), server.isMariadb),
    }),
  )

  const mayHavePeriod = server.isMariadb && rows.some((row) => /GENERATED/.test(String(row.at(-1))))
  const [periodEnd] = mayHavePeriod
    ? await fetchColumnsWhere(server, id, "generation_expression = 'ROW END'")
    : []
  const key = (await fetchKey(server, id)).filter((column) => column !== periodEnd)
  return { namespace: id.namespace, name: id.name, columns, key, periodEnd }
}

/** MariaDB lists the collations that several character sets share only in the second table. */
export async function fetchCharset(server: Server, collation: number): Promise<string> {
  for (const table of ['collations', 'collation_character_set_applicability']) {
    const sql = `SELECT character_set_name FROM information_schema.${table} WHERE id = ${collation}`
    const [[charset] = []] = await server.query(sql)
    if (charset) return String(charset)
  }
  throw new Error(`the server does not know the collation ${collation}`)
}
