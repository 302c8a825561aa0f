/** The tables, statements and configs that Debezium and Sluice both get. Each value is read by a snapshot and from the binlog. */

const INTEGERS = [
  ['TINYINT', '-128', '127', '0'],
  ['TINYINT UNSIGNED', '0', '255'],
  ['TINYINT(1)', '1', '7'],
  ['BOOLEAN', 'TRUE', 'FALSE'],
  ['SMALLINT', '-32768', '32767'],
  ['SMALLINT UNSIGNED', '0', '65535'],
  ['MEDIUMINT', '-8388608', '8388607'],
  ['MEDIUMINT UNSIGNED', '0', '16777215'],
  ['INT', '-2147483648', '2147483647'],
  ['INT UNSIGNED', '0', '4294967295'],
  ['BIGINT', '-9223372036854775808', '9223372036854775807', '9007199254740993'],
  ['BIGINT UNSIGNED', '0', '9223372036854775807'],
  ['BIT(1)', '1', '0'],
  ['BIT(10)', "b'1000000001'", '2', '0'],
  ['BIT(64)', '18446744073709551615', '258'],
]

const FRACTIONS = [
  ['DECIMAL(10, 2)', '12.34', '-0.01', '0'],
  ['DECIMAL(65, 30)', `-${'9'.repeat(35)}.${'9'.repeat(30)}`, '1234567890.000000001', '0.5'],
  ['DECIMAL', '9999999999', '-1'],
  ['DECIMAL(9, 9) UNSIGNED', '0.000000001'],
  ['FLOAT', '1.1', '-3.4e38', '0'],
  ['DOUBLE', '1.1', '-1.7976931348623157e308', '5e-324'],
]

const TIMES = [
  ['DATE', "'2024-02-29'", "'1000-01-01'", "'9999-12-31'"],
  ['TIME', "'12:34:56'", "'00:00:00'", "'23:59:59'"],
  ['TIME(3)', "'12:34:56.789'", "'00:00:00.001'"],
  ['DATETIME', "'2024-02-29 12:34:56'", "'1000-01-01 00:00:00'", "'9999-12-31 23:59:59'"],
  ['DATETIME(3)', "'2024-02-29 12:34:56.789'", "'1969-12-31 23:59:59.999'"],
  ['TIMESTAMP NULL', "'2024-02-29 12:34:56'", "'2038-01-19 03:14:07'"],
  ['TIMESTAMP(3) NULL', "'2024-02-29 12:34:56.700'", "'2024-02-29 12:34:56'"],
  ['TIMESTAMP(6) NULL', "'2024-02-29 12:34:56.000010'", "'1970-01-02 00:00:00'"],
  ['YEAR', '1901', '2155'],
]

/** Connect's own types cannot hold these. */
const FINE_TIMES = [
  ['TIME', "'-838:59:59'", "'838:59:59'"],
  ['TIME(1)', "'-00:00:01.5'", "'100:00:00.9'"],
  ['TIME(4)', "'-01:00:00.0001'", "'00:00:00.9999'"],
  ['TIME(6)', "'-12:34:56.000001'", "'12:34:56.789012'"],
  ['DATETIME(6)', "'2024-02-29 12:34:56.789012'", "'9999-12-31 23:59:59.999999'", "'1969-12-31 23:59:59.5'"],
]

const TEXTS = [
  ['CHAR(5)', "'ab '", "''"],
  ['CHAR(100)', "'é😀'"],
  ['VARCHAR(20)', "'é😀 \"\\\\ '", "''"],
  ['VARCHAR(300)', "REPEAT('é', 260)"],
  ['VARCHAR(10) CHARACTER SET latin1', "'é€'"],
  ['VARCHAR(10) CHARACTER SET utf16', "'é😀'"],
  ['VARCHAR(10) CHARACTER SET gbk', "'中文'"],
  ['VARCHAR(10) CHARACTER SET cp1251', "'да'"],
  ['VARCHAR(10) COLLATE utf8mb4_bin', "'é'"],
  ['TINYTEXT', "'a'"],
  ['TEXT', "'b\\nc'"],
  ['MEDIUMTEXT', "'d'"],
  ['LONGTEXT', "'e'", "''"],
  ["ENUM('small', 'é', 'a,b')", "'small'", "'é'", "'a,b'"],
  ["SET('a', 'b', 'c')", "'c,a'", "''"],
  ['BINARY(4)', "X'00FF'", "X'01020304'"],
  ['VARBINARY(4)', "X'FBFF00'", "X''"],
  ['TINYBLOB', "X'01'"],
  ['BLOB', "X'02'"],
  ['MEDIUMBLOB', "X'03'"],
  ['LONGBLOB', "X'04'"],
]

const DOCUMENTS = [
  [
    'JSON',
    `'{"b": [1, -70000, 1.0, 2.5e-7, true, null], "aa": {"é": "x\\\\n\\\\"y"}, "c": 9007199254740993}'`,
    `'"text"'`,
    `'[18446744073709551615, {}, [], 1e21]'`,
  ],
  [
    'JSON',
    "JSON_ARRAY(1.50, DATE '2024-02-29', TIMESTAMP '2024-02-29 01:02:03.5', TIME '01:02:03')",
    "'null'",
  ],
  ['POINT', 'POINT(1.5, -2)', "ST_GeomFromText('POINT(1 2)', 3857)"],
  ['GEOMETRY', "ST_GeomFromText('LINESTRING(0 0, 1 1)', 3857)", 'POINT(0, 0)'],
  ['POLYGON', "ST_GeomFromText('POLYGON((0 0, 1 0, 1 1, 0 0))')"],
]

const DEFAULTS = [
  ['INT NOT NULL DEFAULT 7', '1'],
  ['BIGINT DEFAULT -9007199254740993', '1'],
  ['BOOLEAN NOT NULL DEFAULT TRUE', '0'],
  ['BIT(1) DEFAULT 1', '0'],
  ['DECIMAL(6, 2) DEFAULT 1.5', '2'],
  ['DOUBLE DEFAULT 0.25', '2'],
  ["VARCHAR(10) NOT NULL DEFAULT 'it''s'", "'x'"],
  ["ENUM('a', 'b') DEFAULT 'b'", "'a'"],
  ["DATE DEFAULT '2024-02-29'", "'2000-01-01'"],
  ["TIME DEFAULT '01:02:03'", "'00:00:01'"],
  ["DATETIME DEFAULT '2024-02-29 01:02:03'", "'2000-01-01'"],
  ['DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP', "'2000-01-01'"],
  ['TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP', "'2000-01-01'"],
  ['TIMESTAMP(3) NULL DEFAULT CURRENT_TIMESTAMP(3)', "'2000-01-01'"],
  ['DATETIME DEFAULT CURRENT_TIMESTAMP', "'2000-01-01'"],
  ["TIMESTAMP(3) NULL DEFAULT '2024-02-29 01:02:03.5'", "'2000-01-01'"],
  ['TIMESTAMP(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3)', "'2000-01-01'"],
  ["DATETIME NOT NULL DEFAULT '0000-00-00 00:00:00'", "'2000-01-01'"],
  ["BIT(10) DEFAULT b'1000000001'", '0'],
  ["VARBINARY(4) DEFAULT 'ab'", "'c'"],
  ['YEAR DEFAULT 2020', '2000'],
  ['INT DEFAULT (1 + 1)', '5'],
]

const ZERO_DATES = [
  ['DATE', "'0000-00-00'"],
  ['DATE NOT NULL', "'0000-00-00'"],
  ['DATETIME', "'0000-00-00 00:00:00'"],
  ['DATETIME NOT NULL', "'0000-00-00 00:00:00'"],
  ['TIMESTAMP NULL', "'0000-00-00 00:00:00'"],
]

/** A table map lists signs and character sets only for certain types, so a wrong list shifts those of the later columns. */
const MIXED = [
  ['YEAR', '2000'],
  ['BIT(3)', '5'],
  ['POINT', 'POINT(1, 2)'],
  ['JSON', "'1'"],
  ['TINYINT UNSIGNED', '200'],
  ['TINYINT', '-1'],
  ['VARCHAR(5) CHARACTER SET latin1', "'é'"],
  ["ENUM('é', 'b') CHARACTER SET latin1", "'é'"],
  ["SET('é', 'b')", "'é'"],
  ['VARBINARY(5)', "X'FF'"],
  ['VARCHAR(5)', "'é'"],
]

const OWN_TYPES = {
  mysql: [['VECTOR(2)', "STRING_TO_VECTOR('[1.1, -2]')"]],
  mariadb: [['UUID', "'123e4567-e89b-12d3-a456-426655440000'", "'f47ac10b-58cc-4372-a567-0e02b2c3d479'"]],
}

const tablesOf = (flavor: string): Record<string, string[][]> => ({
  integers: INTEGERS,
  fractions: FRACTIONS,
  times: TIMES,
  fine_times: FINE_TIMES,
  texts: TEXTS,
  documents: DOCUMENTS,
  defaults: DEFAULTS,
  zero_dates: ZERO_DATES,
  mixed: [...OWN_TYPES[flavor], ...MIXED],
})

/** A column with fewer values than the longest is NULL in the last rows. */
function insertRows(table: string, columns: string[][], firstId: number): string {
  const count = Math.max(...columns.map((column) => column.length - 1))
  const rows = Array.from({ length: count }, (_, row) =>
    [firstId + row, ...columns.map((column) => column[row + 1] ?? 'NULL')].join(', '),
  )
  return `INSERT INTO ${table} VALUES (${rows.join('), (')})`
}

const SESSION = ["SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES'"]

export const beforeSnapshot = (flavor: string) => [
  ...SESSION,
  'CREATE DATABASE cdc CHARACTER SET utf8mb4',
  'USE cdc',
  ...Object.entries(tablesOf(flavor)).flatMap(([table, columns]) => [
    `CREATE TABLE ${table} (id INT PRIMARY KEY, ${columns.map(([type], index) => `c${index} ${type}`).join(', ')})`,
    insertRows(table, columns, 1),
  ]),
  'CREATE TABLE orders (region CHAR(2), id INT, note VARCHAR(20), secret VARCHAR(20), PRIMARY KEY (id, region))',
  "INSERT INTO orders VALUES ('eu', 1, 'first', 'a')",
  'CREATE TABLE keyless (note VARCHAR(20))',
  "INSERT INTO keyless VALUES ('first')",
  'CREATE TABLE unique_key (id INT NOT NULL, note VARCHAR(20), UNIQUE (id))',
  "INSERT INTO unique_key VALUES (1, 'first')",
  'CREATE TABLE nullable_key (id INT, note VARCHAR(20), UNIQUE (id))',
  "INSERT INTO nullable_key VALUES (1, 'first')",
]

export const LAST_REGION = 'zz'

/** The last statement writes the row that ends a comparison. */
export const afterSnapshot = (flavor: string) => [
  ...SESSION,
  'USE cdc',
  ...Object.entries(tablesOf(flavor)).map(([table, columns]) => insertRows(table, columns, 11)),
  'BEGIN',
  "INSERT INTO orders VALUES ('eu', 2, 'second', 'b'), ('us', 3, NULL, NULL)",
  "UPDATE orders SET note = 'changed' WHERE id < 3",
  "UPDATE keyless SET note = 'changed'",
  'COMMIT',
  'UPDATE orders SET id = 4 WHERE id = 3',
  'DELETE FROM orders WHERE id = 1',
  'DELETE FROM keyless',
  "UPDATE unique_key SET note = 'changed'",
  "UPDATE nullable_key SET note = 'changed'",
  'ALTER TABLE orders ADD total DECIMAL(6, 2) NOT NULL DEFAULT 0 AFTER id, DROP note',
  "INSERT INTO orders VALUES ('eu', 5, 9.90, 'c')",
  'TRUNCATE TABLE keyless',
  'CREATE TABLE added (id BIGINT PRIMARY KEY, flag BOOLEAN)',
  'INSERT INTO added VALUES (1, TRUE)',
  `INSERT INTO orders VALUES ('${LAST_REGION}', 99, 0, NULL)`,
]

const only = (...tables: string[]) => ({ 'table.include.list': tables.map((name) => `cdc.${name}`).join() })

/** By the end of `topic.prefix`. */
export const CONFIGS = {
  plain: { 'database.zeroDateTimeBehavior': 'CONVERT_TO_NULL', 'skipped.operations': 't' },
  text: {
    ...only('fractions', 'integers', 'orders', 'texts', 'times'),
    'decimal.handling.mode': 'string',
    'binary.handling.mode': 'base64',
    'time.precision.mode': 'connect',
    'bigint.unsigned.handling.mode': 'precise',
    'include.schema.changes': false,
    'tombstones.on.delete': false,
  },
  transactions: {
    ...only('fractions', 'keyless', 'orders'),
    'decimal.handling.mode': 'double',
    'provide.transaction.metadata': true,
    'skipped.operations': 'none',
    'column.exclude.list': 'cdc.orders.secret',
    'message.key.columns': 'cdc.keyless:note',
    'include.schema.changes': false,
  },
}
