/** The JDBC source: copies tables or a query from MySQL or PostgreSQL. */
import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import {
  type ConfigProblems,
  type ConnectorContext,
  type ConnectorInstance,
  defineSource,
  isRetriable,
  type PluginContext,
  type SourceTask,
  type SourceTaskContext,
} from '../../../api/index.ts'
import { Database, validateLogin } from '../database/database.ts'
import type { TableId } from '../database/dialect.ts'
import { type SourceConfig, sourceConfig } from './config.ts'
import { OpenTransactions } from './open-transactions.ts'
import { TableReader } from './table-reader.ts'
import { findTables } from './tables.ts'
import { JdbcSourceTask } from './task.ts'

/** A task's tables, as JSON. */
const TASK_TABLES = 'task.tables'

function validate(config: SourceConfig, context: PluginContext): Promise<ConfigProblems> {
  return validateLogin(config, context, async (database, session) => {
    if (config.mode !== 'bulk') await new OpenTransactions(database, config, context).survey(session, null)
  })
}

async function start(config: SourceConfig, context: ConnectorContext): Promise<ConnectorInstance> {
  if (config.query) return { taskConfigs: () => [{}] }
  const database = new Database(config, context)
  const find = async (): Promise<TableId[]> => {
    const { tables, missing } = await findTables(database, config).finally(() => database.close())
    if (missing.length > 0 || tables.length === 0)
      context.log.warn('The JDBC source waits for tables that do not exist', { tables: missing.join(', ') })
    return tables
  }
  let tables = await find()

  const watch = async (): Promise<void> => {
    for (;;) {
      await pause(context.clock, config['table.poll.interval.ms'], context.signal)
      if (context.signal.aborted) return
      const found = await find().catch((error: Error) => {
        if (!isRetriable(error)) throw error
        context.log.warn(`The JDBC source cannot look for new tables: ${error.message}`)
        return tables
      })
      if (JSON.stringify(found) === JSON.stringify(tables)) continue
      tables = found
      context.requestTaskReconfiguration()
    }
  }
  watch().catch((error) => context.fail(error))
  return {
    taskConfigs: (maxTasks) =>
      [...Map.groupBy(tables, (_, index) => index % maxTasks).values()].map((share) => ({
        [TASK_TABLES]: JSON.stringify(share),
      })),
  }
}

function startTask(config: SourceConfig, context: SourceTaskContext): SourceTask {
  const database = new Database(config, context)
  const tables: (TableId | null)[] = config.query
    ? [null]
    : JSON.parse(context.properties[TASK_TABLES] ?? '[]')
  const transactions = new OpenTransactions(database, config, context)
  const readers = tables.map((table) => new TableReader(database, config, context, transactions, table))
  return new JdbcSourceTask(database, readers, context)
}

export const jdbcSource = defineSource<SourceConfig>({
  name: 'io.confluent.connect.jdbc.JdbcSourceConnector',
  config: sourceConfig,
  validate,
  start,
  startTask,
  supportsExactlyOnce: (config) => config.mode.endsWith('incrementing'),
  checkOffset(_config, partition, offset) {
    if (typeof (partition.table ?? partition.query) !== 'string')
      throw new Error('The partition must be {"protocol":"1","table":"SCHEMA.TABLE"} or {"query":"query"}')
    const { read: _summary, ...position } = offset ?? {}
    for (const [name, value] of Object.entries(position))
      if (
        !/^(incrementing|timestamp(_nanos)?|(table|sequence)_file)$/.test(name) ||
        !(typeof value === 'bigint' || Number.isInteger(value))
      )
        throw new Error(
          'An offset may only hold the integers incrementing, timestamp, timestamp_nanos, table_file and sequence_file, and the text read',
        )
  },
})
