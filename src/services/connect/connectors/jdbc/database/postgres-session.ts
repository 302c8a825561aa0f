/** A PostgreSQL connection through pg. */

import pg, { type FieldDef } from 'pg'
import { messageOf } from '../../../../../common/errors.ts'
import { closeQuietly } from '../../../../../common/resources.ts'
import { secureContextOf } from '../../../../../runtime/node/tls/secure-context.ts'
import type {
  Address,
  ColumnType,
  ConnectionEvents,
  Result,
  Session,
  SqlValue,
  TlsPolicy,
} from './dialect.ts'

const { builtins: OID } = pg.types
/** A type modifier starts with the size of a length header. */
const MODIFIER_BASE = 4

const PLAIN_TYPES = new Map<number, ColumnType>([
  [OID.BOOL, { kind: 'boolean' }],
  [OID.BYTEA, { kind: 'bytes' }],
  [OID.INT2, { kind: 'int16' }],
  [OID.INT4, { kind: 'int32' }],
  [OID.INT8, { kind: 'int64' }],
  [OID.FLOAT4, { kind: 'float32' }],
  [OID.FLOAT8, { kind: 'float64' }],
  [OID.DATE, { kind: 'date' }],
])

const TEMPORAL_KINDS = new Map<number, 'time' | 'datetime' | 'instant'>([
  [OID.TIME, 'time'],
  [OID.TIMESTAMP, 'datetime'],
  [OID.TIMESTAMPTZ, 'instant'],
])

/** Everything else stays text: pg's own parsers round timestamps and the numbers in JSON. */
const PARSERS = new Map<number, (text: string) => SqlValue>([
  [OID.BOOL, (text) => text === 't'],
  [OID.BYTEA, (text) => Buffer.from(text.slice(2), 'hex')],
])

const SESSION_SETUP = `SET TimeZone = 'UTC'; SET DateStyle = 'ISO'; SET bytea_output = 'hex';
  SET extra_float_digits = 3; SET client_encoding = 'UTF8'`

function columnTypeOf({ dataTypeID, dataTypeModifier }: FieldDef): ColumnType {
  const kind = TEMPORAL_KINDS.get(dataTypeID)
  if (kind !== undefined) return { kind, fractionDigits: dataTypeModifier < 0 ? 6 : dataTypeModifier }
  // A NUMERIC without a precision has no fixed scale, so only text holds all of its values.
  if (dataTypeID !== OID.NUMERIC || dataTypeModifier < 0)
    return PLAIN_TYPES.get(dataTypeID) ?? { kind: 'string' }
  const modifier = dataTypeModifier - MODIFIER_BASE
  // The scale is a signed 11-bit number.
  return { kind: 'decimal', precision: modifier >> 16, scale: (modifier << 21) >> 21 }
}

function sessionOf(client: pg.Client): Session {
  const query = async (text: string, values: readonly SqlValue[] = []): Promise<Result> => {
    // The extended protocol takes one statement only, also without values.
    const config = { text, values: [...values], rowMode: 'array', queryMode: 'extended' } as const
    const { fields, rows } = await client.query<SqlValue[]>(config)
    return { columns: fields.map((field) => ({ name: field.name, type: columnTypeOf(field) })), rows }
  }
  return {
    query,
    async openCursor(sql, values) {
      await query('BEGIN READ ONLY')
      await query(`DECLARE sluice NO SCROLL CURSOR FOR ${sql}`, values)
    },
    async fetch(count) {
      const result = await query(`FETCH ${count} FROM sluice`)
      if (result.rows.length < count) await query('COMMIT')
      return result
    },
  }
}

/** Logs in. `options` override the client's. */
export async function openPostgresClient(
  address: Omit<Address, 'searchPath' | 'allowsPublicKeyRetrieval'>,
  tls: TlsPolicy,
  events: ConnectionEvents,
  options: pg.ClientConfig & { readonly replication?: 'database' } = {},
): Promise<pg.Client> {
  const { host, port, database, user } = address
  const client = new pg.Client({
    ...{ host, port, database: database || user, user },
    // Given an empty string, pg would send the worker's own PGPASSWORD or .pgpass.
    password: () => address.password,
    ssl: tls.mode !== 'disabled' && {
      secureContext: secureContextOf(tls.options),
      rejectUnauthorized: tls.mode.startsWith('verify'),
      ...(tls.mode === 'verify-ca' && { checkServerIdentity: () => undefined }),
    },
    application_name: 'sluice-connect',
    connectionTimeoutMillis: address.connectTimeoutMs,
    keepAlive: true,
    keepAliveInitialDelayMillis: 30_000,
    types: { getTypeParser: (oid: number) => PARSERS.get(oid) ?? String },
    ...options,
  })

  // Until the login has succeeded, the pending call reports the same error.
  client.on('error', () => {})
  const close = (): void => void closeQuietly({ close: () => client.end() })
  events.signal.addEventListener('abort', close)
  try {
    events.signal.throwIfAborted()
    await client.connect()
    await client.query(SESSION_SETUP)
  } catch (error) {
    events.signal.removeEventListener('abort', close)
    close()
    if (tls.mode !== 'preferred' || !/does not support SSL/.test(messageOf(error))) throw error
    return await openPostgresClient(address, { ...tls, mode: 'disabled' }, events, options)
  }
  return client.on('error', events.onLost)
}

export async function connectPostgres(
  address: Address,
  tls: TlsPolicy,
  events: ConnectionEvents,
): Promise<Session> {
  const { searchPath } = address
  const session = sessionOf(await openPostgresClient(address, tls, events))
  if (searchPath) await session.query("SELECT set_config('search_path', $1, false)", [searchPath])
  return session
}
