/** SHOW, DESCRIBE and EXPLAIN. */

import { serviceOfTopic } from '../../../admin-tools/service-state.ts'
import { existingOnly } from '../../../client/internal.ts'
import { type PersistentQuery, requireSource } from '../catalog/catalog.ts'
import { defaultProperty, PROPERTY_NAMES, type PropertyName } from '../catalog/config.ts'
import { SqlError } from '../errors.ts'
import { buildTopology } from '../execution/topology.ts'
import type { SqlFunction } from '../functions/definition.ts'
import { BUILT_IN_FUNCTIONS } from '../functions/library.ts'
import { parseSignature } from '../functions/signature.ts'
import { isCommand, planCommand, plannerInput } from '../planner/commands.ts'
import { planPull } from '../planner/pull.ts'
import { planSelect, sourceNamesOf } from '../planner/select.ts'
import {
  authorizeExplaining,
  authorizePlanning,
  authorizeReading,
  authorizeSeeing,
  guarded,
  type Redact,
  redactorOf,
  visibleCatalog,
} from '../server/authorization.ts'
import type { Listing, SourceKind, Statement } from '../syntax/ast.ts'
import type { StatementContext } from './context.ts'
import { listedQuery, queryDescription, schemaInfo, sourceDescription, sourceInfo } from './descriptions.ts'
import type { Entity, QueryDescription, RunningQuery } from './entities.ts'

/** What applies to a property that neither the session nor the server sets. */
/** SHOW PROPERTIES has the defaults of these, and null for any other property that is not set. */
const SHOWN_DEFAULTS: readonly PropertyName[] = [
  'auto.offset.reset',
  'processing.guarantee',
  'commit.interval.ms',
  'ksql.persistence.default.format.key',
]

const isHidden = (topic: string): boolean => topic.startsWith('__') || serviceOfTopic(topic) !== null

/** Without the sink, whose serializers would register schemas. */
async function describeQuery(
  query: PersistentQuery,
  { engine }: StatementContext,
  redact: Redact,
): Promise<QueryDescription> {
  const { functions, schemas } = engine
  const topology = await buildTopology(
    { ...query.plan, sink: null },
    { functions, schemas, config: new Map(Object.entries(query.properties)), report: () => {} },
  )
  return await queryDescription(query, topology.describe(), engine, redact)
}

export async function describeSources(
  kind: SourceKind,
  isExtended: boolean,
  { engine, caller }: StatementContext,
): Promise<Entity> {
  const catalog = await visibleCatalog(engine.catalog, caller.rights)
  const sources = [...catalog.sources.values()].filter((source) => source.kind === kind)
  const redact = await redactorOf(engine.catalog, caller.rights)
  return {
    '@type': 'source_descriptions',
    sourceDescriptions: await Promise.all(
      sources.map((source) => sourceDescription(source, isExtended, catalog, engine, redact)),
    ),
  }
}

export async function describeSource(
  name: string,
  isExtended: boolean,
  { engine, caller }: StatementContext,
): Promise<Entity> {
  const source = requireSource(engine.catalog, name)
  await authorizeSeeing(source, caller.rights)
  const catalog = await visibleCatalog(engine.catalog, caller.rights)
  const redact = await redactorOf(engine.catalog, caller.rights)
  return {
    '@type': 'sourceDescription',
    sourceDescription: await sourceDescription(source, isExtended, catalog, engine, redact),
  }
}

async function listQueries(isExtended: boolean, context: StatementContext): Promise<Entity> {
  const { engine, transient, caller } = context
  const queries = [...(await visibleCatalog(engine.catalog, caller.rights)).queries.values()]
  const redact = await redactorOf(engine.catalog, caller.rights)
  if (isExtended)
    return {
      '@type': 'query_descriptions',
      queryDescriptions: await Promise.all(queries.map((query) => describeQuery(query, context, redact))),
    }

  const pushed = [...(await transient.visibleTo(caller))].map(
    ([id, { text, reads }]): RunningQuery => ({
      id,
      queryString: text,
      sinks: [],
      sinkKafkaTopics: [],
      sources: reads,
      statusCount: { RUNNING: 1 },
      queryType: 'PUSH',
      state: 'RUNNING',
    }),
  )
  const persistent = await Promise.all(queries.map((query) => listedQuery(query, engine, redact)))
  return { '@type': 'queries', queries: [...persistent, ...pushed] }
}

async function listTopics(
  showsAll: boolean,
  isExtended: boolean,
  { engine: { client }, caller }: StatementContext,
): Promise<Entity> {
  const all = await client.admin.listTopics({ includeInternal: true })
  const visible = await caller.rights.topicsWith(all, 'DESCRIBE')
  const names = [...visible].filter((name) => showsAll || !isHidden(name)).sort()
  const details = names.length === 0 ? [] : await existingOnly(client.admin.describeTopics(names))
  const groupIds = isExtended ? (await client.admin.listGroups()).map(({ groupId }) => groupId) : []
  const groups = groupIds.length === 0 ? [] : await existingOnly(client.admin.describeGroups(groupIds))

  const topics = details.map(({ name, partitions }) => {
    const readers = groups.map(
      ({ members }) =>
        members.filter(({ assignment }) => assignment.some(({ topic }) => topic === name)).length,
    )
    const counts = {
      consumerCount: readers.reduce((sum, count) => sum + count, 0),
      consumerGroupCount: readers.filter((count) => count > 0).length,
    }
    return { name, replicaInfo: partitions.map(({ replicas }) => replicas.length), ...(isExtended && counts) }
  })
  return { '@type': isExtended ? 'kafka_topics_extended' : 'kafka_topics', topics }
}

function listProperties({ engine, session }: StatementContext): Entity {
  const { config } = session
  const properties = PROPERTY_NAMES.map((name) => ({
    name,
    scope: 'KSQL',
    value: config.get(name) ?? (SHOWN_DEFAULTS.includes(name) ? String(defaultProperty(name)) : null),
    editable: true,
    level: 'QUERY',
  }))
  return {
    '@type': 'properties',
    properties: [
      {
        name: 'ksql.service.id',
        scope: 'KSQL',
        value: engine.config.serviceId,
        editable: false,
        level: 'SERVER',
      },
      ...properties,
    ],
    overwrittenProperties: [...session.properties.keys()],
    defaultProperties: PROPERTY_NAMES.filter((name) => !config.has(name)),
  }
}

function categoryOf(definition: SqlFunction): string {
  return (
    Object.entries(BUILT_IN_FUNCTIONS).find(([, functions]) => functions.includes(definition))?.[0] ??
    'User-defined'
  )
}

export async function show(
  listing: Exclude<Listing, `${string}CONNECTOR${string}`>,
  isExtended: boolean,
  context: StatementContext,
): Promise<Entity> {
  const { catalog, functions } = context.engine
  switch (listing) {
    case 'STREAMS':
    case 'TABLES': {
      const kind = listing === 'STREAMS' ? 'STREAM' : 'TABLE'
      if (isExtended) return await describeSources(kind, true, context)
      const visible = await visibleCatalog(catalog, context.caller.rights)
      const sources = [...visible.sources.values()].filter((source) => source.kind === kind).map(sourceInfo)
      return kind === 'STREAM'
        ? { '@type': 'streams', streams: sources }
        : { '@type': 'tables', tables: sources }
    }
    case 'QUERIES':
      return await listQueries(isExtended, context)
    case 'TOPICS':
    case 'ALL TOPICS':
      return await listTopics(listing === 'ALL TOPICS', isExtended, context)
    case 'FUNCTIONS':
      return {
        '@type': 'function_names',
        functions: functions.all.map((definition) => ({
          name: definition.name,
          type: definition.kind,
          category: categoryOf(definition),
        })),
      }
    case 'TYPES':
      return {
        '@type': 'type_list',
        types: Object.fromEntries([...catalog.types].map(([name, type]) => [name, schemaInfo(type)])),
      }
    case 'PROPERTIES':
      return listProperties(context)
    case 'VARIABLES':
      return {
        '@type': 'variables',
        variables: [...context.session.variables].map(([name, value]) => ({ name, value })),
      }
  }
}

export function describeFunction({
  name,
  description,
  kind,
  path = 'internal',
  overloads,
}: SqlFunction): Entity {
  const functions = overloads.map(({ signature }) => {
    const { parameters, resultText } = parseSignature(signature)
    const described = parameters.map((parameter) => ({
      name: parameter.name,
      type: parameter.text,
      description: parameter.count === 'optional' ? 'optional' : '',
      isVariadic: parameter.count === 'many',
    }))
    return { arguments: described, returnType: resultText, description: '' }
  })
  return {
    '@type': 'describe_function',
    name,
    description,
    author: '',
    version: '',
    path,
    type: kind,
    functions,
  }
}

async function explained(
  target: string | Statement,
  text: string,
  { engine, session, caller: { rights } }: StatementContext,
): Promise<PersistentQuery | undefined> {
  if (typeof target === 'string') return engine.catalog.queries.get(target)
  const { catalog, functions } = engine
  if (isCommand(target)) await authorizePlanning(target, catalog, rights)
  else if ('query' in target) await authorizeReading(target.query, catalog, rights)

  const input = { text, catalog, functions, ...guarded(engine, rights), config: session.config }
  if (target.kind === 'create-as-select' || target.kind === 'insert-into')
    return (await planCommand(target, input)).query
  if (target.kind !== 'query') return undefined

  const planning = await plannerInput(target.query, input)
  const { step: root } =
    target.query.emit === null ? planPull(target.query, planning) : planSelect(target.query, true, planning)
  return {
    id: '',
    epoch: 0,
    statement: text,
    plan: { root, sink: null },
    reads: sourceNamesOf(target.query),
    writes: '',
    properties: Object.fromEntries(input.config),
    isPaused: false,
  }
}

export async function explain(
  target: string | Statement,
  text: string,
  context: StatementContext,
): Promise<Entity> {
  const query = await explained(target, text.replace(/^EXPLAIN\s*/i, ''), context)
  if (query === undefined)
    throw new SqlError(
      typeof target === 'string'
        ? `There is no persistent query ${target}. SHOW QUERIES lists them.`
        : 'EXPLAIN needs a statement with a query, or the id of one',
    )
  await authorizeExplaining(query, context.caller.rights)
  const redact = await redactorOf(context.engine.catalog, context.caller.rights)
  return { '@type': 'queryDescription', queryDescription: await describeQuery(query, context, redact) }
}
