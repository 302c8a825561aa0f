/** Turns each kind of response to a statement into tables and text. */
import type {
  Entity,
  FieldInfo,
  QueryDescription,
  RunningQuery,
  SchemaInfo,
  Section,
  SourceDescription,
  SourceInfo,
} from './responses.ts'

type Fields = Readonly<Record<string, unknown>>

interface UnitState {
  readonly id?: number
  readonly state: string
  readonly worker_id: string
  readonly trace?: string
}

interface FunctionDescription {
  readonly name: string
  readonly type: string
  readonly description: string
  readonly functions: readonly {
    readonly returnType: string
    readonly arguments: readonly { name: string; type: string; description: string; isVariadic: boolean }[]
  }[]
}

const text = (value: string, title?: string): Section => ({
  ...(title && { title }),
  lines: value.trimEnd().split('\n'),
})
const oneLine = (sql: string): string => sql.replace(/\s*\n\s*/g, ' ')
const timeOf = (ms: number | null): string =>
  ms === null || ms < 0 ? '' : (new Date(ms).toJSON() ?? String(ms))

function table<Item>(
  items: readonly Item[],
  columns: Readonly<Record<string, (item: Item) => unknown>>,
): Section {
  const rows = items.map((item) => Object.values(columns).map((cellOf) => String(cellOf(item) ?? '')))
  return { columns: Object.keys(columns), rows }
}

/** `columns` maps each title to a field. */
function listing(items: unknown, columns: Readonly<Record<string, string>>): Section[] {
  const rows = (items as Fields[]).map((item) =>
    Object.values(columns).map((field) => String(item[field] ?? '')),
  )
  return [{ columns: Object.keys(columns), rows }]
}

/** A part of a description, which is left out if it is empty. */
function part(title: string, section: Section): Section[] {
  return 'rows' in section && section.rows.length === 0 ? [] : [{ ...section, title }]
}

function facts(values: Fields): Section {
  const present = Object.entries(values).filter(([, value]) => value)
  const width = Math.max(...present.map(([name]) => name.length)) + 2
  return { lines: present.map(([name, value]) => `${name}:`.padEnd(width) + String(value)) }
}

export function typeText({ type, fields, memberSchema, keySchema, parameters }: SchemaInfo): string {
  if (fields) return `STRUCT<${fields.map(({ name, schema }) => `${name} ${typeText(schema)}`).join(', ')}>`
  if (memberSchema && type === 'MAP')
    return `MAP<${keySchema ? typeText(keySchema) : 'STRING'}, ${typeText(memberSchema)}>`
  if (memberSchema) return `ARRAY<${typeText(memberSchema)}>`
  return type === 'DECIMAL' ? `DECIMAL(${parameters?.precision}, ${parameters?.scale})` : type
}

function fieldTable(fields: readonly FieldInfo[]): Section {
  return table(fields, {
    Column: ({ name }) => name,
    Type: ({ schema, type }) => typeText(schema) + (type ? ` (${type.toLowerCase()})` : ''),
  })
}

function sourceTable(sources: readonly SourceInfo[]): Section[] {
  const formats = { 'Key format': 'keyFormat', 'Value format': 'valueFormat' }
  return listing(sources, { Name: 'name', Topic: 'topic', ...formats, Windowed: 'isWindowed' })
}

function queryTable(queries: readonly RunningQuery[]): Section {
  return table(queries, {
    Query: ({ id }) => id,
    Type: ({ queryType }) => queryType,
    State: ({ state }) => state,
    Reads: ({ sources }) => sources?.join(', '),
    Writes: ({ sinks }) => sinks.join(', '),
    ...(queries.some(({ problem }) => problem) && {
      Problem: ({ problem = '' }: RunningQuery) => oneLine(problem),
    }),
  })
}

function sourceSections(source: SourceDescription): Section[] {
  const { name, type, fields, windowType } = source
  const title = `${type} ${name}${windowType ? `, with ${windowType} windows` : ''}`
  if (!source.extended) return [{ ...fieldTable(fields), title }]
  const offsets = source.queryOffsetSummaries
    .flatMap(({ topicSummaries }) => topicSummaries)
    .flatMap(({ kafkaTopic, offsets: partitions }) => partitions.map((each) => ({ kafkaTopic, ...each })))
  return [
    { ...fieldTable(fields), title },
    facts({
      Topic: `${source.topic} (partitions: ${source.partitions}, replicas: ${source.replication})`,
      'Key format': source.keyFormat,
      'Value format': source.valueFormat,
      Timestamp: source.timestamp,
      Statement: oneLine(source.statement),
      Statistics: [source.statistics, source.errorStats].filter(Boolean).join(', '),
    }),
    ...part('Queries', queryTable([...source.writeQueries, ...source.readQueries])),
    ...part(
      'Input offsets',
      table(offsets, {
        Partition: ({ kafkaTopic, partition }) => `${kafkaTopic}-${partition}`,
        Committed: ({ consumerOffset }) => consumerOffset,
        End: ({ logEndOffset }) => logEndOffset,
      }),
    ),
  ]
}

function skipSections({ id, problems = [] }: QueryDescription): Section[] {
  const lines = problems.flatMap(({ skip }) =>
    skip === undefined
      ? []
      : `SKIP ${id} '${skip.id}';  -- ${skip.of === 'record' ? 'leaves that record out of the results' : 'makes that value null'}`,
  )
  return lines.length === 0 ? [] : [{ title: 'To go on', lines }]
}

export function querySections(query: QueryDescription): Section[] {
  const { queryErrors, problems = [], warnings = [], processingLog = [], tasks = [] } = query
  const Time = ({ timestamp }: { timestamp: number }): string => timeOf(timestamp)
  return [
    facts({
      Query: query.id,
      State: query.state,
      Reads: query.sources.join(', '),
      Writes: query.sinks.join(', '),
      Servers: Object.keys(query.ksqlHostQueryStatus).join(', '),
      Properties: Object.entries(query.overriddenProperties)
        .map((entry) => entry.join('='))
        .join(', '),
    }),
    ...part(
      'Problems',
      table(problems, {
        Kind: ({ kind }) => kind,
        Server: ({ server = 'this one' }) => server,
        Reason: ({ message }) => oneLine(message),
      }),
    ),
    ...skipSections(query),
    ...part('Warnings', table(warnings, { Time, Warning: ({ message }) => oneLine(message) })),
    ...part('Errors', table(queryErrors, { Time, Error: ({ errorMessage }) => oneLine(errorMessage) })),
    ...part('Processing log', table(processingLog, { Time, Message: ({ message }) => message })),
    text(query.statementText, 'Statement'),
    ...part('Columns', fieldTable(query.fields)),
    ...part(
      'Tasks on this server',
      table(tasks, {
        Task: ({ id }) => id,
        Role: ({ role }) => role,
        Lag: ({ lag }) => lag,
        'Stream time': ({ streamTimeMs }) => timeOf(streamTimeMs),
        Watermark: ({ streamTimeMs, watermarkMs = streamTimeMs }) => timeOf(watermarkMs),
      }),
    ),
    text(query.executionPlan, 'Plan'),
    text(query.topology, 'Topology'),
  ]
}

function functionSections({ name, type, description, functions }: FunctionDescription): Section[] {
  const lines = functions.map(({ arguments: parameters, returnType }) => {
    const printed = parameters.map(
      (each) =>
        `${each.name} ${each.type}${each.isVariadic ? '...' : each.description === 'optional' ? '?' : ''}`,
    )
    return `${name}(${printed.join(', ')}) ${returnType}`
  })
  return [text(description, `${name} (${type.toLowerCase()})`), { lines }]
}

function connectorSections(entity: {
  connectorClass: string
  topics: readonly string[]
  status: { name: string; type: string; connector: UnitState; tasks: readonly UnitState[] }
}): Section[] {
  const { name, type, connector, tasks } = entity.status
  const { connectorClass, topics } = entity
  return [
    facts({
      Name: name,
      Class: connectorClass,
      Type: type,
      State: connector.state,
      Topics: topics.join(', '),
    }),
    ...listing(tasks, { Task: 'id', State: 'state', Worker: 'worker_id' }),
    ...[connector, ...tasks].flatMap(({ id, trace }) =>
      trace ? [text(trace, id === undefined ? 'Error' : `Error of task ${id}`)] : [],
    ),
  ]
}

function topicSections(topics: readonly (Fields & { replicaInfo: number[] })[], extra = {}): Section[] {
  const rows = topics.map((topic) => ({
    ...topic,
    partitions: topic.replicaInfo.length,
    replicas: [...new Set(topic.replicaInfo)].join(', '),
  }))
  return listing(rows, { Topic: 'name', Partitions: 'partitions', Replicas: 'replicas', ...extra })
}

const existence = (what: string, exists: unknown): Section[] => [
  text(`${what} ${exists ? 'exists' : 'does not exist'}`),
]

/** By `@type`. */
const RENDERERS: Readonly<Record<string, (entity: never) => Section[]>> = {
  currentStatus: ({ commandStatus }: { commandStatus: { message: string } }) => [text(commandStatus.message)],
  warning_entity: ({ message }: { message: string }) => [text(message)],
  terminate_query: ({ queryId }: Fields) => [text(`Terminated ${queryId}`)],
  streams: ({ streams }) => sourceTable(streams),
  tables: ({ tables }) => sourceTable(tables),
  queries: ({ queries }) => [queryTable(queries)],
  sourceDescription: ({ sourceDescription }) => sourceSections(sourceDescription),
  source_descriptions: (entity: { sourceDescriptions: SourceDescription[] }) =>
    entity.sourceDescriptions.flatMap(sourceSections),
  queryDescription: ({ queryDescription }) => querySections(queryDescription),
  query_descriptions: (entity: { queryDescriptions: QueryDescription[] }) =>
    entity.queryDescriptions.flatMap(querySections),
  kafka_topics: ({ topics }) => topicSections(topics),
  kafka_topics_extended: ({ topics }) =>
    topicSections(topics, { Consumers: 'consumerCount', Groups: 'consumerGroupCount' }),
  function_names: ({ functions }) =>
    listing(functions, { Function: 'name', Kind: 'type', Category: 'category' }),
  describe_function: functionSections,
  type_list: ({ types }: { types: Record<string, SchemaInfo> }) => [
    table(Object.entries(types), { Name: ([name]) => name, Type: ([, schema]) => typeText(schema) }),
  ],
  properties: ({
    properties,
    overwrittenProperties,
  }: {
    properties: Fields[]
    overwrittenProperties: unknown[]
  }) => [
    table(properties, {
      Property: ({ name }) => name,
      Value: ({ value }) => value,
      'Set by': ({ name }) => (overwrittenProperties.includes(name) ? 'session' : ''),
    }),
  ],
  variables: ({ variables }) => listing(variables, { Variable: 'name', Value: 'value' }),
  connector_info: ({ info }: { info: Fields }) => [text(`Created connector ${info.name}`)],
  drop_connector: ({ connectorName }: Fields) => [text(`Dropped connector ${connectorName}`)],
  connector_description: connectorSections,
  connector_list: ({ connectors }) =>
    listing(connectors, { Connector: 'name', Type: 'type', Class: 'className', State: 'state' }),
  connector_plugins_list: ({ connectorsPlugins }) =>
    listing(connectorsPlugins, { Class: 'className', Type: 'type', Version: 'version' }),
  assert_topic: ({ topicName, exists }: Fields) => existence(`Topic ${topicName}`, exists),
  assert_schema: ({ subject, id, exists }: Fields) => existence(`Schema ${subject ?? id}`, exists),
}

/** A response that a later server has added is shown as JSON. */
export function sectionsOf(entity: Entity): Section[] {
  const sections = RENDERERS[entity['@type']]?.(entity as never) ?? [text(JSON.stringify(entity, null, 2))]
  return sections.length > 0 ? sections : [text('There are none')]
}
