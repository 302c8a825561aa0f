/** PostgreSQL's SQL, types and error codes. */
import { DataError, logicalTypeOf, type Schema } from '../../../api/index.ts'
import { type Dialect, quoteTable, tableColumnsOf } from './dialect.ts'

const IDENTIFIER_BYTES_MAX = 63
/** Connection, rollback, resources, shutdown or cancel, read-only after a failover, idle timeout, lock timeout. */
const TRANSIENT_STATES = /^(08(?!P01)|40|53|57|25006|25P03|55P03)/
/** A key twice in one statement, bad data, a constraint, an oversized index row, a trigger. */
const DATA_STATES = /^(21|22|23|54000|P0001)/

const TYPES: Partial<Record<Schema['type'], string>> = {
  int8: 'SMALLINT',
  int16: 'SMALLINT',
  int32: 'INTEGER',
  int64: 'BIGINT',
  float32: 'REAL',
  float64: 'DOUBLE PRECISION',
  boolean: 'BOOLEAN',
  string: 'TEXT',
  bytes: 'BYTEA',
}

/** NUMERIC has no scale, so that it never rounds the values of a later schema. */
const LOGICAL_TYPES = { decimal: 'NUMERIC', date: 'DATE', time: 'TIME', timestamp: 'TIMESTAMP' } as const

export const postgresDialect: Dialect = {
  name: 'PostgreSQL',
  connect: async (...parameters) => (await import('./postgres-session.ts')).connectPostgres(...parameters),

  classify(error) {
    const { code = '', severity } = error as { code?: string; severity?: string }
    if (severity === undefined) return null
    const text = code.startsWith('22') ? error.message.replace(/:? ".*"/s, '') : error.message
    const message = `${text} (SQLSTATE ${code})`
    if (TRANSIENT_STATES.test(code)) return { kind: 'transient', message }
    return { kind: DATA_STATES.test(code) ? 'data' : 'fatal', message }
  },

  quote(identifier) {
    // The server would truncate it, and so could merge two tables.
    if (Buffer.byteLength(identifier) > IDENTIFIER_BYTES_MAX || /^$|\0/.test(identifier))
      throw new DataError(`PostgreSQL needs a name of 1 to 63 bytes, not ${JSON.stringify(identifier)}`)
    return `"${identifier.replaceAll('"', '""')}"`
  },

  placeholder: (position) => `$${position}`,

  /** An E string does not depend on standard_conforming_strings. */
  literal(value) {
    const text = Buffer.isBuffer(value) ? `\\x${value.toString('hex')}` : String(value)
    return `E'${text.replace(/['\\]/g, '$&$&')}'`
  },

  listTables: (session, schemaPattern) =>
    session.query(
      `SELECT nspname, relname, (relkind IN ('v', 'm'))::int
       FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
       WHERE relkind IN ('r', 'p', 'f', 'v', 'm') AND NOT relispartition AND nspname LIKE $1
         AND nspname !~ '^pg_' AND nspname <> 'information_schema' ORDER BY 1, 2`,
      [schemaPattern ?? '%'],
    ),

  describeTable: async (session, table) =>
    tableColumnsOf(
      await session.query(
        `SELECT attname, (NOT attnotnull)::int,
           (attidentity <> '' OR pg_get_expr(adbin, adrelid) LIKE 'nextval(%')::int,
           (atttypid = 'timestamptz'::regtype)::int
         FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
         WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped ORDER BY attnum`,
        [quoteTable(postgresDialect, table)],
      ),
    ),

  nowQuery: 'SELECT clock_timestamp()',

  columnTypeFor(schema) {
    const logical = logicalTypeOf(schema)
    if (logical !== null) return LOGICAL_TYPES[logical.kind]
    if (schema.type !== 'array') return TYPES[schema.type] ?? null
    const items = schema.items.type === 'array' ? null : postgresDialect.columnTypeFor(schema.items, false)
    return items && `${items}[]`
  },

  tableOptions: '',

  upsertClause: (keys, others) =>
    `ON CONFLICT (${keys.join(', ')}) DO ${
      others.length === 0
        ? 'NOTHING'
        : `UPDATE SET ${others.map((name) => `${name} = EXCLUDED.${name}`).join(', ')}`
    }`,
}
