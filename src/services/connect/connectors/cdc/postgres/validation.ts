/** Checks the server's settings and the user's privileges. Each problem comes with the statement that fixes it. */

import type { ConfigProblems } from '../../../api/index.ts'
import type { Filters } from '../common/filters.ts'
import { type CatalogTable, fetchTables } from './catalog.ts'
import type { PostgresConfig } from './config.ts'
import { type Connection, literal, quote, select } from './connection.ts'
import { identityProblem, isWanted, listNames } from './publication.ts'
import { fetchSlot, foreignSlotProblem } from './slot.ts'

interface Server {
  readonly version: number
  readonly walLevel: string
  readonly slotsMax: number
  readonly slotCount: number
  readonly sendersMax: number
  readonly isSuperuser: boolean
  readonly canReplicate: boolean
  readonly canCreate: boolean
  /** Null if the publication does not exist. */
  readonly ownsPublication: boolean | null
}

/** Earlier servers do not send logical messages. */
const VERSION_MIN = 140_000
const FAILOVER_VERSION = 170_000

async function fetchServer(sql: Connection, config: PostgresConfig): Promise<Server> {
  // Amazon RDS grants these rights through roles of its own.
  const isMemberOf = (role: string): string =>
    `EXISTS (SELECT FROM pg_roles managed WHERE managed.rolname = '${role}' AND pg_has_role(managed.oid, 'MEMBER'))`
  const [server] = await select<Server>(
    sql,
    `SELECT current_setting('server_version_num')::int AS version, current_setting('wal_level') AS "walLevel",
       current_setting('max_replication_slots')::int AS "slotsMax", (SELECT count(*) FROM pg_replication_slots) AS "slotCount",
       current_setting('max_wal_senders')::int AS "sendersMax", rolsuper OR ${isMemberOf('rds_superuser')} AS "isSuperuser",
       rolsuper OR rolreplication OR ${isMemberOf('rds_replication')} AS "canReplicate",
       has_database_privilege(current_database(), 'CREATE') AS "canCreate",
       (SELECT pg_has_role(pubowner, 'USAGE') FROM pg_publication
        WHERE pubname = ${literal(config['publication.name'])}) AS "ownsPublication"
     FROM pg_roles WHERE rolname = current_user`,
  )
  return server as Server
}

const sentences = (...problems: (string | false | undefined)[]): string | undefined =>
  problems.filter(Boolean).join('. ') || undefined

function readProblem(user: string, tables: readonly CatalogTable[]): string | undefined {
  const unreadable = tables.filter(({ isReadable }) => !isReadable)
  const schemas = [...new Set(unreadable.map(({ namespace }) => quote(namespace)))].join(', ')
  if (unreadable.length === 0) return undefined
  return `The user cannot read all captured tables. Run: GRANT USAGE ON SCHEMA ${schemas} TO ${user}; GRANT SELECT ON ${listNames(unreadable)} TO ${user}`
}

function publicationProblem(
  config: PostgresConfig,
  server: Server,
  all: CatalogTable[],
  wanted: CatalogTable[],
): string | undefined {
  const { 'publication.autocreate.mode': mode } = config
  const name = quote(config['publication.name'])
  const exists = server.ownsPublication !== null
  const missing = wanted.filter(({ isPublished }) => !isPublished)
  const tables = missing.length > 0 ? ` ${exists ? 'ADD' : 'FOR'} TABLE ${listNames(missing)}` : ''
  const advice = `Run as the tables' owner: ${exists ? 'ALTER' : 'CREATE'} PUBLICATION ${name}${tables}`

  if (mode === 'filtered') {
    const mayPublish = (server.ownsPublication ?? server.canCreate) && missing.every(({ isOwned }) => isOwned)
    const isComplete = exists && missing.length === 0
    return sentences(
      identityProblem(missing),
      !isComplete && !mayPublish && `The user cannot publish the captured tables. ${advice}`,
    )
  }
  if (exists) return undefined
  if (mode === 'all_tables')
    return sentences(
      identityProblem(all),
      !server.isSuperuser &&
        `Only a superuser can publish all tables. Run as one: CREATE PUBLICATION ${name} FOR ALL TABLES`,
    )
  if (mode === 'no_tables' && server.canCreate) return undefined
  return sentences(identityProblem(missing), `The publication does not exist. ${advice}`)
}

export async function findProblems(
  sql: Connection,
  config: PostgresConfig,
  filters: Filters,
): Promise<ConfigProblems> {
  const { 'snapshot.mode': mode } = config
  const user = quote(config['database.user'])
  const tables = await fetchTables(sql, config)
  const read =
    mode === 'no_data' || mode === 'never' ? [] : tables.filter((table) => filters.isInSnapshot(table))
  if (mode === 'initial_only') return { 'database.user': readProblem(user, read) }

  const server = await fetchServer(sql, config)
  const slot = await fetchSlot(sql, config)
  const wanted = tables.filter((table) => isWanted(config, filters, table))
  const change = (setting: string, value: string | number): string =>
    `Run ALTER SYSTEM SET ${setting} = ${value}, and restart the server`
  return {
    'database.hostname': sentences(
      server.version < VERSION_MIN && 'The connector needs PostgreSQL 14 or later',
      server.walLevel !== 'logical' &&
        `The server's wal_level is ${server.walLevel}. ${change('wal_level', 'logical')}`,
      server.sendersMax === 0 && `The server allows no replication. ${change('max_wal_senders', 10)}`,
    ),
    'database.user': sentences(
      !server.canReplicate && `The user may not replicate. Run: ALTER ROLE ${user} REPLICATION`,
      readProblem(user, read),
    ),
    'slot.name': sentences(
      foreignSlotProblem(config, slot),
      slot === null &&
        server.slotCount >= server.slotsMax &&
        `The server has no free slot. ${change('max_replication_slots', server.slotsMax + 10)}`,
    ),
    'slot.failover': sentences(
      config['slot.failover'] && server.version < FAILOVER_VERSION && 'needs PostgreSQL 17',
    ),
    'publication.name': publicationProblem(config, server, tables, wanted),
  }
}
