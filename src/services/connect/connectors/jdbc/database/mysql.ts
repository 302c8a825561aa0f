/** MySQL's SQL, types and error codes. */
import { logicalTypeOf, type Schema } from '../../../api/index.ts'
import { type Dialect, tableColumnsOf } from './dialect.ts'

/** Too many connections, shutdown, lock wait timeout, deadlock, read-only after a failover, killed, idle for too long. */
const TRANSIENT_ERRORS = new Set([1040, 1053, 1114, 1203, 1205, 1213, 1290, 1317, 1836, 1927, 4031])
/** Errors of one row that lack SQLSTATE 22 or 23: truncation, no default, wrong value, CHECK, wrong character set. */
const DATA_ERRORS = new Set([1265, 1364, 1366, 1644, 3819, 3854, 3988])

const TYPES: Partial<Record<Schema['type'], string>> = {
  int8: 'TINYINT',
  int16: 'SMALLINT',
  int32: 'INT',
  int64: 'BIGINT',
  float32: 'FLOAT',
  float64: 'DOUBLE',
  boolean: 'BOOLEAN',
  string: 'LONGTEXT',
  bytes: 'LONGBLOB',
}

export const mysqlDialect: Dialect = {
  name: 'MySQL',
  connect: async (...parameters) => (await import('./mysql-session.ts')).connectMysql(...parameters),

  classify(error) {
    const { errno = 0, sqlState } = error as { errno?: number; sqlState?: string }
    if (errno < 1000) return null
    const message = `${error.message.replace(/(entry|value:?|string) '.*'( for | from |$)/s, '$1$2')} (error ${errno})`
    if (TRANSIENT_ERRORS.has(errno)) return { kind: 'transient', message }
    return { kind: DATA_ERRORS.has(errno) || /^2[23]/.test(sqlState ?? '') ? 'data' : 'fatal', message }
  },

  quote: (identifier) => `\`${identifier.replaceAll('`', '``')}\``,

  /** MySQL compares a number with text as two doubles, which confuses neighbouring ids above 2^53. */
  placeholder(_position, exactAs) {
    const logical = logicalTypeOf(exactAs)
    if (logical?.kind === 'decimal') return `CAST(? AS DECIMAL(65, ${Math.max(logical.scale, 0)}))`
    return logical === null && exactAs?.type === 'int64' ? 'CAST(? AS SIGNED)' : '?'
  },

  /** Hexadecimal does not depend on NO_BACKSLASH_ESCAPES. The default of a TEXT column must be an expression. */
  literal(value) {
    if (typeof value === 'number' || typeof value === 'boolean') return String(value)
    return `(${typeof value === 'string' ? '_utf8mb4 ' : ''}X'${Buffer.from(value).toString('hex')}')`
  },

  listTables: (session, schemaPattern) =>
    session.query(
      `SELECT table_schema, table_name, table_type = 'VIEW' FROM information_schema.tables
       WHERE table_schema ${schemaPattern === null ? '= DATABASE()' : 'LIKE ?'} ORDER BY 1, 2`,
      schemaPattern === null ? [] : [schemaPattern],
    ),

  describeTable: async (session, { schema, name }) =>
    tableColumnsOf(
      await session.query(
        `SELECT column_name, is_nullable = 'YES', extra LIKE '%auto_increment%', data_type = 'timestamp'
         FROM information_schema.columns WHERE table_schema = COALESCE(?, DATABASE()) AND table_name = ?
         ORDER BY ordinal_position`,
        [schema, name],
      ),
    ),

  nowQuery: 'SELECT UTC_TIMESTAMP(6)',

  columnTypeFor(schema, isKey) {
    const logical = logicalTypeOf(schema)
    if (logical?.kind === 'decimal') return `DECIMAL(65, ${Math.max(logical.scale, 0)})`
    if (logical?.kind === 'date') return 'DATE'
    if (logical)
      return `${logical.kind === 'time' ? 'TIME' : 'DATETIME'}(${logical.unit === 'millis' ? 3 : 6})`
    // The default collation would make "a" and "A" the same key.
    if (isKey && schema.type === 'string') return 'VARCHAR(255) COLLATE utf8mb4_bin'
    if (isKey && schema.type === 'bytes') return 'VARBINARY(255)'
    return TYPES[schema.type] ?? null
  },

  tableOptions: ' CHARACTER SET utf8mb4',

  upsertClause: (keys, others) =>
    `ON DUPLICATE KEY UPDATE ${(others.length > 0 ? others : keys).map((name) => `${name} = VALUES(${name})`).join(', ')}`,
}
