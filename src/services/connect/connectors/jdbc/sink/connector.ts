/** The JDBC sink: writes records to tables of MySQL or PostgreSQL. */
import { defineSink } from '../../../api/index.ts'
import { Database, validateLogin } from '../database/database.ts'
import { BatchWriter } from './batch-writer.ts'
import { type SinkConfig, sinkConfig } from './config.ts'

export const jdbcSink = defineSink<SinkConfig>({
  name: 'io.confluent.connect.jdbc.JdbcSinkConnector',
  config: sinkConfig,
  validate: validateLogin,
  startTask(config, context) {
    const database = new Database(config, context)
    const writer = new BatchWriter(database, config, context)
    return { put: (records) => writer.write(records), stop: () => database.close() }
  },
})
