/** Executes the statements of `POST /ksql`. */

import { pause } from '../../../runtime/scheduling/waiting.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Rights } from '../../common/security/rights.ts'
import { requireSource } from '../catalog/catalog.ts'
import { WithClause } from '../catalog/with-clause.ts'
import { SqlError } from '../errors.ts'
import { type CommandStatement, isCommand } from '../planner/commands.ts'
import { checkWritable, evaluateValues, insertedRow } from '../planner/insert-values.ts'
import { authorizeInserting, guarded } from '../server/authorization.ts'
import type { Statement, StatementOf } from '../syntax/ast.ts'
import type { StatementContext } from './context.ts'
import type { Entity } from './entities.ts'
import { describeFunction, describeSource, describeSources, explain, show } from './listings.ts'

const ASSERT_TIMEOUT_MS = 1_000
const ASSERT_TIMEOUT_MS_MAX = 600_000
const ASSERT_POLL_MS = 100

async function command(
  statement: CommandStatement,
  text: string,
  { engine, transient, session, caller }: StatementContext,
): Promise<Entity> {
  if (statement.kind === 'control-query' && statement.action === 'TERMINATE') {
    if (statement.id === null)
      for (const { stop } of (await transient.visibleTo(caller)).values()) stop.abort()
    else if (await transient.terminate(statement.id, caller))
      return { '@type': 'terminate_query', queryId: statement.id, wasTerminated: true }
  }
  const { id, message, sequence, query } = await engine.execute(statement, text, session.config, { caller })
  return {
    '@type': 'currentStatus',
    commandId: id,
    commandStatus: { status: 'SUCCESS', message, queryId: query?.id ?? null },
    commandSequenceNumber: sequence,
  }
}

/** `findProblem` returns null once the assertion holds. */
async function eventually(
  timeoutMs: number | null,
  findProblem: () => Promise<string | null>,
  { engine, signal }: StatementContext,
): Promise<void> {
  const { clock } = engine.world
  if ((timeoutMs ?? 0) > ASSERT_TIMEOUT_MS_MAX)
    throw new SqlError(`TIMEOUT is at most ${ASSERT_TIMEOUT_MS_MAX / 60_000} minutes`)

  const deadlineMs = clock.monotonicMs() + (timeoutMs ?? ASSERT_TIMEOUT_MS)
  for (let problem = await findProblem(); problem !== null; problem = await findProblem()) {
    if (clock.monotonicMs() >= deadlineMs || signal.aborted) throw new HttpError(41_700, problem)
    await pause(clock, ASSERT_POLL_MS)
  }
}

async function assertTopic(
  { topic, exists, properties, timeoutMs }: StatementOf<'assert-topic'>,
  context: StatementContext,
): Promise<Entity> {
  const clause = new WithClause(properties, ['PARTITIONS', 'REPLICAS'])
  const { topics } = guarded(context.engine, context.caller.rights)
  const findProblem = async (): Promise<string | null> => {
    const details = await topics.describe(topic)
    if ((details !== null) !== exists) return `Topic ${topic} ${exists ? 'does not exist' : 'exists'}`
    const mismatch = (['partitions', 'replicas'] as const).find(
      (name) => details !== null && (clause.integer(name.toUpperCase()) ?? details[name]) !== details[name],
    )
    return mismatch === undefined ? null : `Topic ${topic} has ${details?.[mismatch]} ${mismatch}`
  }
  await eventually(timeoutMs, findProblem, context)
  return { '@type': 'assert_topic', topicName: topic, exists }
}

async function assertSchema(
  { subject, id, exists, timeoutMs }: StatementOf<'assert-schema'>,
  context: StatementContext,
): Promise<Entity> {
  const { schemas } = guarded(context.engine, context.caller.rights)
  const findProblem = async (): Promise<string | null> => {
    const isFound =
      (subject === null || (await schemas.latest(subject)) !== null) &&
      (id === null || (await schemas.byId(id, subject ?? undefined)) !== null)
    return isFound === exists ? null : `The schema ${exists ? 'does not exist' : 'exists'}`
  }
  await eventually(timeoutMs, findProblem, context)
  return { '@type': 'assert_schema', subject, id, exists }
}

/** Connect sees only this server's login, so the rights that it asks of its callers are checked here. A description has traces. */
async function authorizeConnectors(statement: Statement, rights: Rights): Promise<void> {
  if (statement.kind.endsWith('-connector')) await rights.requireOnCluster('ALTER', 'manage connectors')
  else if (statement.kind === 'show' && statement.listing.includes('CONNECTOR'))
    await rights.requireOnCluster('DESCRIBE_CONFIGS', 'see connectors')
}

/** Returns null for a statement that has no entry in the response. */
export async function executeStatement(
  statement: Statement,
  text: string,
  context: StatementContext,
): Promise<Entity | null> {
  const { engine, connect, session, caller } = context
  if (isCommand(statement)) return await command(statement, text, context)
  await authorizeConnectors(statement, caller.rights)

  switch (statement.kind) {
    case 'set':
      session.set(statement)
      return null
    case 'insert-values': {
      const source = requireSource(engine.catalog, statement.name)
      await authorizeInserting(source, caller.rights)
      checkWritable(source)
      const row = insertedRow(source, evaluateValues(statement, source, engine.functions))
      const write = await engine.openWriter(source)
      await write(row)
      return null
    }
    case 'show':
      return await (statement.listing.includes('CONNECTOR')
        ? connect.list(statement.listing)
        : show(statement.listing as 'STREAMS', statement.isExtended, context))
    case 'describe-source':
      return await describeSource(statement.name, statement.isExtended, context)
    case 'describe-sources':
      return await describeSources(statement.sourceKind, statement.isExtended, context)
    case 'describe-function':
      return describeFunction(engine.functions.require(statement.name))
    case 'explain':
      return await explain(statement.target, text, context)
    case 'create-connector':
      return await connect.create(statement)
    case 'drop-connector':
      return await connect.drop(statement)
    case 'describe-connector':
      return await connect.describe(statement.name)
    case 'assert-topic':
      return await assertTopic(statement, context)
    case 'assert-schema':
      return await assertSchema(statement, context)
    case 'query':
    case 'print':
      throw new HttpError(40_002, 'Send SELECT and PRINT to /query or /query-stream.')
    case 'alter-system':
      throw new SqlError("ALTER SYSTEM is not supported. Change the servers' configs, or use SET.")
    default:
      throw new SqlError('This kind of ASSERT works only in `sluice sql test`')
  }
}
