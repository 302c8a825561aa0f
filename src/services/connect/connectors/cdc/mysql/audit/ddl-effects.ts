/** Finds what a DDL statement does to rows, for which the binlog has no events. An unknown clause counts as a change. */

import type { TableId } from '../../common/filters.ts'
import type { GapKind } from '../../common/ledger.ts'
import type { QueryBody } from '../binlog/events.ts'
import type { TableDefinition } from '../catalog.ts'
import {
  hasCascade,
  IF_EXISTS,
  keywordsOf,
  NAME,
  normalize,
  splitList,
  starting,
  TABLE,
  tableOf,
  unquote,
} from '../sql-text.ts'

/** A table is `created` empty, and `arrives` with rows. With `cascades`, it gets a foreign key that changes its rows. */
export type Effect =
  | { readonly kind: 'created' | 'arrives' | 'dropped' | 'cascades' | GapKind; readonly table: TableId }
  | { readonly kind: 'database dropped' }

/** Returns a table as it was before the statement, if the stream has described it since its last change. */
type Describe = (id: TableId) => TableDefinition | undefined

type Query = Pick<QueryBody, 'sql' | 'database' | 'isStrict'>

interface Alteration extends Query {
  readonly table: TableId
  readonly before: TableDefinition | undefined
}

const WAIT = '(?: WAIT \\d+| NOWAIT\\b)?'
const CREATE = starting(`CREATE (?<replaces>OR REPLACE )?TABLE\\b ?${IF_EXISTS}${TABLE}`)
const ALTER = starting(`ALTER (?:ONLINE |(?<ignores>IGNORE ))*TABLE\\b ?${IF_EXISTS}${TABLE}${WAIT}`)
const TABLE_LIST = starting(`(?:DROP|RENAME) TABLES?\\b ?${IF_EXISTS}`)
const LIST_ITEM = starting(`${TABLE}${WAIT}(?: ?TO\\b ?(?<target>.*))?`)
const DROP_DATABASE = starting('(?:DROP|CREATE OR REPLACE) (?:DATABASE|SCHEMA)\\b')

const NOT_A_COLUMN = '(?! (?:PRIMARY|PARTITION|SYSTEM VERSIONING|PERIOD FOR)\\b)'
const COLUMN = `\\b ?(?:COLUMN\\b ?)?${IF_EXISTS}`
const ADD_COLUMN = starting(`ADD${NOT_A_COLUMN}${COLUMN}`)
const DROP_COLUMN = starting(`(?:DROP|RENAME(?= COLUMN\\b))${NOT_A_COLUMN}${COLUMN}(?<old>${NAME})`)
const MODIFY_COLUMN = starting(`MODIFY${COLUMN}(?<old>${NAME}) ?(?<type>.*)`)
const CHANGE_COLUMN = starting(`CHANGE${COLUMN}(?<old>${NAME}) ?(?<renamed>${NAME}) ?(?<type>.*)`)
const FILLS_COLUMN = /\b(NOT NULL|DEFAULT(?! NULL\b)|AS|AUTO_INCREMENT|SERIAL)\b/i

/** The clauses that name a second table, with the effects on the altered table and on that one. */
const TRANSFERS = [
  [starting(`RENAME(?! (?:COLUMN|INDEX|KEY)\\b)(?: TO\\b| AS\\b)? ?${TABLE}`), 'dropped', 'arrives'],
  [starting(`EXCHANGE PARTITION ?${NAME} ?WITH TABLE ?${TABLE}`), 'deletes', 'deletes'],
  [starting(`CONVERT PARTITION ?${NAME} ?TO TABLE ?${TABLE}`), 'deletes', 'arrives'],
  [starting(`CONVERT TABLE ?${TABLE}`), 'rows', 'dropped'],
] as const

const KEEPS_ROWS = starting(
  [
    '$',
    '(ADD|DROP|RENAME) (INDEX|KEY|UNIQUE|FULLTEXT|SPATIAL|FOREIGN|CHECK|CONSTRAINT)\\b',
    '(ADD|COALESCE|REORGANIZE|ANALYZE|CHECK|OPTIMIZE|REBUILD) PARTITION\\b',
    '(ALTER|ALGORITHM|LOCK|FORCE|ENABLE|DISABLE|ORDER BY|WITH|WITHOUT|PARTITION BY|REMOVE PARTITIONING)\\b',
    '(DEFAULT|CHARACTER SET|CHARSET|COLLATE|COMMENT|AUTO_INCREMENT|ENGINE|ROW_FORMAT|TABLESPACE)\\b',
    'CONVERT TO (CHARACTER SET|CHARSET) utf8mb4\\b',
    // A table option, and the rest of a list of partitions.
    '\\w+ ?=',
    `${NAME}($| INTO\\b)`,
  ].join('|'),
)
const CHANGES_KEYS = /\bPRIMARY KEY\b|\bENGINE ?=? ?BLACKHOLE\b/i

/** In strict mode, the server refuses these conversions of a type unless every value stays as it is. */
const EXACT_CONVERSIONS = [
  [/^(tiny|small|medium|big)?int$/, starting('(TINY|SMALL|MEDIUM|BIG)?INT(EGER)?\\b')],
  [/^text$/, starting('(VARCHAR|(TINY|MEDIUM|LONG)?TEXT)\\b')],
  [/^enum$/, starting('ENUM\\b')],
] as const

const isSameName = (a: string, b: string): boolean => a.toLowerCase() === b.toLowerCase()

/** `type` is absent if the column is dropped, or only renamed. */
function gapOfColumn(
  { old = '', renamed = old, type }: Record<string, string>,
  { before, isStrict }: Alteration,
): GapKind | null {
  const name = unquote(old)
  const column = before?.columns.find((one) => isSameName(one.name, name))
  const isExact =
    isStrict &&
    type !== undefined &&
    column?.name === unquote(renamed) &&
    !/\b(AS|BINARY)\b/i.test(keywordsOf(type)) &&
    EXACT_CONVERSIONS.some(([from, to]) => from.test(column.type) && to.test(type))
  const mayBeKey = before === undefined || before.key.some((part) => isSameName(part, name))
  // A new AUTO_INCREMENT numbers the zeros and NULLs. A key that is widened repeats the one that it has.
  const isNumbered = !mayBeKey && /\bAUTO_INCREMENT\b/i.test(type ?? '')
  if (isExact && !isNumbered) return null
  return mayBeKey ? 'deletes' : 'rows'
}

function gapOfClause(clause: string, alteration: Alteration): GapKind | null {
  const keywords = keywordsOf(clause)
  if (CHANGES_KEYS.test(keywords)) return 'deletes'
  if (KEEPS_ROWS.test(clause)) return null
  if (ADD_COLUMN.test(clause)) return FILLS_COLUMN.test(keywords) ? 'rows' : null
  const column = DROP_COLUMN.exec(clause) ?? MODIFY_COLUMN.exec(clause) ?? CHANGE_COLUMN.exec(clause)
  return column?.groups ? gapOfColumn(column.groups, alteration) : 'deletes'
}

function effectsOfClause(clause: string, alteration: Alteration): Effect[] {
  const { table, database } = alteration
  for (const [pattern, own, other] of TRANSFERS) {
    const match = pattern.exec(clause)
    if (match)
      return [
        { kind: own, table },
        { kind: other, table: tableOf(match, database) },
      ]
  }
  const kind = gapOfClause(clause, alteration)
  return kind === null ? [] : [{ kind, table }]
}

/** An item of DROP TABLE, or a pair of RENAME TABLE. */
function effectsOfItem(item: string, database: string): Effect[] {
  const source = LIST_ITEM.exec(item)
  const target = LIST_ITEM.exec(source?.groups?.target ?? '')
  const effects: Effect[] = []
  if (source) effects.push({ kind: 'dropped', table: tableOf(source, database) })
  if (target) effects.push({ kind: 'arrives', table: tableOf(target, database) })
  return effects
}

export function effectsOf(query: Query, describe: Describe): Effect[] {
  const { database } = query
  const text = normalize(query.sql)
  const itemsAfter = ([head]: RegExpExecArray): string[] => splitList(text.slice(head.length))

  if (DROP_DATABASE.test(text)) return [{ kind: 'database dropped' }]
  const list = TABLE_LIST.exec(text)
  if (list) return itemsAfter(list).flatMap((item) => effectsOfItem(item, database))

  const create = CREATE.exec(text)
  const head = create ?? ALTER.exec(text)
  if (head === null) return []
  const table = tableOf(head, database)
  const alteration = { ...query, table, before: describe(table) }
  const effects: Effect[] = []
  if (head.groups?.replaces) effects.push({ kind: 'dropped', table })
  // ALTER IGNORE deletes the rows that violate a new constraint.
  if (head.groups?.ignores) effects.push({ kind: 'deletes', table })
  // In row format, the server logs the rows of CREATE TABLE … SELECT, and omits the SELECT.
  if (create) effects.push({ kind: /\bSELECT\b/i.test(keywordsOf(text)) ? 'arrives' : 'created', table })
  else effects.push(...itemsAfter(head).flatMap((clause) => effectsOfClause(clause, alteration)))
  if (hasCascade(text)) effects.push({ kind: 'cascades', table })
  return effects
}
