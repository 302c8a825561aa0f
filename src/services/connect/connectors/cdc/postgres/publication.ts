/** Creates the publication and adds tables to it, without making the application's writes fail. */

import { type Filters, qualifiedName } from '../common/filters.ts'
import { type CatalogTable, fetchTables, quoteTable } from './catalog.ts'
import type { PostgresConfig } from './config.ts'
import { type Connection, literal, quote, select } from './connection.ts'
import type { Session } from './session.ts'

const NAMES_MAX = 5
const NO_MATCH =
  'No table is captured. The expressions of table.include.list must match the whole of SCHEMA.TABLE'

/** For a message. */
export function listNames(tables: readonly CatalogTable[]): string {
  const more = tables.length > NAMES_MAX ? ` and ${tables.length - NAMES_MAX} more` : ''
  return tables.slice(0, NAMES_MAX).map(quoteTable).join(', ') + more
}

export function isWanted(config: PostgresConfig, filters: Filters, table: CatalogTable): boolean {
  return filters.hasTable(table) || qualifiedName(table) === config['signal.data.collection']
}

export async function hasPublication(sql: Connection, config: PostgresConfig): Promise<boolean> {
  const found = await select(
    sql,
    `SELECT FROM pg_publication WHERE pubname = ${literal(config['publication.name'])}`,
  )
  return found.length > 0
}

export function identityProblem(tables: readonly CatalogTable[]): string | undefined {
  const keyless = tables.filter(({ hasIdentity }) => !hasIdentity)
  return (
    keyless[0] &&
    `Publishing a table without a primary key makes its updates and deletes fail: ${listNames(keyless)}. Add a key, ` +
      `or run for each: ALTER TABLE ${quoteTable(keyless[0])} REPLICA IDENTITY FULL. ` +
      'Or leave it out, with table.exclude.list and publication.autocreate.mode=filtered'
  )
}

/** With `filtered`, it starts empty. */
export async function createPublication({ sql, config }: Session): Promise<void> {
  const { 'publication.name': name, 'publication.autocreate.mode': mode } = config
  if (mode === 'disabled')
    throw new Error(`The publication ${name} does not exist, and publication.autocreate.mode is disabled`)
  const problem = mode === 'all_tables' ? identityProblem(await fetchTables(sql, config)) : undefined
  if (problem !== undefined) throw new Error(problem)

  const tables = mode === 'all_tables' ? 'FOR ALL TABLES' : ''
  const options = `publish_via_partition_root = ${config['publish.via.partition.root']}`
  try {
    await sql.query(`CREATE PUBLICATION ${quote(name)} ${tables} WITH (${options})`)
  } catch (error) {
    // Another connector may have created it at the same time.
    if (!(await hasPublication(sql, config))) throw error
  }
}

/** A published table can lose its key. It stays published, because removing it would lose its inserts for every subscriber. */
async function warnOfLostIdentities(
  { sql, config, context }: Session,
  tables: readonly CatalogTable[],
): Promise<void> {
  const { 'publication.name': name } = config
  const keyless = tables.filter(({ isPublished, hasIdentity }) => isPublished && !hasIdentity)
  const needsIdentity = `SELECT FROM pg_publication WHERE pubname = ${literal(name)} AND (pubupdate OR pubdelete)`
  if (keyless[0] === undefined || (await select(sql, needsIdentity)).length === 0)
    return context.setWarning('tables without a key', null)

  context.setWarning(
    'tables without a key',
    `The database refuses updates and deletes of ${listNames(keyless)}, which the publication ${name} holds without a ` +
      `primary key. Add a key, or run for each: ALTER TABLE ${quoteTable(keyless[0])} REPLICA IDENTITY FULL`,
  )
}

/** Returns the captured tables to add to the publication, and warns of those that cannot be added or written. */
export async function findUnpublished(session: Session): Promise<CatalogTable[]> {
  const { sql, config, filters, context } = session
  const { 'publication.name': name, 'publication.autocreate.mode': mode } = config
  const tables = await fetchTables(sql, config)
  await warnOfLostIdentities(session, tables)
  const capturesNothing =
    config['table.include.list'] !== '' && !tables.some((table) => filters.hasTable(table))
  context.setWarning('table.include.list', capturesNothing ? NO_MATCH : null)

  const missing = tables.filter((table) => !table.isPublished && isWanted(config, filters, table))
  const addable = missing.filter(({ hasIdentity, isOwned }) => mode === 'filtered' && hasIdentity && isOwned)

  const stuck = missing.filter((table) => !addable.includes(table))
  const advice =
    identityProblem(stuck) ??
    `Run as their owner: ALTER PUBLICATION ${quote(name)} ADD TABLE ${listNames(stuck)}`
  const warning = `Changes of ${listNames(stuck)} are not captured, because the publication lacks them. ${advice}`
  context.setWarning('the publication', stuck.length > 0 ? warning : null)
  return addable
}

/**
 * A transaction that wrote to a table before it was published is not streamed, and a snapshot would miss it while it is open. A
 * new slot waits for such transactions. With an existing slot, a brief lock does.
 */
export async function publish(
  { sql, config }: Session,
  tables: readonly CatalogTable[],
  hasSlot: boolean,
): Promise<void> {
  for (const table of tables) {
    const lock = hasSlot
      ? `SET LOCAL lock_timeout = '1s'; LOCK TABLE ${quoteTable(table)} IN SHARE MODE;`
      : ''
    try {
      await sql.query(
        `${lock} ALTER PUBLICATION ${quote(config['publication.name'])} ADD TABLE ONLY ${quoteTable(table)}`,
      )
    } catch (error) {
      // Another connector may have added it at the same time.
      if ((await fetchTables(sql, config)).some(({ id, isPublished }) => id === table.id && !isPublished))
        throw error
    }
  }
}
