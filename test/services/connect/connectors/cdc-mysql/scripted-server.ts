/** A MySQL or MariaDB server with the database `shop`, whose catalog and binlog a test writes. */
import {
  commit,
  format,
  frame,
  heartbeat,
  mariadbGtid,
  mysqlGtid,
  query,
  rotate,
  typeOf,
  UUID,
} from './events.ts'

const FIRST_POS = 28
export const REPLICATION = 'GRANT RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO app'
export const serverError = (errno: number, message = 'refused') =>
  Object.assign(new Error(message), { errno })

/** `indexes` are the unique ones, in the server's order. `access` may also be `some`, `none` or `hidden`. */
export const table = (ids = [1], more = {}) => ({
  columns: ['id', 'n'],
  indexes: { PRIMARY: ['id'] },
  rows: ids.map((id) => [id, 0]),
  access: 'all',
  ddl: 'CREATE TABLE',
  ...more,
})

const lastNumberOf = (gtids: string) => Number(/\d+$/.exec(gtids)[0])

export class ScriptedServer {
  tables = { t: table() }
  grants = [REPLICATION, 'GRANT SELECT ON `other`.* TO app']
  /** `binlog-do-db` and `binlog-ignore-db`. */
  filters = ['', '']
  file = 'binlog.000002'
  createdSeconds = 1000
  pos = FIRST_POS
  lastGtid = 1
  logins = 0
  statements = []
  /** Pairs of a pattern and the rows or the error for it. A request for the binlog is `DUMP` and the reader's id. */
  overrides = []
  #log = []
  #changed = Promise.withResolvers()

  constructor(flavor: string, variables = {}) {
    this.isMariadb = flavor === 'mariadb'
    const own = this.isMariadb
      ? { version: '10.11.0-MariaDB' }
      : { version: '9.6.0', gtid_mode: 'ON', server_uuid: UUID, innodb_native_foreign_keys: 'OFF' }
    this.variables = { server_id: 1, log_bin: 'ON', binlog_row_metadata: 'FULL', ...own, ...variables }
  }

  get gtids() {
    return `${this.isMariadb ? '0-1' : `${UUID}:1`}-${this.lastGtid}`
  }

  /** Logs the events under one GTID. Text stands for a statement. */
  log(events, isStandalone = true) {
    const gtid = ++this.lastGtid
    const start = this.isMariadb
      ? [mariadbGtid(gtid, isStandalone)]
      : [mysqlGtid(gtid), ...(isStandalone ? [] : ['BEGIN'])]
    for (const one of [...start, ...events.flat()]) {
      const event = typeof one === 'string' ? query(one) : one
      this.pos += frame(event).length
      this.#log.push({ gtid, endPos: this.pos, bytes: frame(event, this.pos) })
    }
    this.wake()
  }

  run = (...statements) => statements.map((one) => this.log([one]))
  commit = (...events) => this.log([...events, commit], false)

  /** Makes a waiting dump send its events, or a heartbeat. */
  wake() {
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
  }

  /** Returns the function that responds to a session's calls. */
  login() {
    this.logins++
    let cursor = null
    let dump = null
    const session = {
      query: (sql, values) => ({ rows: this.#respond(sql, values) }),
      openCursor: (sql, values) => {
        const names = /SELECT (.*?) FROM/.exec(sql)[1].match(/\w+/g)
        cursor = { rows: [...this.#respond(sql, values)], columns: names.map((name) => ({ name })) }
      },
      fetch: (count) => ({ ...cursor, rows: cursor.rows.splice(0, count) }),
      readBinlog: async (request) => {
        dump ??= this.#dump(request)
        return (await dump.next()).value
      },
    }
    return async (method, parameters) => session[method](...parameters)
  }

  async *#dump(request: Buffer) {
    const isByGtid = request[0] === 0x1e
    const state = /@slave_connect_state = '(.*?)'/.exec(
      this.statements.findLast((sql) => sql.startsWith('SET @')),
    )
    this.#respond(`DUMP ${request.readUInt32LE(isByGtid ? 3 : 7)}`)
    const seen = isByGtid ? request.readUInt32LE(request.length - 8) - 1 : state && lastNumberOf(state[1])
    let sent = this.#log.filter(({ gtid, endPos }) =>
      seen ? gtid <= seen : endPos <= request.readUInt32LE(1),
    ).length
    yield [frame(rotate(this.file, this.#log[sent - 1]?.endPos ?? FIRST_POS))]
    yield [frame(format, 0, this.createdSeconds)]
    for (;;) {
      if (sent === this.#log.length) await this.#changed.promise
      yield [sent < this.#log.length ? this.#log[sent++].bytes : frame(heartbeat, this.pos)]
    }
  }

  #respond(sql: string, values = []) {
    this.statements.push(sql)
    const responses = [...this.overrides, ...this.#aboutBinlog(values), ...this.#aboutTables(sql, values)]
    const [, response = new Error(`Unexpected: ${sql}`)] =
      responses.find(([pattern]) => pattern.test(sql)) ?? []
    const rows = typeof response === 'function' ? response() : response
    if (rows instanceof Error) throw rows
    return rows
  }

  #aboutBinlog([gtids]) {
    const { file, pos } = this
    return [
      [/^(SET|START|COMMIT|FLUSH|LOCK|UNLOCK|DUMP|DO)\b/, []],
      [/GLOBAL VARIABLES/, Object.entries(this.variables)],
      [/SHOW GRANTS/, this.grants.map((grant) => [grant])],
      [/CURRENT_USER/, [['a@b@%']]],
      [/SHOW DATABASES/, [['mysql'], ['shop']]],
      [/(LOG|MASTER) STATUS/, [[file, pos, ...this.filters, this.gtids]]],
      [/BINARY LOGS/, [[file, pos]]],
      [/binlog_snapshot/, Object.entries({ Binlog_snapshot_file: file, Binlog_snapshot_position: pos })],
      [/BINLOG_GTID_POS|@@gtid_binlog/, [[this.gtids]]],
      [/GTID_SUBSET/, () => [[Number(lastNumberOf(gtids) <= this.lastGtid)]]],
    ]
  }

  #aboutTables(sql: string, values) {
    const visible = new Map(Object.entries(this.tables).filter(([, { access }]) => access !== 'hidden'))
    const own = visible.get(/`shop`.`(\w+)`/.exec(sql)?.[1] ?? values[1])
    const { columns = [], indexes = {}, rows = [], access, periodEnd } = own ?? {}
    const parts = Object.entries(indexes).flatMap(([index, names]) => names.map((name) => [index, name, '']))
    const describe = (name) => [
      name,
      typeOf(name),
      '',
      'NO',
      0,
      6,
      null,
      name === periodEnd ? 'STORED GENERATED' : '',
    ]
    const denied = serverError(own ? 1142 : 1146)
    const selected = rows.filter(([id]) => id > (values[0] ?? -1)).slice(0, /LIMIT (\d+)/.exec(sql)?.[1])
    return [
      [/'VIEW'/, [['shop', 'seen']]],
      [/information_schema.tables/, [...visible.keys()].map((name) => ['shop', name])],
      [
        /information_schema.columns$/,
        [...visible].flatMap(([name, one]) => one.columns.map((column) => ['shop', name, column])),
      ],
      [/'PRI'/, () => Object.values(indexes)[0].map((name) => [name])],
      [/'ROW END'/, [[periodEnd]]],
      [/information_schema.columns/, columns.map(describe)],
      [/information_schema.statistics/, parts.toSorted(([a], [b]) => a.localeCompare(b))],
      [/information_schema.collations/, []],
      [/applicability WHERE id = 45/, [['utf8mb4']]],
      [/SHOW INDEX/, parts.map(([index]) => ['', 0, index])],
      [/SHOW CREATE|SELECT \*/, access === 'all' ? [['', own.ddl]] : denied],
      [/FROM `shop`/, /all|some/.test(access) ? selected : denied],
    ]
  }
}
