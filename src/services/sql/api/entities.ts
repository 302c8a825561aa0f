/** The entries of a response of `POST /ksql`, in the JSON of ksqlDB's API. */
import * as s from '../../common/http/api/schema.ts'

const strings = s.array(s.string)
const optionalText = s.optional(s.string)
/** Connect's own JSON. */
const fromConnect = s.unknown

export interface SchemaInfo {
  readonly type: string
  readonly fields: readonly FieldInfo[] | null
  readonly memberSchema: SchemaInfo | null
  readonly keySchema?: SchemaInfo | undefined
  readonly parameters?: { readonly precision: number; readonly scale: number } | undefined
}

export interface FieldInfo {
  readonly name: string
  readonly schema: SchemaInfo
  readonly type?: 'KEY' | 'HEADER' | undefined
  readonly headerKey?: string | undefined
}

const fieldWith = (schema: s.Schema<SchemaInfo>): s.Schema<FieldInfo> =>
  s.object({ name: s.string, schema, type: s.optional(s.choice(['KEY', 'HEADER'])), headerKey: optionalText })

const schemaInfo = s.recursive<SchemaInfo>('SchemaInfo', (self) =>
  s.object({
    type: s.string,
    fields: s.nullable(s.array(fieldWith(self))),
    memberSchema: s.nullable(self),
    keySchema: s.optional(self),
    parameters: s.optional(s.object({ precision: s.natural, scale: s.natural })),
  }),
)
const fields = s.array(s.named('FieldInfo', fieldWith(schemaInfo)))

const source = {
  type: s.choice(['STREAM', 'TABLE']),
  name: s.string,
  topic: s.string,
  keyFormat: s.string,
  valueFormat: s.string,
}
const sourceInfo = s.named('SourceInfo', s.object({ ...source, isWindowed: s.boolean }))

const queryType = s.choice(['PERSISTENT', 'PUSH'])
const queryState = s.choice(['RUNNING', 'PAUSED', 'ERROR'])
const runningQuery = s.named(
  'RunningQuery',
  s.object({
    id: s.string,
    queryString: s.string,
    sinks: strings,
    sinkKafkaTopics: strings,
    sources: strings,
    statusCount: s.record(s.natural),
    queryType,
    state: queryState,
    problem: optionalText,
    consumerGroupId: optionalText,
    droppedCount: s.optional(s.natural),
    lastWarning: s.optional(s.object({ timestamp: s.integer, kind: s.string, message: s.string })),
  }),
)

const partitionOffsets = s.object({
  partition: s.natural,
  logEndOffset: s.nullable(s.integer),
  consumerOffset: s.nullable(s.integer),
})
const offsetSummary = s.object({
  groupId: s.string,
  topicSummaries: s.array(s.object({ kafkaTopic: s.string, offsets: s.array(partitionOffsets) })),
})

const sourceDescription = s.named(
  'SourceDescription',
  s.object({
    ...source,
    statement: s.string,
    windowType: s.nullable(s.string),
    fields,
    timestamp: s.string,
    readQueries: s.array(runningQuery),
    writeQueries: s.array(runningQuery),
    sourceConstraints: strings,
    extended: s.boolean,
    partitions: s.natural,
    replication: s.natural,
    statistics: s.string,
    errorStats: s.string,
    queryOffsetSummaries: s.array(offsetSummary),
    clusterStatistics: s.array(s.unknown),
    clusterErrorStats: s.array(s.unknown),
  }),
)

const queryDescription = s.named(
  'QueryDescription',
  s.object({
    id: s.string,
    statementText: s.string,
    windowType: s.nullable(s.string),
    fields,
    sources: strings,
    sinks: strings,
    topology: s.string,
    executionPlan: s.string,
    overriddenProperties: s.record(s.string),
    ksqlHostQueryStatus: s.record(s.string),
    queryType,
    state: s.optional(queryState),
    queryErrors: s.array(s.object({ timestamp: s.integer, errorMessage: s.string, type: s.string })),
    problems: s.array(
      s.object({
        kind: s.choice(['halted', 'stalled']),
        task: s.nullable(s.string),
        message: s.string,
        topic: optionalText,
        partition: s.optional(s.natural),
        offset: s.optional(s.natural),
        server: optionalText,
        skip: s.optional(s.object({ id: s.string, of: s.choice(['record', 'value']) })),
      }),
    ),
    warnings: s.array(s.object({ timestamp: s.integer, kind: s.string, message: s.string })),
    consumerGroupId: optionalText,
    processingLog: s.array(s.object({ timestamp: s.integer, message: s.string })),
    tasks: s.array(
      s.object({
        id: s.string,
        role: s.string,
        lag: s.nullable(s.integer),
        streamTimeMs: s.nullable(s.integer),
        watermarkMs: s.nullable(s.integer),
      }),
    ),
  }),
)

const topics = s.array(
  s.named(
    'TopicInfo',
    s.object({
      name: s.string,
      replicaInfo: s.array(s.natural),
      consumerCount: s.optional(s.natural),
      consumerGroupCount: s.optional(s.natural),
    }),
  ),
)

const parameter = s.object({ name: s.string, type: s.string, description: s.string, isVariadic: s.boolean })
const property = s.object({
  name: s.string,
  scope: s.string,
  value: s.nullable(s.string),
  editable: s.boolean,
  level: s.string,
})

export const commandStatus = s.named(
  'CommandStatus',
  s.object({ status: s.string, message: s.string, queryId: s.optional(s.nullable(s.string)) }),
)

/** The fields of each `@type`. */
const KINDS = {
  currentStatus: { commandId: s.string, commandStatus, commandSequenceNumber: s.integer },
  terminate_query: { queryId: s.string, wasTerminated: s.boolean },
  warning_entity: { message: s.string },
  streams: { streams: s.array(sourceInfo) },
  tables: { tables: s.array(sourceInfo) },
  sourceDescription: { sourceDescription },
  source_descriptions: { sourceDescriptions: s.array(sourceDescription) },
  queries: { queries: s.array(runningQuery) },
  queryDescription: { queryDescription },
  query_descriptions: { queryDescriptions: s.array(queryDescription) },
  kafka_topics: { topics },
  kafka_topics_extended: { topics },
  function_names: { functions: s.array(s.object({ name: s.string, type: s.string, category: s.string })) },
  describe_function: {
    name: s.string,
    description: s.string,
    author: s.string,
    version: s.string,
    path: s.string,
    type: s.string,
    functions: s.array(
      s.object({ arguments: s.array(parameter), returnType: s.string, description: s.string }),
    ),
  },
  type_list: { types: s.record(schemaInfo) },
  properties: { properties: s.array(property), overwrittenProperties: strings, defaultProperties: strings },
  variables: { variables: s.array(s.object({ name: s.string, value: s.string })) },
  assert_topic: { topicName: s.string, exists: s.boolean },
  assert_schema: { subject: s.nullable(s.string), id: s.nullable(s.integer), exists: s.boolean },
  connector_info: { info: fromConnect },
  drop_connector: { connectorName: s.string },
  connector_description: {
    connectorClass: optionalText,
    status: fromConnect,
    sources: s.array(s.unknown),
    topics: strings,
  },
  connector_list: {
    connectors: s.array(
      s.object({ name: s.string, type: s.string, className: optionalText, state: optionalText }),
    ),
  },
  connector_plugins_list: {
    connectorsPlugins: s.optional(
      s.array(s.object({ className: s.string, type: s.string, version: optionalText })),
    ),
  },
}

type Kinds = typeof KINDS
export type Entity = {
  [Kind in keyof Kinds]: { readonly '@type': Kind } & s.InferFields<Kinds[Kind]>
}[keyof Kinds]
export type ResponseEntity = Entity & {
  readonly statementText: string
  readonly warnings: readonly unknown[]
}
export type SourceInfo = s.Infer<typeof sourceInfo>
export type SourceDescription = s.Infer<typeof sourceDescription>
export type OffsetSummary = s.Infer<typeof offsetSummary>
export type RunningQuery = s.Infer<typeof runningQuery>
export type QueryDescription = s.Infer<typeof queryDescription>

const variants = Object.entries(KINDS).map(([kind, own]) =>
  s.object({ '@type': s.choice([kind]), ...own, statementText: s.string, warnings: s.array(s.unknown) }),
)

export const entities = s.array(s.named('Entity', s.union(...variants))) as s.Schema<
  readonly ResponseEntity[]
>
