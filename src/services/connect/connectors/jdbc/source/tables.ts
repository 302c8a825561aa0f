/** Finds the tables that the source copies. */
import { compilePattern } from '../../../config/patterns.ts'
import { TOPIC_KEYS_TABLE } from '../database/config.ts'
import type { Database } from '../database/database.ts'
import { type TableId, tableLabel } from '../database/dialect.ts'
import type { SourceConfig } from './config.ts'

function qualifiedNames(database: Database, table: TableId): string[] {
  return [tableLabel(table), `${database.url.database}.${tableLabel(table)}`]
}

export function matchesTable(database: Database, pattern: string, table: TableId): boolean {
  const compiled = compilePattern(pattern)
  return [table.name, ...qualifiedNames(database, table)].some((name) => compiled.matches(name))
}

/** `missing` holds the names in `table.whitelist` that match no table. */
export async function findTables(
  database: Database,
  config: SourceConfig,
): Promise<{ readonly tables: TableId[]; readonly missing: string[] }> {
  const pattern = config[database.url.dialect === 'mysql' ? 'catalog.pattern' : 'schema.pattern'] || null
  const { rows } = await database.run((session) => database.dialect.listTables(session, pattern))
  const types = config['table.types'].map((type) => (/view/i.test(type) ? 1 : 0))
  const isNamed = (name: string, table: TableId): boolean =>
    [table.name, ...qualifiedNames(database, table)].includes(database.fold(name.replace(/["`]/g, '')))
  const isListed = (table: TableId, names: readonly string[], patterns: readonly string[]): boolean =>
    names.some((name) => isNamed(name, table)) || patterns.some((one) => matchesTable(database, one, table))
  const { 'table.whitelist': names, 'table.include.list': patterns } = config
  const tables = rows
    .filter(([, , isView]) => types.includes(Number(isView) as 0 | 1))
    .map(([schema, name]) => ({ schema: String(schema), name: String(name) }))
    .filter((table) => table.name !== TOPIC_KEYS_TABLE || isListed(table, names, []))
    .filter((table) => names.length + patterns.length === 0 || isListed(table, names, patterns))
    .filter((table) => !isListed(table, config['table.blacklist'], config['table.exclude.list']))
  for (const namesakes of Map.groupBy(tables, (table) => table.name).values())
    if (namesakes.length > 1)
      throw new Error(
        `The tables ${namesakes.map(tableLabel).join(' and ')} would share a topic; select one with table.whitelist`,
      )
  return { tables, missing: names.filter((name) => !tables.some((table) => isNamed(name, table))) }
}
