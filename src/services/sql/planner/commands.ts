/** Plans the statements that change the catalog. It only reads: the caller executes the result. */
import {
  type Catalog,
  type Change,
  type PersistentQuery,
  queriesReading,
  queriesWriting,
  requireSource,
} from '../catalog/catalog.ts'
import { checkSource } from '../catalog/checks.ts'
import type { Config } from '../catalog/config.ts'
import { declaredSource } from '../catalog/declared-source.ts'
import { derivedSource } from '../catalog/derived-source.ts'
import { columnsOf, describeKind, type Source } from '../catalog/source.ts'
import { SINK_PROPERTIES, SOURCE_PROPERTIES, WithClause } from '../catalog/with-clause.ts'
import { SqlError } from '../errors.ts'
import type { Skip } from '../execution/failures.ts'
import type { SchemaStore } from '../formats/schema-store.ts'
import type { FunctionLibrary } from '../functions/library.ts'
import type { CreateAsSelect, CreateSource, Query, Statement, StatementOf } from '../syntax/ast.ts'
import { type Field, printField, printType, quoteName } from '../types/sql-types.ts'
import { checkWritable, withDecimalLiterals } from './insert-values.ts'
import { type Plan, stepsOf } from './plan.ts'
import { namedSource, type PlannerInput, Planning, readSource } from './relation.ts'
import { planSelect, type Selection, sourceNamesOf } from './select.ts'
import { type NewTopic, planTopic, type TopicLookup } from './topics.ts'
import { changedStep, checkRestart, checkUpgrade, replacementOf } from './upgrade.ts'

export interface CommandInput {
  readonly text: string
  readonly catalog: Catalog
  readonly functions: FunctionLibrary
  /** The session's properties, over the server's defaults. A query keeps them. */
  readonly config: Config
  readonly topics: TopicLookup
  readonly schemas: SchemaStore
  /** What SKIP can name for a query: the failures at which its tasks have halted. */
  skipsOf?(queryId: string): readonly Skip[]
}

export interface PlannedCommand {
  readonly id: string
  readonly message: string
  /** None if IF EXISTS or IF NOT EXISTS applied. */
  readonly changes: readonly Change[]
  readonly newTopic?: NewTopic | null
  /** Its schemas are registered first. */
  readonly created?: Source
  /** Its topic and schemas are deleted afterwards. */
  readonly deleted?: Source | undefined
  readonly query?: PersistentQuery
}

const COMMAND_KINDS = [
  'create-source',
  'create-as-select',
  'insert-into',
  'alter-source',
  'drop-source',
  'create-type',
  'drop-type',
  'control-query',
  'skip',
] as const

/** A task has long passed an earlier one. A stored row that fails again only halts its task again. */
const SKIPS_KEPT = 1_000

export type CommandStatement = StatementOf<(typeof COMMAND_KINDS)[number]>

export function isCommand(statement: Statement): statement is CommandStatement {
  return COMMAND_KINDS.some((kind) => kind === statement.kind)
}

const idOf = (kind: string, name: string, action: string): string =>
  `${kind.toLowerCase()}/${quoteName(name)}/${action}`
const putSource = (source: Source): Change => ({ of: 'sources', name: source.name, value: source })
const putQuery = (query: PersistentQuery): Change => ({ of: 'queries', name: query.id, value: query })
const dropQuery = ({ id }: PersistentQuery): Change => ({ of: 'queries', name: id, value: null })

export async function plannerInput(
  query: Query,
  { catalog, functions, config, topics }: Omit<CommandInput, 'text' | 'schemas'>,
): Promise<PlannerInput> {
  const partitionCounts = new Map<string, number>()
  for (const name of sourceNamesOf(query)) {
    const { topic } = requireSource(catalog, name)
    const details = await topics.describe(topic)
    if (details === null) throw new SqlError(`Topic ${topic} of ${name} does not exist`)
    partitionCounts.set(topic, details.partitions)
  }
  return { catalog, functions, config, partitionCounts }
}

function queryOf(
  id: string,
  plan: Plan,
  reads: readonly Source[],
  writes: Source,
  { text, catalog, config }: CommandInput,
): PersistentQuery {
  const { epoch = catalog.sequence, isPaused = false, skipped } = catalog.queries.get(id) ?? {}
  return {
    id,
    epoch,
    statement: text,
    plan,
    reads: reads.map(({ name }) => name),
    writes: writes.name,
    properties: Object.fromEntries(config),
    isPaused,
    ...(skipped && { skipped }),
  }
}

/** The id is part of topic names. */
function queryId(prefix: string, name: string, { sequence }: Catalog): string {
  return `${prefix}_${name.toUpperCase().replace(/\W/g, '_').slice(0, 80)}_${sequence}`
}

/** Returns the result if there is nothing to do. */
function checkName(
  { name, sourceKind, orReplace, ifNotExists }: CreateSource | CreateAsSelect,
  catalog: Catalog,
): PlannedCommand | null {
  const existing = catalog.sources.get(name)
  if (existing === undefined || orReplace) return null
  const message = `A ${existing.kind.toLowerCase()} with the name ${quoteName(name)} already exists`
  if (!ifNotExists) throw new SqlError(message)
  return { id: idOf(sourceKind, name, 'create'), message, changes: [] }
}

async function createSource(statement: CreateSource, input: CommandInput): Promise<PlannedCommand> {
  const { catalog, functions, config } = input
  const declared = await declaredSource(statement, input.text, config, input.schemas)
  const old = catalog.sources.get(declared.name)
  if (statement.orReplace && declared.isReadOnly)
    throw new SqlError('CREATE SOURCE does not support OR REPLACE')
  if (old?.isDerived)
    throw new SqlError(`Cannot replace ${describeKind(old)} without a query, because it was created with one`)
  const source = old === undefined ? declared : replacementOf(old, declared)

  const newTopic = await planTopic(
    source,
    new WithClause(statement.properties, SOURCE_PROPERTIES),
    null,
    input.topics,
  )
  const planned = {
    id: idOf(source.kind, source.name, 'create'),
    message: `${source.kind === 'TABLE' ? 'Table' : 'Stream'} created`,
    newTopic,
    created: source,
  }

  if (source.kind === 'STREAM' || !source.isReadOnly) return { ...planned, changes: [putSource(source)] }
  if (source.window !== null) throw new SqlError('CREATE SOURCE TABLE does not support windowed tables')
  const planning = new Planning({ catalog, functions, config, partitionCounts: new Map() })
  const { step } = readSource(source, source.name, namedSource(source, source.name, true).columns, planning)
  // Pull queries need all rows, whatever the session has set.
  const fromStart = new Map([...config, ['auto.offset.reset', 'earliest']])
  const query = queryOf(queryId('CST', source.name, catalog), { root: step, sink: null }, [source], source, {
    ...input,
    config: fromStart,
  })
  return { ...planned, query, changes: [putSource(source), putQuery(query)] }
}

/** A statement that an earlier release has run can be run again with OR REPLACE, and keeps its columns, their types and its repartitioning. */
function planReplacing(
  query: Query,
  old: Source | undefined,
  oldPlan: Plan | undefined,
  given: PlannerInput,
): Selection {
  const input = { ...given, replaced: oldPlan && stepsOf(oldPlan.root) }
  const selection = planSelect(query, false, input)
  const startsWithOld = ({ keys, step }: Selection): boolean =>
    old?.columns.every(({ name }, index) => [...keys, ...step.columns][index]?.name === name) ?? true
  const keepsOldColumns =
    !startsWithOld(selection) && startsWithOld(planSelect(query, false, { ...input, keepsOldColumns: true }))
  const replan = (keepsOldJoins: boolean): Selection =>
    planSelect(query, false, { ...input, keepsOldColumns, keepsOldJoins })
  const continues = ({ step }: Selection): boolean =>
    oldPlan === undefined || changedStep(oldPlan.root, step) === undefined

  const current = keepsOldColumns ? replan(false) : selection
  if (continues(current)) return current
  const released = replan(true)
  return continues(released) ? released : current
}

async function createAsSelect(statement: CreateAsSelect, input: CommandInput): Promise<PlannedCommand> {
  const { catalog, config } = input
  const old = catalog.sources.get(statement.name)
  const replaced = queriesWriting(catalog, statement.name).find(({ id }) => /^C[ST]AS_/.test(id))
  const selection = planReplacing(
    statement.query,
    old,
    replaced?.plan,
    await plannerInput(statement.query, input),
  )
  const derived = await derivedSource(statement, input.text, selection, config, input.schemas, old)
  if (selection.sources.some(({ topic }) => topic === derived.topic))
    throw new SqlError(`The query would write to topic ${derived.topic}, which it reads`)

  const sink = old === undefined ? derived : replacementOf(old, derived)
  if (replaced !== undefined) checkUpgrade(replaced.plan.root, selection.step)
  else if (old?.isDerived) checkRestart(old, selection.step, config)

  const id = replaced?.id ?? queryId(sink.kind === 'TABLE' ? 'CTAS' : 'CSAS', sink.name, catalog)
  const query = queryOf(id, { root: selection.step, sink }, selection.sources, sink, input)
  const newTopic = await planTopic(
    sink,
    new WithClause(statement.properties, SINK_PROPERTIES),
    { source: selection.sources[0], root: selection.step },
    input.topics,
  )
  return {
    id: idOf(sink.kind, sink.name, 'create'),
    message: `Created query with ID ${id}${query.isPaused ? `. It stays paused until RESUME ${id}.` : ''}`,
    newTopic,
    created: sink,
    query,
    changes: [putSource(sink), putQuery(query)],
  }
}

/** The names of keys need not match. */
function printLayout(keys: readonly Field[], values: readonly Field[]): string {
  return [...keys.map(({ type }) => `${printType(type)} KEY`), ...values.map(printField)].join(', ')
}

async function insertInto(
  statement: StatementOf<'insert-into'>,
  input: CommandInput,
): Promise<PlannedCommand> {
  const { catalog } = input
  const sink = requireSource(catalog, statement.name)
  if (sink.kind === 'TABLE')
    throw new SqlError(`INSERT INTO with a query needs a stream, but ${sink.name} is a table`)
  if (sink.isReadOnly) checkWritable(sink)

  const selection = planSelect(statement.query, false, await plannerInput(statement.query, input))
  const { keys, sources } = selection
  const step = withDecimalLiterals(selection.step, columnsOf(sink, 'value'))
  if (step.isTable)
    throw new SqlError('The result of this query is a table, which cannot be inserted into a stream')
  if (sources.some(({ topic }) => topic === sink.topic))
    throw new SqlError(`The query would write to topic ${sink.topic}, which it reads`)

  const given = printLayout(keys, step.columns)
  const expected = printLayout(columnsOf(sink, 'key'), columnsOf(sink, 'value'))
  if (given !== expected || step.window?.sizeMs !== sink.window?.sizeMs)
    throw new SqlError(
      `The query returns (${given}), but ${sink.name} has (${expected})${given === expected ? ' in other windows' : ''}`,
    )

  const id =
    new WithClause(statement.properties, ['QUERY_ID']).text('QUERY_ID')?.toUpperCase() ??
    `INSERTQUERY_${catalog.sequence}`
  if (!/^\w{1,100}$/.test(id) || /^(CSAS|CTAS|CST|TRANSIENT)_/.test(id))
    throw new SqlError(
      'QUERY_ID must have 1 to 100 letters, digits and underscores, and cannot start like a generated one',
    )
  if (catalog.queries.has(id)) throw new SqlError(`A query with the ID ${id} already exists`)
  const query = queryOf(id, { root: step, sink }, sources, sink, input)
  return {
    id: idOf('stream', sink.name, 'create'),
    message: `Created query with ID ${id}`,
    query,
    changes: [putQuery(query)],
  }
}

function requireKind(
  { sourceKind, name }: StatementOf<'alter-source' | 'drop-source'>,
  catalog: Catalog,
): Source {
  const source = requireSource(catalog, name)
  if (source.kind !== sourceKind)
    throw new SqlError(`${name} is a ${source.kind.toLowerCase()}, not a ${sourceKind.toLowerCase()}`)
  return source
}

function alterSource(statement: StatementOf<'alter-source'>, { catalog }: CommandInput): PlannedCommand {
  const old = requireKind(statement, catalog)
  if (old.isReadOnly || old.isDerived)
    throw new SqlError(
      `Cannot alter ${describeKind(old)}, because it was created with ${old.isDerived ? 'a query. Use CREATE OR REPLACE' : 'CREATE SOURCE'}.`,
    )
  if (old.valueFormat.isUnwrapped && old.valueFormat.name !== 'DELIMITED')
    throw new SqlError(`The value of ${describeKind(old)} is a single column, so it cannot get another`)
  const source = checkSource({
    ...old,
    columns: [
      ...old.columns,
      ...statement.columns.map(({ name, type }) => ({ name, type, role: 'value' as const })),
    ],
  })
  return {
    id: idOf(old.kind, old.name, 'alter'),
    message: `${old.kind === 'TABLE' ? 'Table' : 'Stream'} ${old.name} altered.`,
    changes: [putSource(source)],
  }
}

/** The query that created it ends with it. */
function dropSource(statement: StatementOf<'drop-source'>, { catalog }: CommandInput): PlannedCommand {
  const { name, sourceKind } = statement
  const id = idOf(sourceKind, name, 'drop')
  if (statement.ifExists && !catalog.sources.has(name))
    return { id, message: `Source ${quoteName(name)} does not exist.`, changes: [] }
  const source = requireKind(statement, catalog)

  const writers = queriesWriting(catalog, name)
  const users = [
    ...queriesReading(catalog, name),
    ...writers.filter((query) => !/^(CSAS|CTAS|CST)_/.test(query.id)),
  ]
  if (users.length > 0)
    throw new SqlError(
      `Cannot drop ${describeKind(source)}: the queries ${users.map((query) => query.id).join(', ')} use it. Terminate them first.`,
    )

  const sharing = [...catalog.sources.values()].find(
    (other) => other !== source && other.topic === source.topic,
  )
  if (statement.deletesTopic && (source.isReadOnly || sharing))
    throw new SqlError(
      `Cannot delete topic ${source.topic}: ${sharing ? `${describeKind(sharing)} uses it too` : `${name} was created with CREATE SOURCE`}`,
    )

  const changes: Change[] = [{ of: 'sources', name, value: null }, ...writers.map(dropQuery)]
  return {
    id,
    message: `Source ${quoteName(name)} (topic: ${source.topic}) was dropped.`,
    changes,
    deleted: statement.deletesTopic ? source : undefined,
  }
}

function changeType(
  statement: StatementOf<'create-type' | 'drop-type'>,
  { catalog }: CommandInput,
): PlannedCommand {
  const { name } = statement
  const creates = statement.kind === 'create-type'
  const exists = catalog.types.has(name)
  const id = idOf('type', name, creates ? 'create' : 'drop')
  if (creates !== exists)
    return {
      id,
      message: `${creates ? 'Registered' : 'Dropped'} type ${quoteName(name)}`,
      changes: [{ of: 'types', name, value: 'type' in statement ? statement.type : null }],
    }
  const message = `Type ${quoteName(name)} ${exists ? 'already exists' : 'does not exist'}`
  if ('type' in statement ? statement.ifNotExists : statement.ifExists) return { id, message, changes: [] }
  throw new SqlError(message)
}

function requireQuery({ queries }: Catalog, id: string): PersistentQuery {
  const query = queries.get(id)
  if (query === undefined) throw new SqlError(`There is no query ${id}. SHOW QUERIES lists them.`)
  return query
}

function skipFailure(
  { id, failure }: StatementOf<'skip'>,
  { catalog, skipsOf }: CommandInput,
): PlannedCommand {
  const query = requireQuery(catalog, id)
  const { skipped = [] } = query
  const named = (skipsOf?.(id) ?? []).filter(
    (one) => one.id === (failure ?? one.id) && !skipped.includes(one.id),
  )
  const [skip] = named
  if (skip === undefined)
    throw new SqlError(
      `Query ${id} has not halted at ${failure === null ? 'a failure that can be skipped' : 'this failure'}. EXPLAIN ${id} shows its problems.`,
    )
  if (named.some((other) => other.id !== skip.id))
    throw new SqlError(
      `Query ${id} has halted at ${named.length} failures. EXPLAIN ${id} shows the SKIP statement for each.`,
    )

  return {
    id: `skip/${id}/execute`,
    message: `Query ${id} goes on ${skip.of === 'record' ? 'without the record' : 'with null for'} ${skip.id}.`,
    changes: [putQuery({ ...query, skipped: [...skipped, skip.id].slice(-SKIPS_KEPT) })],
  }
}

function controlQuery(
  { action, id }: StatementOf<'control-query'>,
  { catalog }: CommandInput,
): PlannedCommand {
  const holdsSourceTable = ({ plan }: PersistentQuery): boolean =>
    action === 'TERMINATE' && plan.sink === null
  const named = id === null ? undefined : requireQuery(catalog, id)
  if (named !== undefined && holdsSourceTable(named))
    throw new SqlError(`Query ${id} holds table ${named.writes}, and ends when that is dropped`)

  const queries = (named === undefined ? [...catalog.queries.values()] : [named]).filter(
    (query) => !holdsSourceTable(query),
  )
  const changes = queries.map((query) =>
    action === 'TERMINATE' ? dropQuery(query) : putQuery({ ...query, isPaused: action === 'PAUSE' }),
  )
  return {
    id: `${action.toLowerCase()}/${id ?? 'ALL'}/execute`,
    message: `Query ${action.toLowerCase()}d.`,
    changes,
  }
}

export async function planCommand(statement: CommandStatement, input: CommandInput): Promise<PlannedCommand> {
  switch (statement.kind) {
    case 'create-source':
      return checkName(statement, input.catalog) ?? (await createSource(statement, input))
    case 'create-as-select':
      return checkName(statement, input.catalog) ?? (await createAsSelect(statement, input))
    case 'insert-into':
      return await insertInto(statement, input)
    case 'alter-source':
      return alterSource(statement, input)
    case 'drop-source':
      return dropSource(statement, input)
    case 'control-query':
      return controlQuery(statement, input)
    case 'skip':
      return skipFailure(statement, input)
    default:
      return changeType(statement, input)
  }
}
