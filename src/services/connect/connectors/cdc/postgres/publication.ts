/** Creates the publication and adds tables to it, without making the application's writes fail. */

import { listFirst } from '../../../../../common/list-first.ts'
import { type Filters, qualifiedName } from '../common/filters.ts'
import { type Catalog, type CatalogTable, fetchCatalog, fetchPublication, quoteTable } from './catalog.ts'
import type { PostgresConfig } from './config.ts'
import { quote } from './connection.ts'
import type { Session } from './session.ts'

const NAMES_MAX = 5

/** For a message. */
export function listNames(tables: readonly CatalogTable[]): string {
  return listFirst(tables.map(quoteTable), NAMES_MAX)
}

export function isWanted(config: PostgresConfig, filters: Filters, table: CatalogTable): boolean {
  return filters.hasTable(table) || qualifiedName(table) === config['signal.data.collection']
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
export async function createPublication(session: Session): Promise<void> {
  const { sql, config } = session
  const { 'publication.name': name, 'publication.autocreate.mode': mode } = config
  if (mode === 'disabled')
    throw new Error(`The publication ${name} does not exist, and publication.autocreate.mode is disabled`)
  const catalog = await fetchCatalog(session)
  const problem = mode === 'all_tables' ? identityProblem(catalog.tables) : undefined
  if (problem !== undefined) throw new Error(problem)

  const tables = mode === 'all_tables' ? 'FOR ALL TABLES' : ''
  const options = `publish_via_partition_root = ${catalog.isViaRoot}`
  try {
    await sql.query(`CREATE PUBLICATION ${quote(name)} ${tables} WITH (${options})`)
  } catch (error) {
    // Another connector may have created it at the same time.
    if ((await fetchPublication(session)) === null) throw error
  }
}

/** A published table can lose its key. It stays published, because removing it would lose its inserts for every subscriber. */
function warnOfLostIdentities({ config, context }: Session, { publication, tables }: Catalog): void {
  const { 'publication.name': name } = config
  const keyless = tables.filter(({ isPublished, hasIdentity }) => isPublished && !hasIdentity)
  if (keyless[0] === undefined || !(publication?.updates || publication?.deletes)) {
    context.setWarning('tables without a key', null)
    return
  }

  context.setWarning(
    'tables without a key',
    `The database refuses updates and deletes of ${keyless.map(qualifiedName).join(', ')}, which the publication ${name} holds without a ` +
      `primary key. Add a key, or run for each: ALTER TABLE ${quoteTable(keyless[0])} REPLICA IDENTITY FULL`,
  )
}

export function describeUnpublished(config: PostgresConfig, tables: readonly CatalogTable[]): string {
  const advice =
    identityProblem(tables) ??
    `Run as their owner: ALTER PUBLICATION ${quote(config['publication.name'])} ADD TABLE ${listNames(tables)}`
  return `Changes of ${tables.map(qualifiedName).join(', ')} are not captured, because the publication lacks them. ${advice}`
}

/** Returns the captured tables to add to the publication, and warns of those that cannot be added or written. */
export function findUnpublished(session: Session, catalog: Catalog): CatalogTable[] {
  const { config, filters, context } = session
  const { 'publication.autocreate.mode': mode } = config
  warnOfLostIdentities(session, catalog)

  const missing = catalog.tables.filter((table) => !table.isPublished && isWanted(config, filters, table))
  const addable = missing.filter(({ hasIdentity, isOwned }) => mode === 'filtered' && hasIdentity && isOwned)

  const stuck = missing.filter((table) => !addable.includes(table))
  context.setWarning('the publication', stuck.length > 0 ? describeUnpublished(config, stuck) : null)
  return addable
}

/**
 * A transaction that wrote to a table before it was published is not streamed, and a snapshot would miss it while it is open. A
 * new slot waits for such transactions. With an existing slot, a brief lock does.
 */
export async function publish(session: Session, table: CatalogTable, hasSlot: boolean): Promise<void> {
  const { sql, config } = session
  const lock = hasSlot ? `SET LOCAL lock_timeout = '1s'; LOCK TABLE ${quoteTable(table)} IN SHARE MODE;` : ''
  try {
    await sql.query(
      `${lock} ALTER PUBLICATION ${quote(config['publication.name'])} ADD TABLE ONLY ${quoteTable(table)}`,
    )
  } catch (error) {
    // Another connector may have added it at the same time.
    const { tables } = await fetchCatalog(session)
    if (tables.some(({ id, isPublished }) => id === table.id && !isPublished)) throw error
  }
}
