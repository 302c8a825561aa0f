/** A MySQL connection through mysql2. Statements with values are prepared, so the server binds them. */

import { connect as connectSocket, type Socket } from 'node:net'
import mysql, { type Connection, type FieldPacket, type TypeCast } from 'mysql2'
import { contextOptionsOf } from '../../../../../runtime/node/tls/secure-context.ts'
import type {
  Address,
  ColumnType,
  ConnectionEvents,
  Result,
  ResultColumn,
  Session,
  SqlValue,
  TlsPolicy,
} from './dialect.ts'
import { BinlogDump } from './mysql-binlog-dump.ts'

const { Types } = mysql
const UNSIGNED_FLAG = 32
const AUTO_INCREMENT_FLAG = 512
const BINARY_CHARSET = 63
const PACKET_TOO_LARGE = 1153
/** At most what the protocol adds to a value, or to a statement. */
const OVERHEAD_BYTES = 32

/**
 * Strict mode refuses a value instead of truncating it, and replaces the two modes that alter text. A cursor waits for Kafka, so
 * writes to it may block for long, and so may the next statement. The DEFAULT of `sql_select_limit` would be the server's limit.
 */
const SESSION_SETUP = `SET NAMES utf8mb4, time_zone = '+00:00', autocommit = 1, net_write_timeout = 3600,
  wait_timeout = CAST(GREATEST(@@wait_timeout, 3600) AS UNSIGNED),
  sql_select_limit = 18446744073709551615,
  sql_mode = REPLACE(REPLACE(CONCAT_WS(',', NULLIF(@@sql_mode, ''), 'STRICT_ALL_TABLES', 'NO_AUTO_VALUE_ON_ZERO'),
    'PAD_CHAR_TO_FULL_LENGTH', 'STRICT_ALL_TABLES'), 'EMPTY_STRING_IS_NULL', 'STRICT_ALL_TABLES')`

const COMMITTED_READS = ['READ-COMMITTED', 'REPEATABLE-READ', 'SERIALIZABLE']
/** Inherited settings that change what a query returns, and their harmless values. Not every server has each. */
const HARMLESS_SETTINGS = new Map([
  ['transaction_isolation', COMMITTED_READS],
  ['tx_isolation', COMMITTED_READS],
  ['completion_type', ['NO_CHAIN']],
  ['sql_auto_is_null', ['OFF']],
  ['system_versioning_asof', ['DEFAULT']],
  ['show_gipk_in_create_table_and_information_schema', ['ON']],
])
/** Inherited limits that would end a long read in every attempt. The connector has its own deadline. Not every server has each. */
const TIMEOUTS = [
  ...['max_execution_time', 'max_statement_time'],
  ...['idle_transaction_timeout', 'idle_readonly_transaction_timeout'],
]

function columnTypeOf(field: FieldPacket): ColumnType {
  const { columnType, decimals, columnLength = 0 } = field
  const isUnsigned = (Number(field.flags) & UNSIGNED_FLAG) !== 0
  const fractionDigits = Math.min(decimals, 6)
  switch (columnType) {
    case Types.TINY:
      return { kind: isUnsigned ? 'int16' : 'int8' }
    case Types.YEAR:
      return { kind: 'int16' }
    case Types.SHORT:
      return { kind: isUnsigned ? 'int32' : 'int16' }
    case Types.INT24:
      return { kind: 'int32' }
    case Types.LONG:
      return { kind: isUnsigned ? 'int64' : 'int32' }
    case Types.LONGLONG:
      // A generated id stays below 2^63, and is more useful as an integer.
      return isUnsigned && (Number(field.flags) & AUTO_INCREMENT_FLAG) === 0
        ? { kind: 'decimal', precision: 20, scale: 0 }
        : { kind: 'int64' }
    case Types.FLOAT:
      return { kind: 'float32' }
    case Types.DOUBLE:
      return { kind: 'float64' }
    case Types.NEWDECIMAL:
      // The length counts the sign and the point.
      return {
        kind: 'decimal',
        precision: columnLength - Number(!isUnsigned) - Number(decimals > 0),
        scale: decimals,
      }
    case Types.DATE:
      return { kind: 'date' }
    case Types.TIME:
      return { kind: 'time', fractionDigits }
    case Types.DATETIME:
      return { kind: 'datetime', fractionDigits }
    case Types.TIMESTAMP:
      return { kind: 'instant', fractionDigits }
    case Types.BIT:
      return { kind: columnLength === 1 ? 'boolean' : 'bytes' }
    case Types.JSON:
    case Types.NULL:
      return { kind: 'string' }
    case Types.GEOMETRY:
    case Types.VECTOR:
      return { kind: 'bytes' }
    default:
      return { kind: field.characterSet === BINARY_CHARSET ? 'bytes' : 'string' }
  }
}

/** mysql2 would parse these into objects, and drop a geometry's SRID. */
const keepBytes: TypeCast = (field, next) =>
  field.type === 'GEOMETRY' || field.type === 'VECTOR' ? field.buffer() : next()

function packetBytesOf(values: readonly SqlValue[]): number {
  let bytes = OVERHEAD_BYTES
  for (const value of values)
    bytes +=
      OVERHEAD_BYTES + (typeof value === 'string' || Buffer.isBuffer(value) ? Buffer.byteLength(value) : 0)
  return bytes
}

function columnsOf(fields: readonly FieldPacket[] = []): ResultColumn[] {
  return fields.map((field) => ({ name: field.name, type: columnTypeOf(field) }))
}

class MysqlSession implements Session {
  readonly #socket: Socket
  readonly #connection: Connection
  #cursor: { readonly rows: AsyncIterator<SqlValue[]>; fields?: FieldPacket[] } | undefined
  #dump: BinlogDump | undefined
  #packetBytesMax = Number.POSITIVE_INFINITY

  constructor(socket: Socket, connection: Connection) {
    this.#socket = socket
    this.#connection = connection
  }

  async start(): Promise<void> {
    await this.#connection.promise().connect()
    await this.query(SESSION_SETUP)

    const names = ['max_allowed_packet', ...HARMLESS_SETTINGS.keys(), ...TIMEOUTS]
    const { rows } = await this.query(
      `SHOW SESSION VARIABLES WHERE Variable_name IN ('${names.join("', '")}')`,
    )
    for (const [name, value] of rows) {
      const harmless = HARMLESS_SETTINGS.get(String(name))
      if (name === 'max_allowed_packet') this.#packetBytesMax = Number(value)
      else if (TIMEOUTS.includes(String(name)) && Number(value) !== 0)
        await this.query(`SET SESSION ${name} = 0`)
      else if (harmless && !harmless.includes(String(value)))
        await this.query(
          `SET SESSION ${name} = ${harmless[0] === 'DEFAULT' ? 'DEFAULT' : `'${harmless[0]}'`}`,
        )
    }
  }

  async query(sql: string, values?: readonly SqlValue[]): Promise<Result> {
    // The server would close the connection, which looks like an outage and would be retried without end.
    if (values && packetBytesOf(values) > this.#packetBytesMax)
      throw Object.assign(new Error(`The row exceeds max_allowed_packet, ${this.#packetBytesMax} bytes`), {
        errno: PACKET_TOO_LARGE,
      })

    const connection = this.#connection.promise()
    const [rows, fields] = await (values ? connection.execute(sql, [...values]) : connection.query(sql))
    return { columns: columnsOf(fields), rows: Array.isArray(rows) ? (rows as SqlValue[][]) : [] }
  }

  /** The stream pauses the socket while its buffer is full. */
  async openCursor(sql: string, values: readonly SqlValue[]): Promise<void> {
    const stream = this.#connection.execute(sql, [...values]).stream()
    // The iterator reports an error that arrives before the first `fetch`.
    stream.on('error', () => {})
    this.#cursor = { rows: stream[Symbol.asyncIterator]() }
    stream.once('fields', (fields: FieldPacket[]) => Object.assign(this.#cursor ?? {}, { fields }))
  }

  async fetch(count: number): Promise<Result> {
    const rows: SqlValue[][] = []
    while (this.#cursor !== undefined && rows.length < count) {
      const next = await this.#cursor.rows.next()
      if (next.done) break
      rows.push(next.value)
    }
    return { columns: columnsOf(this.#cursor?.fields), rows }
  }

  readBinlog(request: Buffer): Promise<Buffer[]> {
    this.#dump ??= new BinlogDump(this.#connection, request)
    return this.#dump.read()
  }

  close(): void {
    this.#connection.destroy()
    this.#socket.destroy()
  }
}

export async function connectMysql(
  address: Address,
  tls: TlsPolicy,
  events: ConnectionEvents,
): Promise<Session> {
  const { host, port, database, user, password } = address
  const socket = connectSocket({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay: 30_000 })
  // mysql2 gives TLS no name for an IP address. Node would then match the certificate against "localhost".
  Object.assign(socket, { _host: host })
  const connection = mysql.createConnection({
    ...{ stream: socket, host, port, database, user, password },
    connectTimeout: address.connectTimeoutMs,
    ...(tls.mode !== 'disabled' && {
      ssl: {
        ...contextOptionsOf(tls.options),
        rejectUnauthorized: tls.mode.startsWith('verify'),
        verifyIdentity: tls.mode === 'verify-full',
      },
    }),
    allowPublicKeyRetrieval: address.allowsPublicKeyRetrieval,
    flags: ['-LOCAL_FILES'],
    maxPreparedStatements: 32,
    rowsAsArray: true,
    supportBigNumbers: true,
    bigNumberStrings: true,
    dateStrings: true,
    jsonStrings: true,
    typeCast: keepBytes,
  })

  // Until the login has succeeded, the pending call reports the same error.
  const session = new MysqlSession(
    socket,
    connection.on('error', () => {}),
  )
  const close = (): void => session.close()
  events.signal.addEventListener('abort', close)
  try {
    events.signal.throwIfAborted()
    await session.start()
  } catch (error) {
    events.signal.removeEventListener('abort', close)
    close()
    if (tls.mode !== 'preferred' || (error as { code?: string }).code !== 'HANDSHAKE_NO_SSL_SUPPORT')
      throw error
    return await connectMysql(address, { ...tls, mode: 'disabled' }, events)
  }
  connection.on('error', events.onLost)
  return session
}
