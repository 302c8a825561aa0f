/** Checks the server's settings and the user's privileges. Each problem comes with the statement that fixes it. */

import type { ConfigProblems } from '../../../api/index.ts'
import { findOmissions, takesSnapshot, unreadableColumnsOf } from './audit/omissions.ts'
import type { Survey } from './audit/survey.ts'
import type { CatalogTable, Scope } from './catalog.ts'
import type { PostgresConfig } from './config.ts'
import { type Connection, quote, select } from './connection.ts'
import { keyProblem } from './keys.ts'
import { describeUnpublished, identityProblem, isWanted, listNames } from './publication.ts'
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
}

/** Earlier servers do not send logical messages. */
const VERSION_MIN = 140_000
const FAILOVER_VERSION = 170_000

async function fetchServer(sql: Connection): Promise<Server> {
  // Amazon RDS grants these rights through roles of its own.
  const isMemberOf = (role: string): string =>
    `EXISTS (SELECT FROM pg_roles managed WHERE managed.rolname = '${role}' AND pg_has_role(managed.oid, 'MEMBER'))`
  const [server] = await select<Server>(
    sql,
    `SELECT current_setting('server_version_num')::int AS version, current_setting('wal_level') AS "walLevel",
       current_setting('max_replication_slots')::int AS "slotsMax", (SELECT count(*) FROM pg_replication_slots) AS "slotCount",
       current_setting('max_wal_senders')::int AS "sendersMax", rolsuper OR ${isMemberOf('rds_superuser')} AS "isSuperuser",
       rolsuper OR rolreplication OR ${isMemberOf('rds_replication')} AS "canReplicate",
       has_database_privilege(current_database(), 'CREATE') AS "canCreate"
     FROM pg_roles WHERE rolname = current_user`,
  )
  return server as Server
}

const sentences = (...problems: (string | false | undefined)[]): string | undefined =>
  problems.filter(Boolean).join('. ') || undefined

function readProblem(user: string, unreadable: readonly CatalogTable[]): string | undefined {
  const schemas = [...new Set(unreadable.map(({ namespace }) => quote(namespace)))].join(', ')
  if (unreadable.length === 0) return undefined
  return `The user cannot read all captured tables. Run: GRANT USAGE ON SCHEMA ${schemas} TO ${user}; GRANT SELECT ON ${listNames(unreadable)} TO ${user}`
}

function publicationProblem(
  config: PostgresConfig,
  server: Server,
  { publication, tables: all }: Survey,
  wanted: CatalogTable[],
): string | undefined {
  const { 'publication.autocreate.mode': mode } = config
  const name = quote(config['publication.name'])
  const exists = publication !== null
  const missing = wanted.filter(({ isPublished }) => !isPublished)
  const tables = missing.length > 0 ? ` ${exists ? 'ADD' : 'FOR'} TABLE ${listNames(missing)}` : ''
  const advice = `Run as the tables' owner: ${exists ? 'ALTER' : 'CREATE'} PUBLICATION ${name}${tables}`

  if (mode === 'filtered') {
    const mayPublish = (publication?.isOwned ?? server.canCreate) && missing.every(({ isOwned }) => isOwned)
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

/** By config. These do not refuse it: an expression may be meant for a later table, and a filter may be intended. */
export function findWarnings(scope: Scope, survey: Survey): Map<string, string> {
  const { config, filters } = scope
  const found: { key: string; message: string }[] = findOmissions(scope, survey)
  const mode = config['publication.autocreate.mode']
  const willPublish = mode === 'filtered' || (mode === 'all_tables' && survey.publication === null)
  const missing = survey.tables.filter((table) => !table.isPublished && isWanted(config, filters, table))
  if (missing.length > 0 && !willPublish && config['snapshot.mode'] !== 'initial_only')
    found.push({ key: 'publication.name', message: describeUnpublished(config, missing) })

  const groups = Map.groupBy(found, ({ key }) => key)
  return new Map([...groups].map(([key, own]) => [key, own.map(({ message }) => message).join('. ')]))
}

export async function findProblems(scope: Scope, survey: Survey): Promise<ConfigProblems> {
  const { sql, config, filters } = scope
  const { 'snapshot.mode': mode } = config
  const user = quote(config['database.user'])
  const unreadable = survey.captured.filter(
    (table) => takesSnapshot(scope, table) && unreadableColumnsOf(scope, table).length > 0,
  )
  if (mode === 'initial_only') return { 'database.user': readProblem(user, unreadable) }

  const server = await fetchServer(sql)
  const slot = await fetchSlot(sql, config)
  const wanted = survey.tables.filter((table) => isWanted(config, filters, table))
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
      readProblem(user, unreadable),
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
    'publication.name': publicationProblem(config, server, survey, wanted),
    'message.key.columns': sentences(
      ...survey.captured.map((table) => keyProblem(filters, table, table.columns)),
    ),
  }
}
