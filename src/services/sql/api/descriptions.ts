/** Streams, tables and queries in the JSON of ksqlDB's API. */

import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { OFFSET_KEEPER_CLIENT_ID } from '../../common/offset-keeper.ts'
import { type Catalog, type PersistentQuery, queriesReading, queriesWriting } from '../catalog/catalog.ts'
import type { Source, SourceColumn } from '../catalog/source.ts'
import { inputsOf, type Step } from '../planner/plan.ts'
import type { Redact } from '../server/authorization.ts'
import type { Engine } from '../server/engine.ts'
import { printExpression } from '../syntax/expressions.ts'
import { type Field, printField, type SqlType } from '../types/sql-types.ts'
import type {
  FieldInfo,
  OffsetSummary,
  QueryDescription,
  RunningQuery,
  SchemaInfo,
  SourceDescription,
  SourceInfo,
} from './entities.ts'

const HOSTS_TIMEOUT_MS = 3_000

export function schemaInfo(type: SqlType): SchemaInfo {
  const member = type.kind === 'ARRAY' ? type.item : type.kind === 'MAP' ? type.value : null
  return {
    type: type.kind,
    fields: type.kind === 'STRUCT' ? type.fields.map(fieldInfo) : null,
    memberSchema: member && schemaInfo(member),
    ...(type.kind === 'DECIMAL' && { parameters: { precision: type.precision, scale: type.scale } }),
    ...(type.kind === 'MAP' && { keySchema: schemaInfo(type.key) }),
  }
}

export function fieldInfo({ name, type, role, headerKey }: Field & Partial<SourceColumn>): FieldInfo {
  return {
    name,
    schema: schemaInfo(type),
    type: role && ({ key: 'KEY', headers: 'HEADER', value: undefined } as const)[role],
    headerKey,
  }
}

export function sourceInfo({ kind, name, topic, keyFormat, valueFormat, window }: Source): SourceInfo {
  return {
    type: kind,
    name,
    topic,
    keyFormat: keyFormat.name,
    valueFormat: valueFormat.name,
    isWindowed: window !== null,
  }
}

/** `problem` is an addition, and so is `sources`, for drawing the graph of queries. */
export function runningQuery(
  { id, statement, plan, reads, writes }: PersistentQuery,
  { queries }: Engine,
  redact: Redact,
): RunningQuery {
  const run = queries.runs.get(id)
  const problem = run?.problems[0]?.message
  const state = run?.state ?? 'RUNNING'
  const sinks =
    plan.sink === null
      ? { sinks: [], sinkKafkaTopics: [] }
      : { sinks: [writes], sinkKafkaTopics: [plan.sink.topic] }
  return {
    id,
    queryString: statement,
    ...sinks,
    sources: reads,
    statusCount: { [state]: 1 },
    queryType: 'PERSISTENT',
    state,
    problem: problem && redact(problem, reads),
  }
}

/** For SHOW QUERIES, which also says what a running query has dropped or warned of. */
export async function listedQuery(
  query: PersistentQuery,
  engine: Engine,
  redact: Redact,
): Promise<RunningQuery> {
  const run = engine.queries.runs.get(query.id)
  const [warnings = [], droppedCount] = await Promise.all([run?.fetchWarnings(), run?.fetchDroppedCount()])
  const last = warnings.toSorted((a, b) => a.timestamp - b.timestamp).at(-1)
  return {
    ...runningQuery(query, engine, redact),
    consumerGroupId: engine.applications.idOf(query),
    droppedCount,
    lastWarning: last && { ...last, message: redact(last.message, query.reads) },
  }
}

async function offsetSummary(
  query: PersistentQuery,
  { client, applications }: Engine,
): Promise<OffsetSummary> {
  const groupId = applications.idOf(query)
  const byTopic = Map.groupBy(await client.admin.listGroupLag(groupId), ({ topic }) => topic)
  const topicSummaries = [...byTopic].map(([kafkaTopic, partitions]) => ({
    kafkaTopic,
    offsets: partitions.map(({ partition, offset, endOffset }) => ({
      partition,
      logEndOffset: endOffset,
      consumerOffset: offset,
    })),
  }))

  return { groupId, topicSummaries }
}

export async function sourceDescription(
  source: Source,
  isExtended: boolean,
  catalog: Catalog,
  engine: Engine,
  redact: Redact,
): Promise<SourceDescription> {
  const { name, kind, topic, window, columns, timestamp, statement } = source
  const readers = queriesReading(catalog, name)
  const writers = queriesWriting(catalog, name)
  const details = isExtended ? await engine.topics.describe(topic) : null
  const runs = isExtended ? writers.flatMap(({ id }) => engine.queries.runs.get(id) ?? []) : []
  const total = (counts: number[]): number => counts.reduce((sum, count) => sum + count, 0)
  return {
    name,
    type: kind,
    topic,
    statement,
    windowType: window?.kind ?? null,
    fields: columns.map(fieldInfo),
    keyFormat: source.keyFormat.name,
    valueFormat: source.valueFormat.name,
    timestamp: timestamp?.column ?? '',
    readQueries: readers.map((query) => runningQuery(query, engine, redact)),
    writeQueries: writers.map((query) => runningQuery(query, engine, redact)),
    sourceConstraints: readers.map(({ writes }) => writes),
    extended: isExtended,
    partitions: details?.partitions ?? 0,
    replication: details?.replicas ?? 0,
    statistics:
      runs.length === 0
        ? ''
        : `consumer-total-messages: ${total(runs.map(({ streams }) => streams?.metrics().processed ?? 0))}`,
    errorStats:
      runs.length === 0
        ? ''
        : `consumer-failed-messages: ${total(runs.map(({ processingLog }) => processingLog.count))}`,
    queryOffsetSummaries: isExtended
      ? await Promise.all(writers.map((query) => offsetSummary(query, engine)))
      : [],
    clusterStatistics: [],
    clusterErrorStats: [],
  }
}

function detailOf(step: Step): string {
  switch (step.kind) {
    case 'source':
      return step.source.name
    case 'filter':
      return printExpression(step.predicate)
    case 'project':
      return step.columns.map(printField).join(', ')
    case 'flatten':
      return step.calls.map(printExpression).join(', ')
    case 'rekey':
      return step.keys.map(printExpression).join(', ') || 'NULL'
    case 'aggregate': {
      const { calls, groupBy, windows } = step
      const window = windows
        ? `, ${windows.kind} ${windows.sizeMs} ms with a grace of ${windows.graceMs} ms`
        : ''
      return `${calls.map(printExpression).join(', ')} by ${groupBy.map(printExpression).join(', ')}${window}`
    }
    default:
      return 'type' in step ? `${step.type}, ${step.name}` : step.name
  }
}

export function executionPlan(step: Step, indent = ''): string {
  const inputs = inputsOf(step).map((input) => executionPlan(input, `${indent}  `))
  return `${indent} > [ ${step.kind.toUpperCase()} ] | ${detailOf(step)}\n${inputs.join('')}`
}

function withoutScheme(url: string): string {
  return url.replace(/^\w+:\/\//, '')
}

/** For each query, the servers that are members of its group. */
export async function fetchHosts(
  queries: readonly PersistentQuery[],
  { client, applications, world }: Engine,
): Promise<string[][]> {
  const signal = timeoutSignal(world.clock, HOSTS_TIMEOUT_MS)
  // A group does not exist until the query has started, and a silent coordinator must not hide the query's problems.
  const groups = await Promise.all(
    queries.map((query) =>
      client.admin.describeGroups([applications.idOf(query)], { signal }).catch(() => []),
    ),
  )
  return groups.map(([group]) =>
    (group?.members ?? []).flatMap(({ clientId }) =>
      clientId === OFFSET_KEEPER_CLIENT_ID ? [] : withoutScheme(clientId),
    ),
  )
}

/** `problems`, `warnings`, `processingLog` and `tasks` are additions. A task's watermark shows why a window is still open. */
export async function queryDescription(
  query: PersistentQuery,
  topology: string,
  engine: Engine,
  redact: Redact,
): Promise<QueryDescription> {
  const { id, statement, plan, reads, properties } = query
  const run = engine.queries.runs.get(id)
  const [hosts = []] = run === undefined ? [] : await fetchHosts([query], engine)
  const redacted = <Item extends { readonly message: string }>(item: Item): Item => ({
    ...item,
    message: redact(item.message, reads),
  })
  const problems = run?.problems.map(redacted) ?? []
  const ownUrl = engine.applications.url
  const failing = problems.map(({ server = ownUrl }) => withoutScheme(server))
  return {
    id,
    statementText: statement,
    windowType: plan.root.window?.kind ?? null,
    fields: (plan.sink?.columns ?? plan.root.columns).map(fieldInfo),
    sources: reads,
    sinks: plan.sink === null ? [] : [plan.sink.name],
    topology,
    executionPlan: executionPlan(plan.root),
    overriddenProperties: properties,
    ksqlHostQueryStatus: Object.fromEntries(
      hosts.map((host) => [host, failing.includes(host) ? 'ERROR' : 'RUNNING']),
    ),
    queryType: query.writes === '' ? 'PUSH' : 'PERSISTENT',
    state: run?.state,
    queryErrors:
      run?.health.errors.map((one) => ({ ...one, errorMessage: redact(one.errorMessage, reads) })) ?? [],
    problems,
    warnings: (await run?.fetchWarnings())?.map(redacted) ?? [],
    consumerGroupId: run && engine.applications.idOf(query),
    processingLog: run?.processingLog.latest ?? [],
    tasks: run?.streams?.metrics().tasks ?? [],
  }
}
