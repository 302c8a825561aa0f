/** The lexical parts of SQL statements. */

import { mysqlDialect } from '../../jdbc/database/mysql.ts'
import type { TableId } from '../common/filters.ts'

export const NAME = /(?:`(?:[^`]|``)+`|"(?:[^"]|"")+"|[\w$\u0080-\uffff]+)/.source
export const TABLE = `(?:(?<namespace>${NAME}) ?\\. ?)?(?<name>${NAME})`
export const IF_EXISTS = '(?:IF (?:NOT )?EXISTS ?)?'

const QUOTED_NAME = /`[^`]*`|"[^"\\]*(?:\\.[^"\\]*)*"/gs
const STRING = /'[^'\\]*(?:\\.[^'\\]*)*'/.source
const GAP = /(?:\s|\/\*M?!\d*|\/\*.*?\*\/|\*\/|(?:#|-- ).*?(?:\n|$))+/.source
const TOKENS = new RegExp(`(${QUOTED_NAME.source})|(${STRING})|${GAP}`, 'gs')

export const { quote } = mysqlDialect

export const quoteTable = ({ namespace, name }: TableId): string => `${quote(namespace)}.${quote(name)}`

export const starting = (source: string): RegExp => new RegExp(`^(?:${source})`, 'i')

export function unquote(name: string): string {
  const [quote = ''] = name
  return /["`]/.test(quote) ? name.slice(1, -1).replaceAll(quote + quote, quote) : name
}

/** For a match of `TABLE`. `database` is the default of the session that ran the statement. */
export function tableOf({ groups }: RegExpMatchArray, database: string): TableId {
  return {
    namespace: groups?.namespace === undefined ? database : unquote(groups.namespace),
    name: unquote(groups?.name ?? ''),
  }
}

/** Empties strings and removes comments, but keeps the content of those that the server executes. */
export function normalize(sql: string): string {
  return sql
    .replace(TOKENS, (_, name, string) => name ?? (string ? "''" : ' '))
    .trim()
    .replace(/^SET STATEMENT .*? FOR /i, '')
}

/** Blanks the quoted names of normalized text, so that none is mistaken for a keyword. The length stays. */
export const keywordsOf = (text: string): string =>
  text.replace(QUOTED_NAME, (name) => '`'.repeat(name.length))

/** Splits normalized text at the commas outside of parentheses. */
export function splitList(text: string): string[] {
  const items: string[] = []
  let depth = 0
  let start = 0
  for (const { 0: mark, index } of keywordsOf(text).matchAll(/[(),]/g)) {
    if (mark !== ',') depth += mark === '(' ? 1 : -1
    else if (depth === 0) {
      items.push(text.slice(start, index))
      start = index + 1
    }
  }
  return [...items, text.slice(start)].map((item) => item.trim())
}

/** Whether normalized DDL declares a foreign key that changes its own table's rows. */
export const hasCascade = (text: string): boolean =>
  /\bON (DELETE|UPDATE) (CASCADE|SET NULL)\b/i.test(keywordsOf(text))
