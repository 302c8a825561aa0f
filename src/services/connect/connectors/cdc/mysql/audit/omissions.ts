/** Describes what the config asks for and the server will not send. Validation and the running task report the same. */

import type { Properties } from '../../../../api/index.ts'
import { listOf, matcherOf, qualifiedName, splitPatterns, type TableId } from '../../common/filters.ts'
import type { Server } from '../server.ts'
import { quoteTable } from '../sql-text.ts'
import type { SurveyedTable } from './survey.ts'

export interface Omission {
  /** The config that it concerns. */
  readonly key: string
  readonly subject: string
  readonly message: string
}

const UNLOGGED = {
  filter: (name: string) =>
    `The binlog omits the changes of ${name}. Change the server's binlog-do-db or binlog-ignore-db, or exclude the table`,
  cascade: (name: string) =>
    `The binlog omits the changes that a foreign key cascades to ${name}. Make them with statements and remove the cascade, or run sluice connector verify --repair regularly`,
}

/** Only the binlog names the columns that the user may not see. Until it has, a list of columns is trusted to leave them out. */
export const hasColumnList = (properties: Properties): boolean =>
  Boolean(listOf(properties, 'column.exclude.list') || listOf(properties, 'column.include.list'))

export function missingGrantOf(id: TableId): Omission {
  return {
    key: 'database.user',
    subject: `the grants on ${qualifiedName(id)}`,
    message: `No snapshot or verification can read all captured columns of ${qualifiedName(id)}. Grant the user SELECT ON ${quoteTable(id)}, or exclude the table`,
  }
}

export function unloggedChangesOf(table: SurveyedTable): Omission[] {
  if (table.omission === null) return []
  const name = qualifiedName(table)
  return [
    { key: 'table.include.list', subject: `the changes of ${name}`, message: UNLOGGED[table.omission](name) },
  ]
}

async function fetchNames(server: Server, sql: string): Promise<string[]> {
  return (await server.query(sql)).map((parts) => parts.join('.'))
}

/** Finds the entries of the include lists that select nothing. `tables` are the captured ones. */
export async function findUnmatchedEntries(
  server: Server,
  properties: Properties,
  tables: readonly TableId[],
): Promise<Omission[]> {
  const names = tables.map(qualifiedName)
  const columns = listOf(properties, 'column.include.list')
    ? await fetchNames(server, 'SELECT table_schema, table_name, column_name FROM information_schema.columns')
    : []
  const lists = [
    ['database.include.list', tables.map(({ namespace }) => namespace), 'database with captured tables'],
    ['table.include.list', names, 'DATABASE.TABLE of the captured databases'],
    ['snapshot.include.collection.list', names, 'captured DATABASE.TABLE'],
    ['column.include.list', columns, 'DATABASE.TABLE.COLUMN'],
  ] as const
  const unmatched = lists.flatMap(([key, candidates, noun]) =>
    splitPatterns(listOf(properties, key))
      .filter((entry) => !candidates.includes(entry) && !candidates.some(matcherOf([entry])))
      .map((entry) => ({ key, entry, noun })),
  )
  if (unmatched.length === 0) return []

  const views = await fetchNames(
    server,
    "SELECT table_schema, table_name FROM information_schema.tables WHERE table_type = 'VIEW' AND table_schema NOT IN ('mysql', 'sys')",
  )
  return unmatched.map(({ key, entry, noun }) => {
    const view = views.find(matcherOf([entry]))
    const message = view
      ? `${view} is not captured, because it is a view. Capture the tables that hold its rows`
      : `No ${noun} matches ${entry} in ${key}. Correct the entry, create what it names, or grant the user SELECT on it`
    return { key, subject: `${entry} in ${key}`, message }
  })
}
