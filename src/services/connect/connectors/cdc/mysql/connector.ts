/** Change data capture from MySQL and MariaDB, under the names of Debezium's connectors. */

import { messageOf } from '../../../../../common/errors.ts'
import type {
  ConfigProblems,
  PluginContext,
  SourceConnector,
  SourceOffset,
  SourceTask,
  SourceTaskContext,
} from '../../../api/index.ts'
import { Database } from '../../jdbc/database/database.ts'
import { Filters } from '../common/filters.ts'
import { defineCapture, startCapture } from '../common/task.ts'
import type { Capture } from './capture.ts'
import { connectionOf, type MysqlConfig, mysqlConfig } from './config.ts'
import { LostPositionError, offsetOf, positionOf } from './position.ts'
import { findProblems } from './requirements.ts'
import { Server } from './server.ts'
import { isSnapshotUnfinished, takeSnapshot, writeDefinitions } from './snapshot.ts'
import { type Flavor, MysqlEvents } from './source-events.ts'
import { streamChanges } from './stream.ts'
import { Tables } from './tables.ts'

function databaseOf(config: MysqlConfig, context: PluginContext): Database {
  return new Database(connectionOf(config, context.properties), context)
}

async function validate(config: MysqlConfig, context: PluginContext): Promise<ConfigProblems> {
  const database = databaseOf(config, context)
  try {
    const filters = new Filters(context.properties, 'database')
    const problems = await findProblems(await Server.connect(database, context.signal), config, filters)
    return { 'database.hostname': problems.join(' ') || undefined }
  } catch (error) {
    return { 'database.hostname': messageOf(error) }
  } finally {
    database.close()
  }
}

/** Takes or finishes a snapshot if one is due. Returns the offset at which the stream starts. */
async function prepareStream(
  capture: Capture,
  stored: SourceOffset | null,
  isRetry: boolean,
): Promise<SourceOffset> {
  const mode = capture.config['snapshot.mode']
  if (mode !== 'no_data') {
    if (stored !== null && isSnapshotUnfinished(stored)) return await takeSnapshot(capture, stored)
    if (stored === null || (mode === 'always' && !isRetry)) return await takeSnapshot(capture, null)
  }
  if (stored !== null) return stored

  const position = await capture.server.fetchVisiblePosition()
  await writeDefinitions(capture, position, offsetOf(position))
  return offsetOf(position)
}

async function run(capture: Capture, stored: SourceOffset | null, isRetry: boolean): Promise<void> {
  const { config, context, server, filters, tables, replica } = capture
  const problems = await findProblems(server, config, filters)
  if (problems.length > 0) throw new Error(`${server.database.label}: ${problems.join(' ')}`)
  if ((await tables.list()).length === 0)
    context.log.warn('No table that the user may read matches the include and exclude lists')

  let offset = await prepareStream(capture, stored, isRetry)
  while (config['snapshot.mode'] !== 'initial_only')
    try {
      await streamChanges(capture, offset)
    } catch (error) {
      if (!(error instanceof LostPositionError) || config['snapshot.mode'] !== 'when_needed') throw error
      context.setWarning('a gap', `${error.reason}. A new snapshot was taken, so some changes have no events`)
      replica.close()
      offset = await takeSnapshot(capture, null)
    }
}

function startTask(flavor: Flavor, config: MysqlConfig, context: SourceTaskContext): Promise<SourceTask> {
  const filters = new Filters(context.properties, 'database')
  const database = databaseOf(config, context)
  const replica = databaseOf(config, context)
  const close = (): void => {
    database.close()
    replica.close()
  }
  context.signal.addEventListener('abort', close)

  return startCapture(config, context, async (offset, queue, isRetry, host) => {
    try {
      const server = await Server.connect(database, context.signal)
      const events = new MysqlEvents(config, context, filters, flavor)
      const tables = new Tables(server, config, filters, events)
      await run({ config, context, filters, events, queue, host, server, tables, replica }, offset, isRetry)
    } finally {
      close()
    }
  })
}

function defineFlavor(name: string, flavor: Flavor): SourceConnector<MysqlConfig> {
  return defineCapture({
    name,
    config: mysqlConfig,
    validate,
    startTask: (config, context) => startTask(flavor, config, context),
    checkOffset: (_config, _partition, offset) => void (offset && positionOf(offset)),
  })
}

export const mysqlSource = defineFlavor('io.debezium.connector.mysql.MySqlConnector', 'mysql')
export const mariadbSource = defineFlavor('io.debezium.connector.mariadb.MariaDbConnector', 'mariadb')
