/** MySQL's SQL, types and error codes. */
import { logicalTypeOf, type Schema } from '../../../api/index.ts'
import { type Dialect, quoteTable, tableColumnsOf } from './dialect.ts'

const TRANSIENT_ERRORS = new Set([
  ...[1040, 1203, 1226], // too many connections
  ...[1021, 1114], // no space
  ...[1047, 1053, 1290, 1836], // starting, stopping, or read-only after a failover
  ...[1158, 1159, 1160, 1161, 1317, 1927, 4031], // a broken, killed or idle connection
  ...[1205, 1213, 1969, 3024], // a deadlock, or a timeout of a lock or statement
  ...[1412, 1615], // a table changed under the statement
])

/** Not 1364 or 1526: a column without a default, or a missing partition, refuses the following rows too. */
const RECORD_ERRORS = new Set([
  ...[1048, 1062, 1586, 1216, 1217, 1451, 1452, 3819, 4025], // a constraint
  ...[1153, 1264, 1265, 1406, 1690], // too large
  ...[1292, 1365, 1366, 1367, 1416, 3140, 3157], // not a value of its type
  ...[1300, 3854, 3988], // not in its character set
])
/** A trigger's SIGNAL, whose SQLSTATE says whether it is about the row. */
const SIGNALLED = 1644
/** As for a user who may select only some of the columns. */
const TABLE_ACCESS_DENIED = 1142

const DECIMAL_SCALE_MAX = 30
const ESCAPES: Readonly<Record<string, string>> = { 0: '\0', n: '\n', r: '\r', Z: '\x1a' }

const decimalType = (scale: number): string =>
  `DECIMAL(65, ${Math.min(Math.max(scale, 0), DECIMAL_SCALE_MAX)})`

/** The catalog prints a question mark for a character of four bytes. */
function decodeString(text: string): string | null {
  if (text.includes('?')) return null
  return text.replace(/''|\\(.)/gs, (_, escaped = "'") => ESCAPES[escaped] ?? escaped)
}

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
    const { errno = 0, sqlState = '' } = error as { errno?: number; sqlState?: string }
    if (errno < 1000) return null
    const message = `${error.message.replace(/(entry|value:?|string) '.*'( for | from |$)/s, '$1$2')} (error ${errno})`
    if (TRANSIENT_ERRORS.has(errno)) return { blame: 'transient', message }
    const isOfRecord = errno === SIGNALLED ? /^2[23]/.test(sqlState) : RECORD_ERRORS.has(errno)
    return { blame: isOfRecord ? 'record' : 'setup', message }
  },

  quote: (identifier) => `\`${identifier.replaceAll('`', '``')}\``,

  /** MySQL compares a number with text as two doubles, which confuses neighbouring ids above 2^53. */
  placeholder(_position, exactAs) {
    const logical = logicalTypeOf(exactAs)
    if (logical?.kind === 'decimal') return `CAST(? AS ${decimalType(logical.scale)})`
    return logical === null && exactAs?.type === 'int64' ? 'CAST(? AS SIGNED)' : '?'
  },

  /** Hexadecimal does not depend on NO_BACKSLASH_ESCAPES. The default of a TEXT column must be an expression. */
  literal(value) {
    if (typeof value === 'number' || typeof value === 'boolean') return String(value)
    const bytes = `X'${Buffer.from(value).toString('hex')}'`
    // MariaDB would store `_utf8mb4 X'…'` as a string, without escaping its quotes.
    return typeof value === 'string' ? `(CONVERT(${bytes} USING utf8mb4))` : `(${bytes})`
  },

  listTables: (session, schemaPattern) =>
    session.query(
      `SELECT table_schema, table_name, table_type = 'VIEW' FROM information_schema.tables
       WHERE table_schema ${schemaPattern === null ? '= DATABASE()' : 'LIKE ?'} ORDER BY 1, 2`,
      schemaPattern === null ? [] : [schemaPattern],
    ),

  /** MariaDB prints a default as an expression. MySQL prints a constant without quotes, and marks the others. */
  describeTable: async (session, { schema, name }) =>
    tableColumnsOf(
      await session.query(
        `SELECT column_name, is_nullable = 'YES', extra LIKE '%auto_increment%', column_key = 'PRI', column_type,
           CASE WHEN column_type = 'bit(1)' THEN ELT(FIELD(column_default, 'b''0''', 'b''1'''), 'false', 'true')
             WHEN VERSION() LIKE '%MariaDB%' THEN column_default
             WHEN extra NOT LIKE '%DEFAULT_GENERATED%' THEN QUOTE(column_default) END,
           collation_name
         FROM information_schema.columns WHERE table_schema = COALESCE(?, DATABASE()) AND table_name = ?
         ORDER BY ordinal_position`,
        [schema, name],
      ),
      decodeString,
    ),

  /** MySQL's catalog caches the counter for a day, so this reads the table's definition. */
  async describeCounter(session, table, column) {
    const columns = await mysqlDialect.describeTable(session, table)
    if (
      !columns.some(
        ({ name, isAutoIncrement }) => isAutoIncrement && name.toLowerCase() === column.toLowerCase(),
      )
    )
      return { next: null, files: null }
    const rows = await session.query(`SHOW CREATE TABLE ${quoteTable(mysqlDialect, table)}`).then(
      (result) => result.rows,
      (error: { errno?: number }) => {
        if (error.errno === TABLE_ACCESS_DENIED) return []
        throw error
      },
    )
    const [, next] = /^\) ENGINE=\w+ AUTO_INCREMENT=(\d+)/m.exec(String(rows[0]?.[1])) ?? []
    return { next: next === undefined ? null : BigInt(next), files: null }
  },

  nowQuery: 'SELECT UTC_TIMESTAMP(6)',

  columnTypeFor(schema, isKey) {
    const logical = logicalTypeOf(schema)
    if (logical?.kind === 'decimal') return decimalType(logical.scale)
    if (logical?.kind === 'date') return 'DATE'
    if (logical)
      return `${logical.kind === 'time' ? 'TIME' : 'DATETIME'}(${logical.unit === 'millis' ? 3 : 6})`
    if (isKey && schema.type === 'string') return 'VARCHAR(255)'
    if (isKey && schema.type === 'bytes') return 'VARBINARY(255)'
    return TYPES[schema.type] ?? null
  },

  /** MyISAM, Aria and MEMORY are not. A view has no engine. */
  async isTransactional(session, { schema, name }) {
    const { rows } = await session.query(
      `SELECT 1 FROM information_schema.tables JOIN information_schema.engines USING (engine)
       WHERE table_schema = COALESCE(?, DATABASE()) AND table_name = ? AND transactions = 'NO'`,
      [schema, name],
    )
    return rows.length === 0
  },

  /** The default collation takes "a" and "A" as one key, and utf8mb4_bin, which is all that MySQL 5.7 has, "a" and "a ". */
  async keyCollationClause(session) {
    const { rows } = await session.query(
      `SELECT collation_name FROM information_schema.collations
       WHERE collation_name IN ('utf8mb4_0900_bin', 'utf8mb4_nopad_bin') ORDER BY 1 DESC`,
    )
    return ` COLLATE ${rows[0]?.[0] ?? 'utf8mb4_bin'}`
  },

  tableOptions: ' CHARACTER SET utf8mb4',

  upsertClause: (keys, others) =>
    `ON DUPLICATE KEY UPDATE ${(others.length > 0 ? others : keys).map((name) => `${name} = VALUES(${name})`).join(', ')}`,
}
