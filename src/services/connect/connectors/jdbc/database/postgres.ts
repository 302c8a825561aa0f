/** PostgreSQL's SQL, types and error codes. */
import { logicalTypeOf, type Schema } from '../../../api/index.ts'
import { type Dialect, quoteTable, tableColumnsOf } from './dialect.ts'

const IDENTIFIER_BYTES_MAX = 63
/** Connection, rollback, resources, shutdown or cancel, read-only after a failover, idle timeout, lock timeout. */
const TRANSIENT_STATES = /^(08(?!P01)|40|53(?!400)|57|25006|25P03|55P03)/

const RECORD_STATES = new Set([
  '21000', // a key twice in one statement
  ...['22000', '22007', '22009', '22021', '22023', '22P02', '22P05', '2200M', '2200N'], // not a value of its type
  ...['22001', '22003', '22008', '22012', '22015', '22026'], // out of range
  ...['23000', '23001', '23502', '23503', '23505', '23514', '23P01'], // a constraint
])
/** 54000 also reports that the database is near the wraparound of its transaction ids. */
const OVERSIZED_INDEX_ROW = /^(_bt_check_third_page|index_form_tuple)/

interface ServerError extends Error {
  readonly severity?: string
  readonly code?: string
  /** The server's function that raised it. Unlike the message, it is not translated. */
  readonly routine?: string
  readonly column?: string
}

function blamesRecord({ code = '', routine = '' }: ServerError): boolean {
  if (code === '54000') return OVERSIZED_INDEX_ROW.test(routine)
  // A missing partition has the state of a CHECK, but refuses the following rows too.
  return RECORD_STATES.has(code) && routine !== 'ExecFindPartition'
}

/** A backslash would depend on standard_conforming_strings. */
const decodeString = (text: string): string | null =>
  text.includes('\\') ? null : text.replaceAll("''", "'")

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

  classify(error: ServerError) {
    const { code = '', severity, column } = error
    if (severity === undefined) return null
    const text = code.startsWith('22') ? error.message.replace(/:? ".*"/s, '') : error.message
    const message = `${text} (SQLSTATE ${code})`
    if (TRANSIENT_STATES.test(code)) return { blame: 'transient', message }
    if (code === '23502' && column !== undefined) return { blame: 'record', message, nullColumn: column }
    return { blame: blamesRecord(error) ? 'record' : 'setup', message }
  },

  quote(identifier) {
    // The server would truncate it, and so could merge two tables.
    if (Buffer.byteLength(identifier) > IDENTIFIER_BYTES_MAX || /^$|\0/.test(identifier))
      throw new Error(`PostgreSQL needs a name of 1 to 63 bytes, not ${JSON.stringify(identifier)}`)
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
           (SELECT count(*) FROM pg_index WHERE indrelid = attrelid AND indisprimary AND attnum = ANY (indkey)),
           CASE typtype WHEN 'd' THEN format_type(typbasetype, typtypmod) ELSE format_type(atttypid, atttypmod) END,
           pg_get_expr(adbin, adrelid), NULL
         FROM pg_attribute JOIN pg_type ON pg_type.oid = atttypid
           LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
         WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped ORDER BY attnum`,
        [quoteTable(postgresDialect, table)],
      ),
      decodeString,
    ),

  async describeCounter(session, table, column) {
    const { rows } = await session.query(
      `SELECT CASE WHEN has_sequence_privilege(seqrelid, 'SELECT, USAGE')
           THEN pg_sequence_last_value(seqrelid)::numeric + seqincrement END,
         COALESCE(pg_relation_filenode(refobjid)::bigint,
           (SELECT sum(pg_relation_filenode(inhrelid)::bigint) FROM pg_inherits WHERE inhparent = refobjid), 0),
         pg_relation_filenode(seqrelid)
       FROM pg_sequence JOIN pg_depend ON classid = 'pg_class'::regclass AND objid = seqrelid AND deptype IN ('a', 'i')
         JOIN pg_attribute ON (attrelid, attnum) = (refobjid, refobjsubid)
       WHERE refobjid = to_regclass($1) AND attname = $2`,
      [quoteTable(postgresDialect, table), column],
    )
    const [next = null, tableFile = null, sequenceFile = null] = (rows[0] ?? []).map((value) =>
      value === null ? null : BigInt(String(value)),
    )
    const hasFiles = tableFile !== null && sequenceFile !== null
    return { next, files: hasFiles ? { table_file: tableFile, sequence_file: sequenceFile } : null }
  },

  nowQuery: 'SELECT clock_timestamp()',

  columnTypeFor(schema) {
    const logical = logicalTypeOf(schema)
    if (logical !== null) return LOGICAL_TYPES[logical.kind]
    if (schema.type !== 'array') return TYPES[schema.type] ?? null
    const items = schema.items.type === 'array' ? null : postgresDialect.columnTypeFor(schema.items, false)
    return items && `${items}[]`
  },

  isTransactional: async () => true,

  keyCollationClause: async () => '',

  tableOptions: '',

  upsertClause: (keys, others) =>
    `ON CONFLICT (${keys.join(', ')}) DO ${
      others.length === 0
        ? 'NOTHING'
        : `UPDATE SET ${others.map((name) => `${name} = EXCLUDED.${name}`).join(', ')}`
    }`,
}
