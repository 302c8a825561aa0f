/** Finds the settings and privileges that a capture lacks. Each problem names the statement that fixes it. */

import type { Filters } from '../common/filters.ts'
import { isSystemDatabase } from './catalog.ts'
import type { MysqlConfig } from './config.ts'
import type { Server } from './server.ts'

/** A server that lacks one of the last two does not have that feature. */
const SETTINGS = {
  binlog_format: 'ROW',
  binlog_row_image: 'FULL',
  binlog_row_metadata: 'FULL',
  binlog_row_value_options: '',
  log_bin_compress: 'OFF',
}

function settingProblems({ variables, isMariadb, hasGtids }: Server, config: MysqlConfig): string[] {
  const problems: string[] = []
  const inFile = (option: string): string => `Add ${option} to the server's option file, and restart it.`
  if (variables.get('log_bin') !== 'ON') problems.push(`The server writes no binlog. ${inFile('log-bin')}`)
  if (!variables.has('binlog_row_metadata'))
    problems.push('The binlog has no column names. Upgrade to MySQL 8.0 or MariaDB 10.5.')

  for (const [name, needed] of Object.entries(SETTINGS)) {
    const value = variables.get(name) ?? needed
    if (value === needed) continue
    const fix = isMariadb
      ? `SET GLOBAL ${name} = '${needed}'; and add it to the option file.`
      : `SET PERSIST ${name} = '${needed}';`
    problems.push(`${name} is ${value}. Run: ${fix}`)
  }

  const updates = variables.has('log_replica_updates') ? 'log_replica_updates' : 'log_slave_updates'
  if (variables.get('read_only') === 'ON' && variables.get(updates) === 'OFF')
    problems.push(`This replica does not log the changes that it applies. ${inFile(updates)}`)
  if (Number(variables.get('server_id')) === config['database.server.id'])
    problems.push("database.server.id is the server's own id. Choose another.")
  if (config['snapshot.locking.mode'] === 'none' && !hasGtids)
    problems.push(
      'Without GTIDs, a snapshot needs its lock. Remove snapshot.locking.mode, or enable gtid_mode.',
    )
  return problems
}

async function privilegeProblems(server: Server, config: MysqlConfig): Promise<string[]> {
  const grants = await server.fetchGrants()
  const has = (names: string, scope: string): boolean =>
    grants.some((grant) =>
      new RegExp(`^GRANT .*\\b(ALL PRIVILEGES|${names})(,.*| \\(.*)? ON ${scope}`).test(grant),
    )
  const hasGlobal = (names: string): boolean => has(names, '\\*\\.\\* ')

  const locks =
    !server.isMariadb && config['snapshot.locking.mode'] !== 'none' && config['snapshot.mode'] !== 'no_data'
  const missing = Object.entries({
    SELECT: has('SELECT', ''),
    'REPLICATION SLAVE': hasGlobal('REPLICATION SLAVE|REPLICATION REPLICA'),
    'REPLICATION CLIENT': hasGlobal('REPLICATION CLIENT|BINLOG MONITOR|SUPER'),
    RELOAD: !locks || hasGlobal('RELOAD|FLUSH_TABLES') || has('LOCK TABLES', ''),
  }).flatMap(([name, isGranted]) => (isGranted ? [] : [name]))
  if (missing.length === 0) return []

  const [[user] = []] = await server.query('SELECT CURRENT_USER()')
  const account = `'${String(user).replace(/@(?=[^@]*$)/, "'@'")}'`
  return [`The user lacks privileges. Run: GRANT ${missing.join(', ')} ON *.* TO ${account};`]
}

export interface Problems {
  /** Empty if the capture can run. */
  readonly message: string
  /** Whether they keep a database's changes out of the binlog. */
  omitsDatabase(name: string): boolean
}

export async function findProblems(server: Server, config: MysqlConfig, filters: Filters): Promise<Problems> {
  const problems = [...settingProblems(server, config), ...(await privilegeProblems(server, config))]
  if (problems.length > 0)
    return { message: problems.join(' '), omitsDatabase: () => server.variables.get('log_bin') !== 'ON' }

  const { logsDatabase } = await server.fetchStatus()
  const omitted = (await server.query('SHOW DATABASES'))
    .map(([name]) => String(name))
    .filter((name) => !isSystemDatabase(name) && filters.hasNamespace(name) && !logsDatabase(name))
  const messages = omitted.map(
    (name) =>
      `The binlog omits the database ${name}. Change the server's binlog-do-db or binlog-ignore-db, or exclude the database.`,
  )
  return { message: messages.join(' '), omitsDatabase: (name) => omitted.includes(name) }
}
