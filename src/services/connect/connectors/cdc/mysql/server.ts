/** The queries about a server's settings and binlog, in which MySQL's versions and MariaDB differ. */

import { RetriableError } from '../../../api/index.ts'
import type { Database } from '../../jdbc/database/database.ts'
import type { Result, SqlValue } from '../../jdbc/database/dialect.ts'
import { MariadbGtidSet } from './binlog/gtids.ts'
import { type Coordinates, isBefore, type Position } from './position.ts'

const VARIABLES =
  `version server_id read_only gtid_mode log_bin log_slave_updates log_replica_updates log_bin_compress
  binlog_format binlog_row_image binlog_row_metadata binlog_row_value_options binlog_transaction_compression`.split(
    /\s+/,
  )

export interface BinlogStatus extends Position {
  /** The server's `binlog-do-db` and `binlog-ignore-db`. */
  readonly loggedDatabases: readonly string[]
  readonly ignoredDatabases: readonly string[]
}

const listOf = (value: SqlValue | undefined): string[] => (value ? String(value).split(',') : [])

/** The number of the server's error, which `Database` puts at the end of its message. */
export function errorNumberOf(error: unknown): number {
  return Number(/\(error (\d+)\)$/.exec(error instanceof Error ? error.message : '')?.[1])
}

export class Server {
  readonly database: Database
  /** The global values of `VARIABLES` at the login. */
  readonly variables: ReadonlyMap<string, string>
  readonly isMariadb: boolean
  readonly hasGtids: boolean
  readonly #signal: AbortSignal

  private constructor(database: Database, variables: ReadonlyMap<string, string>, signal: AbortSignal) {
    this.database = database
    this.#signal = signal
    this.variables = variables
    this.isMariadb = /mariadb/i.test(variables.get('version') ?? '')
    this.hasGtids = this.isMariadb || variables.get('gtid_mode') === 'ON'
  }

  static async connect(database: Database, signal: AbortSignal): Promise<Server> {
    const sql = `SHOW GLOBAL VARIABLES WHERE Variable_name IN ('${VARIABLES.join("', '")}')`
    const { rows } = await database.run((session) => session.query(sql))
    return new Server(database, new Map(rows.map(([name, value]) => [String(name), String(value)])), signal)
  }

  async query(sql: string, values?: readonly SqlValue[]): Promise<Result['rows']> {
    // The database would connect again.
    if (this.#signal.aborted) throw new RetriableError('The task is stopping')
    return (await this.database.run((session) => session.query(sql, values))).rows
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
      loggedDatabases: listOf(logged),
      ignoredDatabases: listOf(ignored),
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
    const [[isSubset] = []] = await this.query('SELECT GTID_SUBSET(?, @@gtid_executed)', [
      position.gtids ?? '',
    ])
    return Number(isSubset) === 1
  }

  /** Whether the server has every transaction before the position. MySQL's may not count one that is just committing. */
  async hasTransactions(position: Position): Promise<boolean> {
    if (!position.gtids) return true
    if (!this.isMariadb) return await this.hasCommitted(position)
    const [[logged] = []] = await this.query('SELECT @@gtid_binlog_pos')
    return new MariadbGtidSet(String(logged)).covers(new MariadbGtidSet(position.gtids))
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
