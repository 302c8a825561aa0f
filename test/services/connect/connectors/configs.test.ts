/** What the connectors decide without a server. `test/integration/connectors` has the rest. */
import { describe, expect, it } from 'vitest'
import { instantOf, timeZone } from '../../../../src/services/common/java/time-zone.ts'
import { validateConfig } from '../../../../src/services/connect/api/index.ts'
import { elasticsearchConfig } from '../../../../src/services/connect/connectors/elasticsearch/config.ts'
import { parseJdbcUrl } from '../../../../src/services/connect/connectors/jdbc/database/url.ts'
import { sinkConfig } from '../../../../src/services/connect/connectors/jdbc/sink/config.ts'
import { sourceConfig } from '../../../../src/services/connect/connectors/jdbc/source/config.ts'
import { IdHorizon } from '../../../../src/services/connect/connectors/jdbc/source/id-horizon.ts'
import { s3Config } from '../../../../src/services/connect/connectors/s3/config.ts'
import { TestClock } from '../test-clock.ts'

describe('JDBC URLs', () => {
  it.each([
    [
      'jdbc:mysql://db/shop?user=u&password=p%26#1',
      { port: 3306, user: 'u', password: 'p&#1', tlsMode: 'preferred' },
    ],
    [
      'jdbc:mysql://db:1/shop?useSSL=false&allowPublicKeyRetrieval=true&serverTimezone=UTC',
      { tlsMode: 'disabled' },
    ],
    ['jdbc:mysql://db/shop?useSSL=true', { tlsMode: 'required' }],
    ['jdbc:mysql://db/shop?useSSL=true&verifyServerCertificate=true', { tlsMode: 'verify-ca' }],
    ['jdbc:mariadb://db/shop', { tlsMode: 'preferred', socketTimeoutMs: null }],
    ['jdbc:mariadb://db/shop?useSsl=true&socketTimeout=0', { tlsMode: 'verify-full', socketTimeoutMs: 0 }],
    ['jdbc:mariadb://db/shop?useSsl=true&trustServerCertificate=true', { tlsMode: 'required' }],
    ['jdbc:mariadb://db/shop?useSsl=true&verifyServerCertificate=false', { tlsMode: 'required' }],
    ['jdbc:mariadb://db/shop?useSsl=true&disableSslHostnameVerification=true', { tlsMode: 'verify-ca' }],
    ['jdbc:mariadb://db/shop?serverSslCert=ca.pem', { tlsMode: 'verify-full' }],
    [
      'jdbc:mariadb://db/shop?sslMode=true&trustStore=file:t&keyStore=k',
      { tlsMode: 'verify-full', tlsStores: { 'ssl.truststore.location': 't', 'ssl.keystore.location': 'k' } },
    ],
    ['jdbc:mysql://db/shop?permitMysqlScheme&useSsl=true', { tlsMode: 'verify-full' }],
    ['jdbc:mariadb://db/shop?sslMode=VERIFY_IDENTITY', { dialect: 'mysql', tlsMode: 'verify-full' }],
    ['jdbc:postgresql://[::1]:5433/a%20b?currentSchema=s', { host: '::1', database: 'a b', searchPath: 's' }],
    ['jdbc:postgresql://db/shop?ssl&socketTimeout=2', { tlsMode: 'verify-full', socketTimeoutMs: 2000 }],
    ['jdbc:postgresql://db/shop?sslrootcert=ca.pem', { tlsMode: 'verify-ca' }],
    ['jdbc:postgresql://db/shop?sslrootcert=ca.pem&sslmode=verify-full', { tlsMode: 'verify-full' }],
    [
      'postgres://a%40:b@db/?connectTimeout=3',
      { port: 5432, user: 'a@', password: 'b', connectTimeoutMs: 3000 },
    ],
    [
      'jdbc:postgresql:///shop',
      {
        host: 'localhost',
        user: undefined,
        connectTimeoutMs: 10_000,
        tlsMode: 'preferred',
        tlsIdentity: null,
        allowsPublicKeyRetrieval: false,
      },
    ],
    [
      'jdbc:postgresql://db/?ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory',
      { tlsMode: 'required' },
    ],
    [
      'jdbc:postgresql://db/?sslcert=c&sslkey=k&sslpassword=p',
      { tlsMode: 'required', tlsIdentity: { cert: 'c', key: 'k', passphrase: 'p' } },
    ],
    [
      'jdbc:mysql://db/?requireSSL=yes&socketTimeout=5',
      { tlsMode: 'required', socketTimeoutMs: 5, allowsPublicKeyRetrieval: false },
    ],
    [
      'jdbc:mysql://db/?useSSL=no&verifyServerCertificate=true&allowPublicKeyRetrieval',
      { tlsMode: 'disabled', allowsPublicKeyRetrieval: true },
    ],
    [
      'jdbc:mysql://db/?clientCertificateKeyStoreUrl=file:///k',
      { tlsMode: 'required', tlsStores: { 'ssl.keystore.location': '/k' } },
    ],
    [
      'jdbc:mysql://db/?serverSslCert=ca.pem',
      { tlsMode: 'verify-ca', tlsStores: { 'ssl.truststore.location': 'ca.pem' } },
    ],
  ])('reads %s', (url, expected) => expect(parseJdbcUrl(url)).toMatchObject(expected))

  it.each([
    ['jdbc:oracle:thin:u/secret@db', 'expected jdbc:mysql'],
    ['jdbc:mysql://a,b/shop', 'several hosts'],
    ['jdbc:mysql://db:port/shop?password=secret', 'malformed'],
    ['jdbc:mysql://db/shop?sslMode=VERIFY', 'sslmode must be'],
    ['jdbc:mysql://db/shop?trustServerCertificate=true', 'is not supported'],
    ['jdbc:mysql://db/shop?useSSL=ture', 'true or false'],
    ['jdbc:mysql://db/shop?allowLoadLocalInfile=true', 'allowLoadLocalInfile is not supported'],
    ['jdbc:mysql://db/shop?password=top&secret', 'not supported'],
    ['jdbc:mysql://db/shop?password=top&secret1=x', 'one of the parameters'],
    ['jdbc:mysql://db/shop?socketTimeout=-1', 'must be an integer'],
    ['jdbc:mysql://db/shop?zeroDateTimeBehavior=round', 'must be EXCEPTION or'],
    ['jdbc:postgresql://db/shop?zeroDateTimeBehavior=exception', 'is not supported'],
    ['jdbc:postgresql://db/shop?sslcert=c', 'must be set together'],
    ['jdbc:postgresql://db/shop?sslfactory=com.example.Factory', 'names a Java class'],
    ['jdbc:postgresql://db/shop?sslmode=disable&sslrootcert=ca.pem', 'disables TLS'],
    ['jdbc:postgresql://db/shop?channelBinding=require', 'channelBinding is not supported'],
  ])('refuses %s', (url, reason) => {
    expect(() => parseJdbcUrl(url)).toThrow(reason)
    expect(() => parseJdbcUrl(url)).not.toThrow('secret')
  })
})

describe('configs', () => {
  const jdbc = {
    'connection.url': 'jdbc:mysql://db/shop',
    'connection.user': 'u',
    'connection.attempts': '3',
  }
  const valid = {
    source: [sourceConfig, { ...jdbc, mode: 'bulk' }],
    sink: [sinkConfig, jdbc],
    search: [elasticsearchConfig, { 'connection.url': 'http://es:9200', 'type.name': '_doc' }],
    s3: [
      s3Config,
      {
        's3.bucket.name': 'lake',
        'flush.size': '1',
        'format.class': 'io.confluent.connect.s3.format.avro.AvroFormat',
        'storage.class': 'io.confluent.connect.s3.storage.S3Storage',
      },
    ],
  }

  it.each([
    ['source', { 'max.buffer.size': '0', 'poll.linger.ms': '100', 'dialect.name': 'GenericDatabaseDialect' }],
    ['source', { 'date.calendar.system': 'PROLEPTIC_GREGORIAN', 'connection.useBulkStmts': 'false' }],
    ['sink', { 'mssql.use.merge.holdlock': 'true', 'timestamp.precision.mode': 'microseconds' }],
    ['sink', { 'date.timezone': 'DB_TIMEZONE' }],
  ])('of the JDBC %s accept %j, which changes no result', (name, own) => {
    const [definition, base] = valid[name]
    expect([...validateConfig(definition, { ...base, ...own }).problems]).toEqual([])
  })

  it.each([
    ['source', { mode: 'timestamp' }, 'timestamp.column.name'],
    ['source', { query: 'SELECT 1', 'topic.prefix': 't', 'table.whitelist': 'a' }, 'query'],
    ['source', { query: 'SELECT 1' }, 'topic.prefix'],
    ['source', { query: 'SELECT 1', 'topic.prefix': 't', mode: 'incrementing' }, 'incrementing.column.name'],
    ['source', { 'incrementing.column.mapping': 'id' }, 'incrementing.column.mapping'],
    ['source', { 'timestamp.columns.mapping': '(:at' }, 'timestamp.columns.mapping'],
    ['source', { 'table.types': 'TABLE,INDEX' }, 'table.types'],
    ['source', { 'connection.user': '' }, 'connection.user'],
    ['sink', { 'pk.mode': 'kafka', 'pk.fields': 'a,b' }, 'pk.fields'],
    ['sink', { 'table.name.format': '' }, 'table.name.format'],
    ['search', { 'connection.url': '' }, 'connection.url'],
    ['search', { 'connection.url': 'es:9200' }, 'connection.url'],
    ['search', { 'connection.url': 'http://u:p@es' }, 'connection.url'],
    ['search', { 'connection.username': 'u' }, 'connection.username'],
    ['s3', { 'store.url': 'http://u:p@store' }, 'store.url'],
    ['s3', { 'store.url': 'http://store:port' }, 'store.url'],
    ['s3', { 'aws.access.key.id': 'a' }, 'aws.access.key.id'],
    ['s3', { 's3.sse.kms.key.id': 'k' }, 's3.sse.kms.key.id'],
    ['s3', { 's3.compression.type': 'gzip' }, 's3.compression.type'],
    ['s3', { 'partitioner.class': 'FieldPartitioner' }, 'partition.field.name'],
    ['s3', { 'partitioner.class': 'TimeBasedPartitioner', 'partition.duration.ms': '1' }, 'path.format'],
    [
      's3',
      { 'partitioner.class': 'TimeBasedPartitioner', 'partition.duration.ms': '0', 'path.format': 'HH' },
      'partition.duration.ms',
    ],
    ['source', { 'query.suffix': 'LIMIT 1' }, 'query.suffix'],
    ['source', { 'db.timezone': 'Mars/Olympus' }, 'db.timezone'],
    ['source', { 'connection.sslmode': 'maybe' }, 'connection.url'],
    ['sink', { 'insert.mode': 'upsert' }, 'pk.mode'],
    ['sink', { 'delete.enabled': 'true', 'pk.mode': 'kafka' }, 'delete.enabled'],
    ['search', { 'elastic.security.protocol': 'SSL' }, 'connection.url'],
    ['search', { 'elastic.https.ssl.truststore.location': 'ca.pem' }, 'connection.url'],
    ['search', { 'data.stream.type': 'logs' }, 'data.stream.type'],
    ['s3', { 'schema.compatibility': 'BACKWARD' }, 'schema.compatibility'],
    ['s3', { 'partitioner.class': 'com.example.FieldPartitioner' }, 'partitioner.class'],
    ['s3', { 'path.format': 'YYYY/MMMM' }, 'path.format'],
    ['s3', { 'topics.dir': '../other-bucket' }, 'topics.dir'],
  ])('the %s refuses %j', (name, change, key) => {
    const [definition, properties] = valid[name]
    expect([...validateConfig(definition, { ...properties, ...change }).problems.keys()]).toEqual([key])
  })

  it.each([
    ['source', { mode: 'timestamp', 'timestamp.columns.mapping': 'a:b:[c|d]' }],
    ['search', { 'elastic.https.ssl.protocol': 'TLSv1.3', 'elastic.https.ssl.keystore.location': '' }],
    ['search', { 'connection.url': 'https://es', 'elastic.security.protocol': 'SSL' }],
  ])('the %s accepts %j', (name, change) => {
    const [definition, properties] = valid[name]
    expect(validateConfig(definition, { ...properties, ...change }).problems.size).toBe(0)
  })
})

it('settles the gaps below an id once the timeout has passed since it was seen', async () => {
  const clock = new TestClock()
  const transactions = { survey: async () => ({ open: [], atMs: clock.nowMs }) }
  const horizon = new IdHorizon({ clock, transactions, warn() {} }, 100)
  horizon.observe(50n)
  await clock.pass(60)
  horizon.observe(90n)
  await clock.pass(39)
  await horizon.advance(null, 6n)
  expect([horizon.allows(6n, 7n), horizon.allows(6n, 8n)]).toEqual([true, false])
  await clock.pass(1)
  await horizon.advance(null, 6n)
  expect([horizon.allows(6n, 50n), horizon.allows(50n, 52n)]).toEqual([true, false])
})

it.each([
  ['2024-10-27T02:30', '2024-10-27T00:30'],
  ['2024-10-27T03:30', '2024-10-27T02:30'],
  ['2024-03-31T02:30', '2024-03-31T01:30'],
  ['2024-03-31T03:30', '2024-03-31T01:30'],
])('reads %s in Berlin as %s UTC', (wall, utc) => {
  expect(instantOf(Date.parse(`${wall}Z`), timeZone('Europe/Berlin'))).toBe(Date.parse(`${utc}Z`))
})
