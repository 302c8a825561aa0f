/** Change data capture from MySQL and MariaDB, under the names of Debezium's connectors. */

import { messageOf } from '../../../../../common/errors.ts'
import type { ValidationContext } from '../../../api/connector.ts'
import type {
  ConfigProblems,
  PluginContext,
  SourceConnector,
  SourceOffset,
  SourceTask,
  SourceTaskContext,
} from '../../../api/index.ts'
import { Database, isLoginRefused } from '../../jdbc/database/database.ts'
import { unverifiedServerProblem } from '../../jdbc/database/url.ts'
import { Filters } from '../common/filters.ts'
import { defineCapture, startCapture } from '../common/task.ts'
import { Audit } from './audit/audit.ts'
import type { Capture } from './capture.ts'
import { connectionOf, type MysqlConfig, mysqlConfig } from './config.ts'
import { identify } from './history.ts'
import { LostPositionError, offsetOf, positionOf } from './position.ts'
import { findProblems } from './requirements.ts'
import { Server } from './server.ts'
import { isSnapshotUnfinished, takeSnapshot, writeDefinitions } from './snapshot.ts'
import { type Flavor, MysqlEvents } from './source-events.ts'
import { streamChanges } from './stream.ts'
import { Tables } from './tables.ts'
import { validateOn } from './validation.ts'

function databaseOf(config: MysqlConfig, context: PluginContext): Database {
  return new Database(connectionOf(config, context.properties), context)
}

async function validate(config: MysqlConfig, context: ValidationContext): Promise<ConfigProblems> {
  const database = databaseOf(config, context)
  const { host, isTlsChosen } = database.url
  const tlsProblem = isTlsChosen
    ? undefined
    : unverifiedServerProblem(host, 'database.ssl.mode', 'verify_identity', 'preferred')
  if (tlsProblem !== undefined) return { 'database.ssl.mode': tlsProblem }

  try {
    const server = await Server.connect(database, context.signal)
    return await validateOn(server, config, context)
  } catch (error) {
    return { [isLoginRefused(error) ? 'database.password' : 'database.hostname']: messageOf(error) }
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
  const hasNewLists = await capture.audit.start()
  if (mode !== 'no_data') {
    if (stored === null) return await takeSnapshot(capture, null)
    if (isSnapshotUnfinished(stored)) {
      // The include list orders the tables, so with another list the snapshot starts at its first table again.
      const unfinished = hasNewLists ? { ...stored, snapshot_table: null } : stored
      if (hasNewLists) capture.queue.push([], unfinished)
      return await takeSnapshot(capture, unfinished)
    }
    if (mode === 'always' && !isRetry) {
      capture.audit.onChangesLost('snapshot.mode=always skips the deletes between two runs')
      return await takeSnapshot(capture, null)
    }
  }
  if (stored !== null) return stored

  const position = await identify(capture, await capture.server.fetchVisiblePosition())
  await writeDefinitions(capture, position, offsetOf(position))
  return offsetOf(position)
}

async function run(capture: Capture, stored: SourceOffset | null, isRetry: boolean): Promise<void> {
  const { config, context, server, filters, tables, replica, audit, queue, host } = capture
  const problems = await findProblems(server, config, filters)
  if (problems.message) {
    audit.onChangesLost(
      'the server did not write its changes to the binlog for a while',
      problems.omitsDatabase,
    )
    if (host.ledger.hasChanged) queue.push([], null)
    throw new Error(`${server.database.label}: ${problems.message}`)
  }
  if ((await tables.list()).length === 0)
    context.log.warn('No table that the user may read matches the include and exclude lists')

  let offset = await prepareStream(capture, stored, isRetry)
  while (config['snapshot.mode'] !== 'initial_only')
    try {
      await streamChanges(capture, offset)
    } catch (error) {
      if (!(error instanceof LostPositionError) || config['snapshot.mode'] !== 'when_needed') throw error
      audit.onChangesLost(`a new snapshot was taken, so some changes have no events, because ${error.reason}`)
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

  const warned = new Set<string>()
  return startCapture(config, context, async (offset, queue, isRetry, host) => {
    try {
      const server = await Server.connect(database, context.signal)
      const events = new MysqlEvents(config, context, filters, flavor)
      const tables = new Tables(server, config, filters, events)
      const parts = { config, context, filters, events, queue, host, server, tables, replica }
      await run({ ...parts, audit: new Audit(parts, warned) }, offset, isRetry)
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
