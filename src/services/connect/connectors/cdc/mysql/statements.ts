/** Classifies the statements in a binlog by their first words. */

import type { TableId } from '../common/filters.ts'
import { IF_EXISTS, NAME, normalize, starting, TABLE, tableOf, unquote } from './sql-text.ts'

export interface SchemaChange {
  readonly type: 'CREATE' | 'ALTER' | 'DROP'
  readonly namespace: string
  /** The first table that the statement names. Null for a statement about the database. */
  readonly name: string | null
}

export type Statement =
  | { readonly kind: (typeof CONTROLS)[number][0] | 'other' }
  /** `name` is that of the savepoint, or the XID. */
  | { readonly kind: (typeof NAMED_CONTROLS)[number][0]; readonly name: string }
  | { readonly kind: 'ddl'; readonly change: SchemaChange }
  | { readonly kind: 'truncate'; readonly table: TableId }
  /** A change of rows that is logged as its SQL. `table` is null unless the statement changes exactly one. */
  | { readonly kind: 'dml'; readonly table: TableId | null }

const MODIFIERS = '(?:(?:LOW_PRIORITY|HIGH_PRIORITY|DELAYED|QUICK|IGNORE) )*'
/** The names are near the start, and a statement may be of any length. */
const PREFIX_LENGTH = 16_384

const CONTROLS = [
  ['begin', starting('(BEGIN$|XA START)')],
  ['commit', starting('COMMIT$')],
  ['rollback', starting('ROLLBACK$')],
  ['grant', starting('GRANT|REVOKE|SET DEFAULT ROLE|FLUSH PRIVILEGES')],
] as const
/** The server writes these itself, always in this form. */
const NAMED_CONTROLS = [
  ['savepoint', 'SAVEPOINT '],
  ['rollback to', 'ROLLBACK TO '],
  ['xa end', 'XA END '],
  ['xa commit', 'XA COMMIT '],
  ['xa rollback', 'XA ROLLBACK '],
] as const
const TRUNCATE = starting(`TRUNCATE (?:TABLE\\b ?)?${TABLE}`)
const TABLE_DDL = starting(
  `(?<verb>CREATE|ALTER|DROP|RENAME) (?:OR REPLACE |ONLINE |IGNORE )*TABLES?\\b ?${IF_EXISTS}${TABLE}`,
)
const INDEX_DDL = starting(`(?:CREATE|DROP) (?:\\w+ ){0,3}INDEX .*? ON ${TABLE}`)
const DATABASE_DDL = starting(
  `(?<verb>CREATE|ALTER|DROP) (?:OR REPLACE )?(?:DATABASE|SCHEMA)\\b ?${IF_EXISTS}(?<namespace>${NAME})`,
)
/** A call of a stored function that changes rows is logged as a SELECT. */
const DML = starting('(INSERT|REPLACE|UPDATE|DELETE|WITH|SELECT)\\b')
const SINGLE_TABLE_DML = [
  starting(`(?:INSERT|REPLACE) ${MODIFIERS}(?:INTO\\b ?)?${TABLE}`),
  starting(`UPDATE ${MODIFIERS}${TABLE} SET\\b`),
  starting(`DELETE ${MODIFIERS}FROM ${TABLE}(?: WHERE\\b| ORDER\\b| LIMIT\\b|$)`),
]

/** `database` is the default of the session that ran the statement. */
export function classify(sql: string, database: string): Statement {
  if (sql === 'BEGIN') return { kind: 'begin' }
  for (const [kind, start] of NAMED_CONTROLS)
    if (sql.startsWith(start)) return { kind, name: unquote(sql.slice(start.length)).toLowerCase() }

  const text = normalize(sql.slice(0, PREFIX_LENGTH))
  const control = CONTROLS.find(([, pattern]) => pattern.test(text))
  if (control) return { kind: control[0] }
  const truncate = TRUNCATE.exec(text)
  if (truncate) return { kind: 'truncate', table: tableOf(truncate, database) }
  if (DML.test(text)) {
    const single = SINGLE_TABLE_DML.map((pattern) => pattern.exec(text)).find(Boolean)
    return { kind: 'dml', table: single ? tableOf(single, database) : null }
  }

  const ddl = TABLE_DDL.exec(text) ?? INDEX_DDL.exec(text) ?? DATABASE_DDL.exec(text)
  if (ddl === null) return { kind: 'other' }
  const { namespace, name } = tableOf(ddl, database)
  const verb = ddl.groups?.verb?.toUpperCase()
  const type = verb === 'CREATE' || verb === 'DROP' ? verb : 'ALTER'
  return { kind: 'ddl', change: { type, namespace, name: name || null } }
}
