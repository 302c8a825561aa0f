/** The queries about a server's settings and binlog, in which MySQL's versions and MariaDB differ. */

import { RetriableError } from '../../../api/index.ts'
import type { Database } from '../../jdbc/database/database.ts'
import type { Result, Session, SqlValue } from '../../jdbc/database/dialect.ts'
import type { TableId } from '../common/filters.ts'
import { MariadbGtidSet } from './binlog/gtids.ts'
import { type Coordinates, isBefore, type Position } from './position.ts'

const VARIABLES =
  `version server_id read_only gtid_mode log_bin log_slave_updates log_replica_updates log_bin_compress
  binlog_format binlog_row_image binlog_row_metadata binlog_row_value_options server_uuid lower_case_table_names
  innodb_native_foreign_keys`.split(/\s+/)

/** Access to the database, the table or a column is denied, or the database or table does not exist. */
const TABLE_UNAVAILABLE = [1044, 1142, 1143, 1049, 1146]

export interface BinlogStatus extends Position {
  /** By the server's `binlog-do-db` and `binlog-ignore-db`. */
  logsDatabase(name: string): boolean
}

const listOf = (value: SqlValue | undefined): string[] => (value ? String(value).split(',') : [])

/** The number of the server's error, or 0. */
export function errorNumberOf(error: unknown): number {
  return (error as { errno?: number } | undefined)?.errno ?? 0
}

export class Server {
  readonly database: Database
  /** The global values of `VARIABLES` at the login. */
  readonly variables: ReadonlyMap<string, string>
  readonly isMariadb: boolean
  readonly hasGtids: boolean
  /** MariaDB has none. */
  readonly uuid: string | undefined
  /** Since 9.6, MySQL executes foreign keys above the storage engine, where their changes are logged. */
  readonly logsCascades: boolean
  readonly #signal: AbortSignal
  #lastCall: Promise<unknown> = Promise.resolve()
  #needsLogin = false

  private constructor(database: Database, variables: ReadonlyMap<string, string>, signal: AbortSignal) {
    this.database = database
    this.#signal = signal
    this.variables = variables
    this.isMariadb = /mariadb/i.test(variables.get('version') ?? '')
    this.hasGtids = this.isMariadb || variables.get('gtid_mode') === 'ON'
    this.uuid = variables.get('server_uuid')
    this.logsCascades = variables.get('innodb_native_foreign_keys') === 'OFF'
  }

  static async connect(database: Database, signal: AbortSignal): Promise<Server> {
    const sql = `SHOW GLOBAL VARIABLES WHERE Variable_name IN ('${VARIABLES.join("', '")}')`
    const { rows } = await database.run((session) => session.query(sql))
    return new Server(database, new Map(rows.map(([name, value]) => [String(name), String(value)])), signal)
  }

  async query(sql: string, values?: readonly SqlValue[]): Promise<Result['rows']> {
    return (await this.run((session) => session.query(sql, values))).rows
  }

  /** Returns null if the statement's table is missing, or the user may not read it. An open transaction then continues. */
  queryTable(sql: string): Promise<Result['rows'] | null> {
    return this.run(async (session) => {
      try {
        return (await session.query(sql)).rows
      } catch (error) {
        if (TABLE_UNAVAILABLE.includes(errorNumberOf(error))) return null
        throw error
      }
    })
  }

  /** A session keeps the global privileges and the roles of its login. The next query gets a new one. */
  renewSession(): void {
    this.#needsLogin = true
  }

  /** The name that the catalog and table maps have for a table that a statement names. */
  storedIdOf(id: TableId): TableId {
    if (this.variables.get('lower_case_table_names') !== '1') return id
    return { namespace: id.namespace.toLowerCase(), name: id.name.toLowerCase() }
  }

  async fetchGrants(): Promise<string[]> {
    return (await this.query('SHOW GRANTS')).map(([grant]) => String(grant))
  }

  /** The end of each file, oldest first. */
  async listBinlogs(): Promise<Coordinates[]> {
    return (await this.query('SHOW BINARY LOGS')).map(([file, size]) => ({
      file: String(file),
      pos: Number(size),
    }))
  }

  /** The end of the binlog. No query has seen a later change. */
  async fetchStatus(): Promise<BinlogStatus> {
    const [major = 0, minor = 0] = (this.variables.get('version') ?? '').split('.').map(Number)
    const hasNewName = !this.isMariadb && major * 100 + minor >= 802
    const [row = []] = await this.query(hasNewName ? 'SHOW BINARY LOG STATUS' : 'SHOW MASTER STATUS')
    const [file, pos, logged, ignored, gtids] = row
    return {
      file: String(file),
      pos: Number(pos),
      gtids: this.hasGtids && !this.isMariadb ? String(gtids).replace(/\s/g, '') : null,
      logsDatabase: (name) => (logged ? listOf(logged).includes(name) : !listOf(ignored).includes(name)),
    }
  }

  /**
   * A position before which queries see every change. A transaction reaches the binlog before it becomes visible, so on MySQL
   * this holds only for the GTIDs, or under a lock. In a consistent snapshot, MariaDB returns that snapshot's position.
   */
  async fetchVisiblePosition(): Promise<Position> {
    if (!this.isMariadb) return await this.fetchStatus()
    const { file, pos } = await this.#fetchMariadbCoordinates()
    const [[gtids] = []] = await this.query('SELECT BINLOG_GTID_POS(?, CAST(? AS UNSIGNED))', [file, pos])
    return { file, pos, gtids: gtids == null ? null : String(gtids) }
  }

  /** Whether queries see every change before the position. MySQL can say so only for GTIDs. */
  async hasCommitted(position: Position): Promise<boolean> {
    if (this.isMariadb) return !isBefore(await this.#fetchMariadbCoordinates(), position)
    return await this.#isSubset(position.gtids, '@@gtid_executed')
  }

  /** Whether the server has every transaction before the position. MySQL's may not count one that is just committing. */
  async hasTransactions(position: Position): Promise<boolean> {
    if (!position.gtids) return true
    if (!this.isMariadb) return await this.hasCommitted(position)
    const [[logged] = []] = await this.query('SELECT @@gtid_binlog_pos')
    return new MariadbGtidSet(String(logged)).covers(new MariadbGtidSet(position.gtids))
  }

  async hasTransaction(gtid: string): Promise<boolean> {
    if (!this.isMariadb) return await this.#isSubset(gtid, '@@gtid_executed')
    // The state has the last GTID of each domain and server.
    const [[state] = []] = await this.query('SELECT @@gtid_binlog_state')
    const last = listOf(state).find((one) => one.startsWith(gtid.replace(/\d+$/, '')))
    return new MariadbGtidSet(last ?? '').covers(new MariadbGtidSet(gtid))
  }

  /** Whether every transaction before the position precedes the oldest file. */
  async hasPurged({ gtids }: Position, oldestFile: string): Promise<boolean> {
    if (!this.isMariadb) return await this.#isSubset(gtids, '@@gtid_purged')
    const [[purged] = []] = await this.query('SELECT BINLOG_GTID_POS(?, 4)', [oldestFile])
    return new MariadbGtidSet(String(purged ?? '')).covers(new MariadbGtidSet(gtids ?? ''))
  }

  async #isSubset(gtids: string | null, variable: string): Promise<boolean> {
    const [[isSubset] = []] = await this.query(`SELECT GTID_SUBSET(?, ${variable})`, [gtids ?? ''])
    return Number(isSubset) === 1
  }

  /** Calls take turns, because verifications and signals list the tables while the reader queries. */
  run<T>(work: (session: Session) => Promise<T>): Promise<T> {
    const start = (): Promise<T> => {
      // The database would connect again.
      if (this.#signal.aborted) throw new RetriableError('The task is stopping')
      if (this.#needsLogin) this.database.close()
      this.#needsLogin = false
      return this.database.run(work)
    }
    const call = this.#lastCall.then(start, start)
    this.#lastCall = call
    return call
  }

  async #fetchMariadbCoordinates(): Promise<Coordinates> {
    const rows = await this.query("SHOW STATUS LIKE 'binlog_snapshot_%'")
    const status = new Map(rows.map(([name, value]) => [String(name).toLowerCase(), value]))
    return {
      file: String(status.get('binlog_snapshot_file')),
      pos: Number(status.get('binlog_snapshot_position')),
    }
  }
}
