/** Asks the catalog what the server will send of each captured table. */

import { qualifiedName, type TableId } from '../../common/filters.ts'
import { fetchCreateStatement } from '../catalog.ts'
import type { Coordinates } from '../position.ts'
import type { Server } from '../server.ts'
import { hasCascade, normalize, quote, quoteTable } from '../sql-text.ts'

export interface SurveyedTable extends TableId {
  /** The columns that the user may select. */
  readonly access: 'all' | 'some' | 'none'
  /** Why the binlog lacks some of its changes. */
  readonly omission: 'filter' | 'cascade' | null
}

export interface Survey {
  /** The catalog hides a table on which the user has no privilege. */
  readonly tables: readonly SurveyedTable[]
  /** The expected tables that do not exist. Their DROP may be in a part of the binlog that the stream has skipped. */
  readonly missing: readonly TableId[]
  /** The end of the binlog afterwards. */
  readonly end: Coordinates
}

/** Such as `` `shop`.* ``. A partial revoke makes them all uncertain. */
function selectableScopesOf(grants: readonly string[]): Set<string | undefined> {
  if (grants.some((grant) => grant.startsWith('REVOKE'))) return new Set()
  return new Set(
    grants.map((grant) => /^GRANT (?:ALL PRIVILEGES|SELECT)(?:,.*?)? ON (.*?) TO /.exec(grant)?.[1]),
  )
}

export class Surveyor {
  readonly #server: Server
  /** By qualified name. */
  readonly #cascades = new Map<string, boolean>()

  constructor(server: Server) {
    this.#server = server
  }

  /** After DDL on the table. */
  forget(id: TableId): void {
    this.#cascades.delete(qualifiedName(id))
  }

  /** `ids` are from the catalog. */
  async survey(ids: readonly TableId[], expected: readonly TableId[] = []): Promise<Survey> {
    const scopes = selectableScopesOf(await this.#server.fetchGrants())
    const isGranted = (id: TableId): boolean =>
      ['*.*', `${quote(id.namespace)}.*`, quoteTable(id)].some((scope) => scopes.has(scope))
    const listed = new Set(ids.map(qualifiedName))
    const missing: TableId[] = []
    for (const id of expected)
      if (!listed.has(qualifiedName(id)) && isGranted(id) && (await this.probeAccess(id)) === 'none')
        missing.push(id)

    const status = await this.#server.fetchStatus()
    const tables: SurveyedTable[] = []
    for (const id of ids) {
      // A probe can wait for a lock on the table, so it runs only if the grants leave a doubt.
      const access = isGranted(id) ? 'all' : await this.probeAccess(id)
      const cascade = (await this.#hasUnloggedCascade(id)) ? 'cascade' : null
      tables.push({ ...id, access, omission: status.logsDatabase(id.namespace) ? cascade : 'filter' })
    }
    return { tables, missing, end: status }
  }

  async probeAccess(id: TableId): Promise<SurveyedTable['access']> {
    if (await this.#server.queryTable(`SELECT * FROM ${quoteTable(id)} LIMIT 0`)) return 'all'
    return (await this.#server.queryTable(`SELECT 1 FROM ${quoteTable(id)} LIMIT 0`)) ? 'some' : 'none'
  }

  /** MariaDB hides `referential_constraints` from a user who may only select. */
  async #hasUnloggedCascade(id: TableId): Promise<boolean> {
    if (this.#server.logsCascades) return false
    const name = qualifiedName(id)
    const ddl = this.#cascades.has(name) ? null : await fetchCreateStatement(this.#server, id)
    if (ddl !== null) this.#cascades.set(name, hasCascade(normalize(ddl)))
    return this.#cascades.get(name) ?? false
  }
}
