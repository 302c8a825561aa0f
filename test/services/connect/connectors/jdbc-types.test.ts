/** Types, errors and sessions of both databases. The column descriptions and errors are those of MySQL 9.6 and PostgreSQL 17. */
import { EventEmitter, once } from 'node:events'
import { createServer } from 'node:net'
import { Readable } from 'node:stream'
import mysql from 'mysql2'
import pg from 'pg'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { logicalTypeOf, parseConfig, schemas } from '../../../../src/services/connect/api/index.ts'
import { Database } from '../../../../src/services/connect/connectors/jdbc/database/database.ts'
import { mysqlDialect } from '../../../../src/services/connect/connectors/jdbc/database/mysql.ts'
import { postgresDialect } from '../../../../src/services/connect/connectors/jdbc/database/postgres.ts'
import { sourceConfig } from '../../../../src/services/connect/connectors/jdbc/source/config.ts'
import { rowMapper } from '../../../../src/services/connect/connectors/jdbc/source/row-mapper.ts'

afterEach(() => vi.restoreAllMocks())

const ADDRESS = { host: '127.0.0.1', database: '', user: 'app', password: '' }
const tls = (mode) => ({ mode, options: {} })
const events = (onLost = () => {}, { signal } = new AbortController()) => ({ onLost, signal })
const describeType = (type) => Object.values(type).join(' ')

describe('a PostgreSQL session', () => {
  /** Replaces the driver's client. `respond` returns the result of a statement. */
  function mockDriver(respond = () => ({}), refuse = () => null) {
    const clients = []
    class Client extends EventEmitter {
      statements = []
      constructor(options) {
        super()
        this.options = options
        clients.push(this)
      }
      connect = async () => (refuse(this.options) ? Promise.reject(new Error(refuse(this.options))) : null)
      query = async (query) =>
        this.statements.push(query.text ?? query) && { fields: [], rows: [], ...respond() }
      end = async () => void this.statements.push('end')
    }
    vi.spyOn(pg, 'Client').mockImplementation(Client)
    return clients
  }

  it.each([
    ['boolean', 16, -1, 'boolean'],
    ['bigint', 20, -1, 'int64'],
    ['time(0)', 1083, 0, 'time 0'],
    ['timestamp', 1114, -1, 'datetime 6'],
    ['timestamptz(3)', 1184, 3, 'instant 3'],
    ['numeric', 1700, -1, 'string'],
    ['numeric(30,4)', 1700, 1966088, 'decimal 30 4'],
    ['numeric(2,-3)', 1700, 133121, 'decimal 2 -3'],
    ['varchar(5)', 1043, 9, 'string'],
  ])('describes %s', async (_, dataTypeID, dataTypeModifier, expected) => {
    mockDriver(() => ({ fields: [{ dataTypeID, dataTypeModifier }] }))
    const session = await postgresDialect.connect(ADDRESS, tls('disabled'), events())
    expect(describeType((await session.query('')).columns[0].type)).toBe(expected)
  })

  it('runs in UTC, leaves numbers as text, ends a cursor with its last rows, and reports a loss', async () => {
    const clients = mockDriver(() => ({ rows: [[1], [2]] }))
    const onLost = vi.fn()
    const session = await postgresDialect.connect(
      { ...ADDRESS, searchPath: 's' },
      tls('disabled'),
      events(onLost),
    )
    await session.openCursor('Q', [])
    for (const count of [2, 3]) await session.fetch(count)
    const [client] = clients
    expect(client.statements.map((sql) => sql.slice(0, 20))).toEqual([
      "SET TimeZone = 'UTC'",
      "SELECT set_config('s",
      'BEGIN READ ONLY',
      'DECLARE sluice NO SC',
      'FETCH 2 FROM sluice',
      'FETCH 3 FROM sluice',
      'COMMIT',
    ])
    const parse = (oid, text) => client.options.types.getTypeParser(oid)(text)
    expect([parse(16, 't'), parse(16, 'f'), parse(17, '\\x00ff'), parse(1700, '1.10')]).toEqual([
      true,
      false,
      Buffer.of(0, 255),
      '1.10',
    ])
    expect([client.options.database, client.options.password()]).toEqual(['app', ''])
    client.emit('error', 'lost')
    expect(onLost).toHaveBeenCalledWith('lost')
  })

  it.each([
    ['disabled', false],
    ['required', { rejectUnauthorized: false }],
    ['verify-ca', { rejectUnauthorized: true, checkServerIdentity: expect.any(Function) }],
    ['verify-full', { rejectUnauthorized: true }],
  ])('checks the certificate as the mode %s says', async (mode, ssl) => {
    const clients = mockDriver()
    await postgresDialect.connect(ADDRESS, tls(mode), events())
    expect(clients[0].options.ssl).toEqual(ssl && { ...clients[0].options.ssl, ...ssl })
    expect(Boolean(clients[0].options.ssl.checkServerIdentity)).toBe(mode === 'verify-ca')
  })

  it.each([
    ['preferred', 'The server does not support SSL connections', true],
    ['required', 'The server does not support SSL connections', false],
    ['preferred', 'certificate has expired', false],
  ])('in mode %s, after "%s", falls back to plain text: %s', async (mode, message, fallsBack) => {
    const clients = mockDriver(undefined, ({ ssl }) => ssl && message)
    const [{ status }] = await Promise.allSettled([postgresDialect.connect(ADDRESS, tls(mode), events())])
    expect([status === 'fulfilled', clients[0].statements]).toEqual([fallsBack, ['end']])
  })
})

describe('a MySQL session', () => {
  /** Replaces the driver's connection. The session opens its own socket, so a server must listen. */
  async function mockDriver({ fields = [], rows = [], refuse = () => null, settings = {} } = {}) {
    const variables = Object.entries({ max_allowed_packet: '1024', ...settings })
    const statements = []
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    const connections = []
    onTestFinished(() => {
      for (const { options } of connections) options.stream.destroy()
      server.close()
    })
    vi.spyOn(mysql, 'createConnection').mockImplementation((options) => {
      const calls = []
      const respond = (kind) => async (sql) => {
        statements.push(sql)
        calls.push(`${kind} ${sql.slice(0, 9)}`)
        return sql.startsWith('SHOW') ? [variables, []] : [rows, fields]
      }
      const connect = async () => (refuse(options) ? Promise.reject({ code: refuse(options) }) : null)
      const stream = () => {
        const readable = Readable.from(rows)
        queueMicrotask(() => readable.emit('fields', fields))
        return readable
      }
      const connection = Object.assign(new EventEmitter(), {
        options,
        calls,
        promise: () => ({ connect, query: respond('query'), execute: respond('execute') }),
        execute: () => ({ stream }),
        destroy: () => calls.push('destroy'),
      })
      return connections[connections.push(connection) - 1]
    })
    const connect = (mode, ...given) =>
      mysqlDialect.connect({ ...ADDRESS, port: server.address().port }, tls(mode), events(...given))
    return { connections, connect, statements }
  }

  it('overrides the inherited settings that change results', async () => {
    const settings = {
      tx_isolation: 'READ-UNCOMMITTED',
      sql_auto_is_null: 'OFF',
      system_versioning_asof: '2020-01-01',
      max_statement_time: '0.500000',
      idle_transaction_timeout: '0',
    }
    const { connect, statements } = await mockDriver({ settings })
    await connect('disabled')
    expect(statements[0]).toContain('sql_select_limit = 18446744073709551615')
    expect(statements.slice(2)).toEqual([
      "SET SESSION tx_isolation = 'READ-COMMITTED'",
      'SET SESSION system_versioning_asof = DEFAULT',
      'SET SESSION max_statement_time = 0',
    ])
  })

  it.each([
    ['TINYINT', [1, 0, 4, 0], 'int8'],
    ['TINYINT UNSIGNED', [1, 32, 3, 0], 'int16'],
    ['YEAR', [13, 96, 4, 0], 'int16'],
    ['SMALLINT', [2, 0, 6, 0], 'int16'],
    ['SMALLINT UNSIGNED', [2, 32, 5, 0], 'int32'],
    ['MEDIUMINT UNSIGNED', [9, 32, 8, 0], 'int32'],
    ['INT', [3, 0, 11, 0], 'int32'],
    ['INT UNSIGNED', [3, 32, 10, 0], 'int64'],
    ['BIGINT', [8, 0, 20, 0], 'int64'],
    ['BIGINT UNSIGNED', [8, 32, 20, 0], 'decimal 20 0'],
    ['BIGINT UNSIGNED AUTO_INCREMENT', [8, 16931, 20, 0], 'int64'],
    ['FLOAT', [4, 0, 12, 31], 'float32'],
    ['DOUBLE', [5, 0, 22, 31], 'float64'],
    ['DECIMAL(30,4)', [246, 0, 32, 4], 'decimal 30 4'],
    ['DECIMAL(5,0)', [246, 0, 6, 0], 'decimal 5 0'],
    ['DECIMAL(5,2) UNSIGNED', [246, 32, 6, 2], 'decimal 5 2'],
    ['DATE', [10, 128, 10, 0], 'date'],
    ['TIME(3)', [11, 128, 14, 3], 'time 3'],
    ['DATETIME', [12, 128, 19, 0], 'datetime 0'],
    ['TIMESTAMP(6)', [7, 128, 26, 6], 'instant 6'],
    ['BIT(1)', [16, 32, 1, 0], 'boolean'],
    ['BIT(9)', [16, 32, 9, 0], 'bytes'],
    ['JSON', [245, 144, 4294967295, 0], 'string'],
    ['VARCHAR(5)', [253, 0, 20, 0, 255], 'string'],
    ['BLOB', [252, 144, 65535, 0], 'bytes'],
    ['POINT', [255, 144, 4294967295, 0], 'bytes'],
  ])('describes %s', async (_, [columnType, flags, columnLength, decimals, characterSet = 63], expected) => {
    const { connect } = await mockDriver({
      fields: [{ name: 'c', columnType, flags, columnLength, decimals, characterSet }],
    })
    const { columns } = await (await connect('disabled')).query('SELECT')
    expect(describeType(columns[0].type)).toBe(expected)
  })

  it('prepares statements with values, streams a cursor, and reports a loss', async () => {
    const { connections, connect } = await mockDriver({
      fields: [{ name: 'c', columnType: 3 }],
      rows: [[1], [2], [3]],
    })
    const onLost = vi.fn()
    const closing = new AbortController()
    const session = await connect('disabled', onLost, closing)
    await session.query('BEGIN')
    await session.query('INSERT', [1])
    await expect(session.query('INSERT', ['é'.repeat(512)])).rejects.toMatchObject({ errno: 1153 })
    await session.openCursor('SELECT', [])
    expect([await session.fetch(2), (await session.fetch(2)).rows]).toEqual([
      { columns: [{ name: 'c', type: { kind: 'int32' } }], rows: [[1], [2]] },
      [[3]],
    ])
    const [connection] = connections
    connection.emit('error', 'lost')
    closing.abort()
    expect(connection.calls).toEqual([
      'query SET NAMES',
      'query SHOW SESS',
      'query BEGIN',
      'execute INSERT',
      'destroy',
    ])
    expect([onLost.mock.calls, connection.options.stream.destroyed, connection.options.flags]).toEqual([
      [['lost']],
      true,
      ['-LOCAL_FILES'],
    ])
  })

  it.each([
    ['required', { rejectUnauthorized: false, verifyIdentity: false }],
    ['verify-ca', { rejectUnauthorized: true, verifyIdentity: false }],
    ['verify-full', { rejectUnauthorized: true, verifyIdentity: true }],
  ])('checks the certificate as the mode %s says', async (mode, ssl) => {
    const { connections, connect } = await mockDriver()
    await connect(mode)
    expect(connections[0].options).toMatchObject({ ssl, stream: { _host: '127.0.0.1' } })
  })

  it.each([
    ['preferred', 'HANDSHAKE_NO_SSL_SUPPORT', true],
    ['required', 'HANDSHAKE_NO_SSL_SUPPORT', false],
    ['preferred', 'HANDSHAKE_SSL_ERROR', false],
  ])('in mode %s, after %s, falls back to plain text: %s', async (mode, code, fallsBack) => {
    const { connections, connect } = await mockDriver({ refuse: ({ ssl }) => ssl && code })
    const [{ status }] = await Promise.allSettled([connect(mode)])
    expect([status === 'fulfilled', connections[0].calls]).toEqual([fallsBack, ['destroy']])
  })
})

describe('the dialects', () => {
  it.each([
    [1062, '23000', "Duplicate entry '1' for key 'e.PRIMARY'", 'record Duplicate entry (error 1062)'],
    [
      1292,
      '22007',
      "Incorrect date value: 'secret' for column 'd' at row 1",
      "record Incorrect date value: for column 'd' at row 1 (error 1292)",
    ],
    [3819, 'HY000', 'Check constraint', 'record Check constraint (error 3819)'],
    [1146, '42S02', 'No table', 'setup No table (error 1146)'],
    [1052, '23000', 'Ambiguous column', 'setup Ambiguous column (error 1052)'],
    [1364, 'HY000', 'No default', 'setup No default (error 1364)'],
    [1644, '45000', 'Maintenance', 'setup Maintenance (error 1644)'],
    [1644, '23000', 'Too old', 'record Too old (error 1644)'],
    [1290, 'HY000', 'Read-only', 'transient Read-only (error 1290)'],
    [-111, undefined, 'connect ECONNREFUSED', null],
  ])("classify MySQL's error %i, without values", (errno, sqlState, message, expected) => {
    const failure = mysqlDialect.classify({ errno, sqlState, message })
    expect(failure && describeType(failure)).toBe(expected)
  })

  it.each([
    ['22007', 'invalid input syntax for type date: "secret"', 'record invalid input syntax for type date'],
    ['23505', 'violates "e_pkey"', 'record violates "e_pkey"'],
    ['21000', 'a second time', 'record a second time'],
    ['42P01', 'no relation', 'setup no relation'],
    ['2200H', 'sequence at its end', 'setup sequence at its end'],
    ['P0001', 'maintenance', 'setup maintenance'],
    ['53400', 'temp_file_limit', 'setup temp_file_limit'],
    ['54000', 'wraparound', 'setup wraparound', 'GetNewTransactionId'],
    ['54000', 'index row size', 'record index row size', '_bt_check_third_page'],
    ['23514', 'no partition', 'setup no partition', 'ExecFindPartition'],
    ['25006', 'read-only', 'transient read-only'],
  ])("classify PostgreSQL's error %s, without values", (code, message, expected, routine?) => {
    expect(describeType(postgresDialect.classify({ code, message, routine, severity: 'ERROR' }))).toBe(
      `${expected} (SQLSTATE ${code})`,
    )
  })

  it.each([
    [schemas.string(), false, 'LONGTEXT', 'TEXT'],
    [schemas.string(), true, 'VARCHAR(255)', 'TEXT'],
    [schemas.bytes(), false, 'LONGBLOB', 'BYTEA'],
    [schemas.bytes(), true, 'VARBINARY(255)', 'BYTEA'],
    [schemas.int8(), true, 'TINYINT', 'SMALLINT'],
    [schemas.decimal(2), false, 'DECIMAL(65, 2)', 'NUMERIC'],
    [schemas.decimal(-2), false, 'DECIMAL(65, 0)', 'NUMERIC'],
    [schemas.decimal(31), false, 'DECIMAL(65, 30)', 'NUMERIC'],
    [schemas.date(), false, 'DATE', 'DATE'],
    [schemas.time(), false, 'TIME(3)', 'TIME'],
    [schemas.timestamp('micros'), false, 'DATETIME(6)', 'TIMESTAMP'],
    [schemas.array(schemas.int32()), false, null, 'INTEGER[]'],
    [schemas.array(schemas.struct([])), false, null, null],
  ])('create a column of $2 or $3', (schema, isKey, ...types) => {
    expect([mysqlDialect, postgresDialect].map((dialect) => dialect.columnTypeFor(schema, isKey))).toEqual(
      types,
    )
  })

  it('quote names and defaults, and compare large numbers exactly in MySQL', () => {
    expect([mysqlDialect.quote('a`b'), postgresDialect.quote(`${'a'.repeat(62)}"`)]).toEqual([
      '`a``b`',
      `"${'a'.repeat(62)}"""`,
    ])
    expect(() => postgresDialect.quote('')).toThrow('1 to 63 bytes')
    expect([1.5, true, "'", Buffer.of(1)].map(mysqlDialect.literal)).toEqual([
      '1.5',
      'true',
      "(CONVERT(X'27' USING utf8mb4))",
      "(X'01')",
    ])
    expect(postgresDialect.literal(Buffer.of(1))).toBe("E'\\\\x01'")
    const compared = [schemas.int64(), schemas.decimal(2), schemas.timestamp(), schemas.int32(), undefined]
    expect(compared.map((schema) => mysqlDialect.placeholder(1, schema))).toEqual([
      'CAST(? AS SIGNED)',
      'CAST(? AS DECIMAL(65, 2))',
      '?',
      '?',
      '?',
    ])
    expect([['v'], []].map((others) => mysqlDialect.upsertClause(['k'], others))).toEqual(
      ['v', 'k'].map((name) => `ON DUPLICATE KEY UPDATE ${name} = VALUES(${name})`),
    )
  })

  it.each([
    ["'it\\'s\\n\\\\'", "it's\n\\"],
    ["'it''s'", "it's"],
    ['-1.50', '-1.50'],
    ["'?'", null],
    ['NULL', null],
    ['current_timestamp()', null],
    ["concat('a','b')", null],
  ])('read the default %s of a column in MySQL or MariaDB', async (printed, defaultText) => {
    const session = { query: async () => ({ rows: [['c', 0, 0, 0, 'text', printed, null]] }) }
    expect(await mysqlDialect.describeTable(session, {})).toMatchObject([{ defaultText }])
  })

  it("list the URL's database in MySQL, unless a pattern selects others", async () => {
    const session = { query: async (sql, values) => [/table_schema (=|LIKE) \S+/.exec(sql)[0], values] }
    expect(await mysqlDialect.listTables(session, null)).toEqual(['table_schema = DATABASE()', []])
    expect(await mysqlDialect.listTables(session, 's%')).toEqual(['table_schema LIKE ?', ['s%']])
  })
})

describe('rows', () => {
  const MYSQL = { 'connection.url': 'jdbc:mysql://db/shop' }
  const decimal = (precision, scale) => ({ kind: 'decimal', precision, scale })
  const timed = (kind, fractionDigits) => ({ kind, fractionDigits })
  const numeric = (mapping) => ({ 'numeric.mapping': mapping })
  const granular = (granularity) => ({ 'timestamp.granularity': granularity })
  const AT = '1969-12-31 23:59:59.123456'

  function read(type, value, own, defaultText = null) {
    const config = parseConfig(sourceConfig, {
      'connection.url': 'jdbc:postgresql://db/shop',
      'connection.user': 'u',
      mode: 'bulk',
      ...own,
    })
    const database = new Database(config, { properties: {}, signal: new AbortController().signal })
    const { schema, toStruct } = rowMapper(
      't',
      [{ name: 'c', type }],
      [{ name: 'c', defaultText }],
      database,
      config,
    )
    const [{ schema: field }] = schema.fields
    if (defaultText !== null) return field.defaultValue === undefined ? 'none' : String(field.defaultValue)
    const { c } = toStruct([value])
    return `${describeType(logicalTypeOf(field) ?? [field.type])}${field.optional ? '?' : ''}: ${c}${typeof c === 'bigint' ? 'n' : ''}`
  }

  it.each([
    [{ kind: 'boolean' }, Buffer.of(1), {}, 'boolean: true'],
    [{ kind: 'boolean' }, Buffer.of(0), {}, 'boolean: false'],
    [{ kind: 'float64' }, '1e3', {}, 'float64: 1000'],
    [{ kind: 'bytes' }, Buffer.from('a'), {}, 'bytes: a'],
    [decimal(2, 0), '12', {}, 'decimal 0 2: 12'],
    [decimal(2, 0), '12', { ...MYSQL, ...numeric('best_fit') }, 'decimal 0 2: 12'],
    [decimal(2, 0), '12', numeric('precision_only'), 'int8: 12'],
    [decimal(3, 0), '12', numeric('precision_only'), 'int16: 12'],
    [decimal(2, -2), '1200', numeric('precision_only'), 'int16: 1200'],
    [decimal(5, 0), '12', numeric('precision_only'), 'int32: 12'],
    [decimal(9, 0), '12', numeric('precision_only'), 'int32: 12'],
    [decimal(18, 0), '12', numeric('precision_only'), 'int64: 12n'],
    [decimal(19, 0), '12', numeric('best_fit_eager_double'), 'decimal 0 19: 12'],
    [decimal(5, 2), '1.50', numeric('precision_only'), 'decimal 2 5: 1.50'],
    [decimal(18, 2), '1.50', numeric('best_fit'), 'float64: 1.5'],
    [decimal(19, 2), '1.50', numeric('best_fit'), 'decimal 2 19: 1.50'],
    [decimal(19, 2), '1.50', numeric('best_fit_eager_double'), 'float64: 1.5'],
    [{ kind: 'date' }, '0999-02-28', { 'db.timezone': 'Asia/Tokyo' }, 'date days: 0999-02-28T00:00:00.000Z'],
    [timed('time', 3), '01:02:03.4', {}, 'time millis: 1970-01-01T01:02:03.400Z'],
    [timed('time', 4), '-25:00:00.0001', {}, 'time micros: 1969-12-30T22:59:59.999900Z'],
    [
      timed('time', 6),
      '01:02:03.456789',
      granular('connect_logical'),
      'time millis: 1970-01-01T01:02:03.456Z',
    ],
    [
      timed('datetime', 3),
      '2024-07-01 12:00:00',
      { 'db.timezone': 'Europe/Berlin' },
      'timestamp millis: 2024-07-01T10:00:00.000Z',
    ],
    [
      timed('instant', 4),
      `${AT}+00`,
      { 'db.timezone': 'Europe/Berlin' },
      'timestamp micros: 1969-12-31T23:59:59.123456Z',
    ],
    [timed('instant', 6), AT, granular('connect_logical'), 'timestamp millis: 1969-12-31T23:59:59.123Z'],
    [timed('instant', 6), AT, granular('micros_long'), 'int64: -876544n'],
    [timed('instant', 6), AT, granular('nanos_string'), 'string: -876544000'],
    [timed('instant', 6), AT, granular('micros_iso_datetime_string'), 'string: 1969-12-31T23:59:59.123456'],
    [timed('instant', 6), AT, granular('nanos_iso_datetime_string'), 'string: 1969-12-31T23:59:59.123456000'],
    [
      { kind: 'date' },
      '0000-00-00',
      { 'connection.url': 'jdbc:mysql://db/?zeroDateTimeBehavior=convertToNull' },
      'date days?: null',
    ],
    [
      { kind: 'string' },
      '0000-00-00',
      { 'connection.url': 'jdbc:mysql://db/?zeroDateTimeBehavior=convertToNull' },
      'string: 0000-00-00',
    ],
  ])('of %j with %s and %j become $3', (type, value, configs, expected) => {
    expect(read(type, value, configs)).toBe(expected)
  })

  it.each([
    [{ kind: 'date' }, '0000-00-00', {}, 'zeroDateTimeBehavior=CONVERT_TO_NULL'],
    [{ kind: 'date' }, 'infinity', {}, 'not a date'],
    [{ kind: 'date' }, '0044-03-15 BC', {}, 'not a date'],
    [{ kind: 'date' }, '2026-02-30', {}, 'not a date'],
    [{ kind: 'date' }, '2026-00-05', {}, 'not a date'],
    [timed('datetime', 0), '2026-03-00 01:00:00', {}, 'not a date'],
    [timed('instant', 6), '10000-01-01 00:00:00+00', {}, 'not a date'],
    [decimal(5, 2), 'NaN', {}, 'it is NaN'],
    [decimal(5, 0), 'NaN', numeric('best_fit'), 'it is NaN'],
  ])('of %j refuse %s, and name the column', (type, value, configs, reason) => {
    expect(() => read(type, value, configs)).toThrow(
      expect.objectContaining({ name: 'DataError', column: 'c', message: expect.stringContaining(reason) }),
    )
  })

  it.each([
    ['2024-03-31 01:59:59', '2024-03-31T00:59:59.000Z'],
    ['2024-03-31 03:00:00', '2024-03-31T01:00:00.000Z'],
    ['2024-10-27 02:30:00', '2024-10-27T00:30:00.000Z'],
    ['2024-10-27 23:00:00', '2024-10-27T22:00:00.000Z'],
  ])('read %s on a day on which the offset changes', (value, instant) => {
    expect(read(timed('datetime', 0), value, { 'db.timezone': 'Europe/Berlin' })).toBe(
      `timestamp millis: ${instant}`,
    )
  })

  it.each([
    [{ kind: 'boolean' }, 'false', {}, 'false'],
    [{ kind: 'boolean' }, 'false', { 'column.defaults.enabled': 'false' }, 'none'],
    [{ kind: 'string' }, '', {}, ''],
    [{ kind: 'int32' }, '1.5', {}, 'none'],
    [{ kind: 'float64' }, 'NaN', {}, 'none'],
    [{ kind: 'bytes' }, '0x61', {}, 'none'],
    [decimal(5, 2), '1.5', {}, '1.5'],
    [decimal(5, 2), '1.555', {}, 'none'],
    [{ kind: 'date' }, '0000-00-00', {}, 'none'],
  ])('of %j with the default "%s" and %j have the default "%s"', (type, text, configs, expected) => {
    expect(read(type, null, configs, text)).toBe(expected)
  })
})
