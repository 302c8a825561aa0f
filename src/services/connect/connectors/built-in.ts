/** The connectors that every worker has. Each is loaded on first use. */
import type { Connector } from '../api/connector.ts'

export interface BuiltInConnector {
  readonly type: Connector['type']
  /** The Java classes that it replaces. The first is the connector's `name`. */
  readonly names: readonly [string, ...string[]]
  load(): Promise<Connector>
}

export const BUILT_IN_CONNECTORS: readonly BuiltInConnector[] = [
  {
    type: 'source',
    names: ['org.apache.kafka.connect.file.FileStreamSourceConnector'],
    load: async () => (await import('./file/source.ts')).fileSource,
  },
  {
    type: 'sink',
    names: ['org.apache.kafka.connect.file.FileStreamSinkConnector'],
    load: async () => (await import('./file/sink.ts')).fileSink,
  },
  {
    type: 'source',
    names: ['io.confluent.connect.jdbc.JdbcSourceConnector'],
    load: async () => (await import('./jdbc/source/connector.ts')).jdbcSource,
  },
  {
    type: 'source',
    names: ['io.debezium.connector.postgresql.PostgresConnector'],
    load: async () => (await import('./cdc/postgres/connector.ts')).postgresSource,
  },
  {
    type: 'source',
    names: ['io.debezium.connector.mysql.MySqlConnector'],
    load: async () => (await import('./cdc/mysql/connector.ts')).mysqlSource,
  },
  {
    type: 'source',
    names: ['io.debezium.connector.mariadb.MariaDbConnector'],
    load: async () => (await import('./cdc/mysql/connector.ts')).mariadbSource,
  },
  {
    type: 'sink',
    names: ['io.confluent.connect.jdbc.JdbcSinkConnector'],
    load: async () => (await import('./jdbc/sink/connector.ts')).jdbcSink,
  },
  {
    type: 'sink',
    names: [
      'io.confluent.connect.elasticsearch.ElasticsearchSinkConnector',
      'io.aiven.kafka.connect.opensearch.OpensearchSinkConnector',
    ],
    load: async () => (await import('./elasticsearch/connector.ts')).elasticsearchSink,
  },
  {
    type: 'sink',
    names: ['io.confluent.connect.s3.S3SinkConnector'],
    load: async () => (await import('./s3/connector.ts')).s3Sink,
  },
  {
    type: 'sink',
    names: ['org.apache.iceberg.connect.IcebergSinkConnector'],
    load: async () => (await import('./iceberg/connector.ts')).icebergSink,
  },
  {
    type: 'sink',
    names: ['io.confluent.connect.http.HttpSinkConnector'],
    load: async () => (await import('./http/connector.ts')).httpSink,
  },
  {
    type: 'source',
    names: ['io.confluent.kafka.connect.datagen.DatagenConnector'],
    load: async () => (await import('./datagen/connector.ts')).datagenSource,
  },
]
