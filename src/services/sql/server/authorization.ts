/**
 * What a statement needs of its caller's rights in Kafka, since the server executes it with its own login.
 *
 * The catalog has no owners, so a stream, a table or a query belongs to those who have the rights on its topics.
 */

import { forbidden, type Rights } from '../../common/security/rights.ts'
import type { SubjectGuard } from '../../common/security/subject-guard.ts'
import { type Catalog, type Change, type PersistentQuery, requireSource } from '../catalog/catalog.ts'
import { describeKind, type Source } from '../catalog/source.ts'
import type { SchemaStore } from '../formats/schema-store.ts'
import type { CommandStatement, PlannedCommand } from '../planner/commands.ts'
import { stepsOf } from '../planner/plan.ts'
import { sourceNamesOf } from '../planner/select.ts'
import type { TopicLookup } from '../planner/topics.ts'
import type { Query } from '../syntax/ast.ts'

export interface Lookups {
  readonly topics: TopicLookup
  readonly schemas: SchemaStore
}

/** What the planner finds out, and the schemas that a statement registers, are limited to the caller's rights. */
export function guarded(
  { topics, schemas, subjectGuard }: Lookups & { readonly subjectGuard: SubjectGuard | null },
  rights: Rights,
): Lookups {
  return {
    topics: {
      async describe(topic) {
        await rights.requireOnTopics('DESCRIBE', [topic], 'use it')
        return await topics.describe(topic)
      },
    },
    schemas: {
      async latest(subject) {
        await subjectGuard?.requireOnSubject(rights, 'read', subject)
        return await schemas.latest(subject)
      },
      async byId(id, subject) {
        const schema = await schemas.byId(id, subject)
        if (schema !== null) await subjectGuard?.requireOnId(rights, id, subject)
        return schema
      },
      async register(subject, schemaType, text) {
        await subjectGuard?.requireOnSubject(rights, 'write', subject)
        return await schemas.register(subject, schemaType, text)
      },
      async delete(subject) {
        await subjectGuard?.requireOnSubject(rights, 'write', subject)
        await schemas.delete(subject)
      },
    },
  }
}

/** Call it before planning, whose errors name columns. */
export function authorizeReading(query: Query, catalog: Catalog, rights: Rights): Promise<void> {
  const topics = sourceNamesOf(query).map((name) => requireSource(catalog, name).topic)
  return rights.requireOnTopics('READ', topics, 'run this query')
}

/** Call it before planning, whose errors name the columns and the queries of the statement's target. */
export async function authorizePlanning(
  statement: CommandStatement,
  catalog: Catalog,
  rights: Rights,
): Promise<void> {
  if ('query' in statement) await authorizeReading(statement.query, catalog, rights)
  const halted = statement.kind === 'skip' ? catalog.queries.get(statement.id) : undefined
  if (halted !== undefined) await authorizeRunning(halted, `change query ${halted.id}`, rights)
  const hasTarget = 'name' in statement && !statement.kind.endsWith('-type')
  const target = hasTarget ? catalog.sources.get(statement.name) : undefined
  if (target !== undefined) await authorizeSeeing(target, rights)
}

export function authorizeInserting(source: Source, rights: Rights): Promise<void> {
  return rights.requireOnTopics('WRITE', [source.topic], `insert into ${describeKind(source)}`)
}

/** Columns are a schema, so the rule is that of a subject. */
export async function authorizeSeeing(source: Source, rights: Rights): Promise<void> {
  if ((await rights.topicsWith([source.topic], 'READ', 'WRITE')).size === 0)
    throw forbidden(`use ${describeKind(source)}`, `READ or WRITE on topic ${source.topic}`)
}

function topicsReadBy({ plan }: PersistentQuery): string[] {
  return stepsOf(plan.root).flatMap((step) => (step.kind === 'source' ? [step.source.topic] : []))
}

/** A query's errors can quote its input. */
export function authorizeExplaining(query: PersistentQuery, rights: Rights): Promise<void> {
  return rights.requireOnTopics('READ', topicsReadBy(query), `see query ${query.id}`)
}

/** The part of the catalog that the caller may describe and explain. */
export async function visibleCatalog(catalog: Catalog, rights: Rights): Promise<Catalog> {
  const sourceTopics = [...catalog.sources.values()].map(({ topic }) => topic)
  const used = await rights.topicsWith(sourceTopics, 'READ', 'WRITE')
  const read = await rights.topicsWith([...catalog.queries.values()].flatMap(topicsReadBy), 'READ')

  const sources = [...catalog.sources].filter(([, { topic }]) => used.has(topic))
  const queries = [...catalog.queries].filter(([, query]) =>
    topicsReadBy(query).every((topic) => read.has(topic)),
  )
  return { ...catalog, sources: new Map(sources), queries: new Map(queries) }
}

/** Removes what the caller may not know from a problem or a warning of a query that reads `sources`. */
export type Redact = (message: string, sources: readonly string[]) => string

/** These parts of the messages of Streams name queries, topics and offsets upstream. */
const UPSTREAM_WAIT =
  /(?<=Event time stands still: |it cannot fetch the progress upstream, so no window closes: ).*/s
const UPSTREAM_RECORD = /\. Time was advanced by the record .*[^.]/
const TRANSACTION = /the open transaction "(?:[^"\\]|\\.)*"/

/** A query waits for those before it, whose inputs its caller may have no right to. No right on a topic covers a transactional id. */
export async function redactorOf(catalog: Catalog, rights: Rights): Promise<Redact> {
  if (await rights.hasOnCluster('ALTER')) return (message) => message
  const queries = [...catalog.queries.values()]
  const readable = await rights.topicsWith(queries.flatMap(topicsReadBy), 'READ')
  const topicsBehind = (sources: readonly string[]): string[] => {
    const topics = new Set(sources.map((name) => catalog.sources.get(name)?.topic))
    const writers = new Set<PersistentQuery>()
    for (const topic of topics)
      for (const query of queries.filter(({ plan }) => plan.sink !== null && plan.sink.topic === topic)) {
        writers.add(query)
        for (const input of topicsReadBy(query)) topics.add(input)
      }
    return [...writers].flatMap(topicsReadBy)
  }

  return (message, sources) =>
    topicsBehind(sources).every((topic) => readable.has(topic))
      ? message.replace(TRANSACTION, 'an open transaction')
      : message
          .replace(UPSTREAM_RECORD, '')
          .replace(UPSTREAM_WAIT, 'to see why, you need READ on the inputs of the queries upstream')
}

async function authorizeRunning(query: PersistentQuery, action: string, rights: Rights): Promise<void> {
  await rights.requireOnTopics('READ', topicsReadBy(query), action)
  if (query.plan.sink !== null) await rights.requireOnTopics('WRITE', [query.plan.sink.topic], action)
}

async function authorizeChange(change: Change, catalog: Catalog, rights: Rights): Promise<void> {
  if (change.of === 'types') return await rights.requireOnCluster('ALTER', 'change a type')

  if (change.of === 'queries') {
    const old = catalog.queries.get(change.name)
    if (old !== undefined) await authorizeRunning(old, `change query ${old.id}`, rights)
    if (change.value !== null) await authorizeRunning(change.value, 'run this query', rights)
    return
  }

  // Writers rely on a name, so a reader can remove only what CREATE SOURCE has declared.
  const old = catalog.sources.get(change.name)
  if (old?.isReadOnly) await authorizeSeeing(old, rights)
  else if (old !== undefined)
    await rights.requireOnTopics('WRITE', [old.topic], `change ${describeKind(old)}`)
  if (change.value !== null) await authorizeSeeing(change.value, rights)
}

/** `catalog` is the one that the command was planned on. */
export async function authorizeCommand(
  { changes, newTopic, deleted }: PlannedCommand,
  catalog: Catalog,
  rights: Rights,
): Promise<void> {
  for (const change of changes) await authorizeChange(change, catalog, rights)
  if (newTopic && !(await rights.hasOnCluster('CREATE')))
    await rights.requireOnTopics('CREATE', [newTopic.name], 'create it')
  if (deleted) await rights.requireOnTopics('DELETE', [deleted.topic], 'delete it')
}
