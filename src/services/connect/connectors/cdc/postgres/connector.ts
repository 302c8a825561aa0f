/** Change data capture from PostgreSQL, with the events of Debezium's connector. */

import { messageOf } from '../../../../../common/errors.ts'
import type { ClaimingConnector } from '../../../api/claims.ts'
import type { ConfigProblems, SourceTask, SourceTaskContext, ValidationContext } from '../../../api/index.ts'
import { isLoginRefused } from '../../jdbc/database/database.ts'
import { AdaptiveDeadline } from '../../jdbc/database/deadline.ts'
import { unverifiedServerProblem } from '../../jdbc/database/url.ts'
import { EventBuilder } from '../common/events.ts'
import { Filters, missingTablesProblem } from '../common/filters.ts'
import { defineCapture, startCapture } from '../common/task.ts'
import { fetchSurvey } from './audit/survey.ts'
import { capture, captureSnapshotOnly } from './capture.ts'
import { type PostgresConfig, postgresConfig } from './config.ts'
import { type Connection, connect } from './connection.ts'
import { parseOffset } from './offsets.ts'
import { SOURCE_FIELDS } from './session.ts'
import { claimOfSlot } from './slot.ts'
import { findProblems, findWarnings } from './validation.ts'

async function validate(config: PostgresConfig, context: ValidationContext): Promise<ConfigProblems> {
  const isTlsChosen = 'database.sslmode' in context.properties
  const tlsProblem = isTlsChosen
    ? undefined
    : unverifiedServerProblem(config['database.hostname'], 'database.sslmode', 'verify-full', 'prefer')
  if (tlsProblem !== undefined) return { 'database.sslmode': tlsProblem }

  let sql: Connection | undefined
  try {
    sql = await connect(config, context, new AdaptiveDeadline(), 'sql')
    const scope = { sql, config, context, filters: new Filters(context.properties, 'schema') }
    const survey = await fetchSurvey(scope)
    for (const [key, message] of findWarnings(scope, survey)) context.warn(key, message)
    const existing = survey.relations.filter((relation) => scope.filters.hasTable(relation))
    return {
      ...(await findProblems(scope, survey)),
      'table.include.list': missingTablesProblem(context.properties, existing, 'SCHEMA.TABLE'),
    }
  } catch (error) {
    return { [isLoginRefused(error) ? 'database.password' : 'database.hostname']: messageOf(error) }
  } finally {
    sql?.close()
  }
}

function startTask(config: PostgresConfig, context: SourceTaskContext): Promise<SourceTask> {
  const filters = new Filters(context.properties, 'schema')
  const deadline = new AdaptiveDeadline()
  return startCapture(config, context, async (offset, queue, isRetry, host) => {
    const events = new EventBuilder(config, context, filters, 'postgresql', SOURCE_FIELDS)
    const ending = new AbortController()
    const open = async (kind: 'sql' | 'replication'): Promise<Connection> => {
      const connection = await connect(config, context, deadline, kind)
      ending.signal.addEventListener('abort', () => connection.close())
      return connection
    }

    try {
      const session = {
        config,
        context,
        filters,
        events,
        queue,
        host,
        sql: await open('sql'),
        signal: ending.signal,
      }
      if (config['snapshot.mode'] === 'initial_only') await captureSnapshotOnly(session, offset)
      else await capture(session, await open('replication'), offset, isRetry)
    } finally {
      ending.abort()
    }
  })
}

const source = defineCapture<PostgresConfig>({
  name: 'io.debezium.connector.postgresql.PostgresConnector',
  config: postgresConfig,
  validate,
  startTask,
  checkOffset(config, partition, offset) {
    if (offset === null) return
    if (partition.server !== config['topic.prefix'])
      throw new Error(`The partition must be {"server":"${config['topic.prefix']}"}`)
    parseOffset(offset)
  },
})

export const postgresSource: typeof source & ClaimingConnector = { ...source, claimOf: claimOfSlot }
