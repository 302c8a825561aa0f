/** Classifies the statements in a binlog by their first words. Table maps describe the columns, so DDL needs no parser. */

import type { TableId } from '../common/filters.ts'

export interface SchemaChange {
  readonly type: 'CREATE' | 'ALTER' | 'DROP'
  readonly namespace: string
  /** The first table that the statement names. Null for a statement about the database. */
  readonly name: string | null
}

export type Statement =
  /** `undo` takes back rows that are already in the binlog. */
  | { readonly kind: 'begin' | 'commit' | 'undo' | 'other' }
  | { readonly kind: 'ddl'; readonly change: SchemaChange }
  | { readonly kind: 'truncate'; readonly table: TableId }
  /** A change of rows that is logged as its SQL. `table` is null unless the statement changes exactly one. */
  | { readonly kind: 'dml'; readonly table: TableId | null }

const NAME = /(?:`(?:[^`]|``)+`|"(?:[^"]|"")+"|[\w$\u0080-\uffff]+)/.source
const TABLE = `(?:(?<namespace>${NAME}) ?\\. ?)?(?<name>${NAME})`
const IF_EXISTS = '(?:IF (?:NOT )?EXISTS ?)?'
const MODIFIERS = '(?:(?:LOW_PRIORITY|HIGH_PRIORITY|DELAYED|QUICK|IGNORE) )*'
/** The names are near the start, and a statement may be of any length. */
const PREFIX_LENGTH = 16_384

const starting = (source: string): RegExp => new RegExp(`^${source}`, 'i')

const CONTROLS = [
  ['begin', starting('(BEGIN$|XA START)')],
  ['commit', starting('(COMMIT|ROLLBACK)$')],
  ['undo', starting('(XA ROLLBACK|ROLLBACK TO)')],
] as const
const TRUNCATE = starting(`TRUNCATE (?:TABLE\\b ?)?${TABLE}`)
const TABLE_DDL = starting(
  `(?<verb>CREATE|ALTER|DROP|RENAME) (?:OR REPLACE |ONLINE |IGNORE )*TABLES?\\b ?${IF_EXISTS}${TABLE}`,
)
const INDEX_DDL = starting(`(?:CREATE|DROP) (?:\\w+ ){0,3}INDEX .*? ON ${TABLE}`)
const DATABASE_DDL = starting(
  `(?<verb>CREATE|ALTER|DROP) (?:DATABASE|SCHEMA) ${IF_EXISTS}(?<namespace>${NAME})`,
)
/** A call of a stored function that changes rows is logged as a SELECT. */
const DML = starting('(INSERT|REPLACE|UPDATE|DELETE|WITH|SELECT)\\b')
const SINGLE_TABLE_DML = [
  starting(`(?:INSERT|REPLACE) ${MODIFIERS}(?:INTO\\b ?)?${TABLE}`),
  starting(`UPDATE ${MODIFIERS}${TABLE} SET\\b`),
  starting(`DELETE ${MODIFIERS}FROM ${TABLE}(?: WHERE\\b| ORDER\\b| LIMIT\\b|$)`),
]

function unquote(name: string): string {
  const [quote = ''] = name
  return /["`]/.test(quote) ? name.slice(1, -1).replaceAll(quote + quote, quote) : name
}

/** Removes comments, but keeps the content of those that the server executes, and leaves quoted names as they are. */
function normalize(sql: string): string {
  const gaps = /(`[^`]*`|"[^"]*")|(?:\s|\/\*M?!\d*|\/\*.*?\*\/|\*\/|(?:#|-- ).*?\n)+/gs
  return sql
    .slice(0, PREFIX_LENGTH)
    .replace(gaps, (_, quoted) => quoted ?? ' ')
    .trim()
}

/** `database` is the default of the session that ran the statement. */
export function classify(sql: string, database: string): Statement {
  if (sql === 'BEGIN') return { kind: 'begin' }
  const text = normalize(sql)
  const tableOf = ({ groups }: RegExpExecArray): TableId => ({
    namespace: groups?.namespace === undefined ? database : unquote(groups.namespace),
    name: unquote(groups?.name ?? ''),
  })

  const control = CONTROLS.find(([, pattern]) => pattern.test(text))
  if (control) return { kind: control[0] }
  const truncate = TRUNCATE.exec(text)
  if (truncate) return { kind: 'truncate', table: tableOf(truncate) }
  if (DML.test(text)) {
    const single = SINGLE_TABLE_DML.map((pattern) => pattern.exec(text)).find(Boolean)
    return { kind: 'dml', table: single ? tableOf(single) : null }
  }

  const ddl = TABLE_DDL.exec(text) ?? INDEX_DDL.exec(text) ?? DATABASE_DDL.exec(text)
  if (ddl === null) return { kind: 'other' }
  const { namespace, name } = tableOf(ddl)
  const verb = ddl.groups?.verb?.toUpperCase()
  const type = verb === 'CREATE' || verb === 'DROP' ? verb : 'ALTER'
  return { kind: 'ddl', change: { type, namespace, name: name || null } }
}
