/**
 * Locates the topic lists in requests and responses, so that a fault can apply to one topic of several.
 *
 * An entry identifies its topic by name or, in newer versions, by id.
 */
import type { ApiName } from './refusals.ts'

interface TopicLists {
  readonly asked: readonly string[]
  readonly answered: string
}

const topicsInTopics: TopicLists = { asked: ['topics'], answered: 'topics' }

export const topicLists = {
  Produce: { asked: ['topicData'], answered: 'responses' },
  Fetch: { asked: ['topics'], answered: 'responses' },
  ListOffsets: topicsInTopics,
  Metadata: topicsInTopics,
  OffsetCommit: topicsInTopics,
  OffsetDelete: topicsInTopics,
  OffsetForLeaderEpoch: topicsInTopics,
  DeleteRecords: topicsInTopics,
  CreateTopics: topicsInTopics,
  CreatePartitions: { asked: ['topics'], answered: 'results' },
  DeleteTopics: { asked: ['topics', 'topicNames'], answered: 'responses' },
  DescribeTopicPartitions: topicsInTopics,
} satisfies Partial<Record<ApiName, TopicLists>>

/** The APIs whose faults can be limited to a topic. */
export type TopicApiName = keyof typeof topicLists

export type NameOf = (topicId: string) => string | undefined

type Body = Readonly<Record<string, unknown>>

export function hasTopics(api: ApiName): api is TopicApiName {
  return Object.hasOwn(topicLists, api)
}

function listIn(body: unknown, field: string): readonly unknown[] {
  const list = (body as Body)[field]
  return Array.isArray(list) ? list : []
}

function nameIn(entry: unknown, nameOf: NameOf): string | undefined {
  if (typeof entry === 'string') return entry
  const { name, topic, topicId } = entry as { name?: unknown; topic?: unknown; topicId?: unknown }
  for (const text of [name, topic]) if (typeof text === 'string' && text !== '') return text
  return typeof topicId === 'string' ? nameOf(topicId) : undefined
}

export function askedTopics(api: TopicApiName, request: unknown, nameOf: NameOf): string[] {
  const entries = topicLists[api].asked.flatMap((field) => listIn(request, field))
  return entries.flatMap((entry) => nameIn(entry, nameOf) ?? [])
}

/** Returns the request with only the topics that pass `keeps`. */
export function requestWith(
  api: TopicApiName,
  request: unknown,
  nameOf: NameOf,
  keeps: (topic: string | undefined) => boolean,
): Body {
  const lists = topicLists[api].asked.map((field) => [
    field,
    listIn(request, field).filter((entry) => keeps(nameIn(entry, nameOf))),
  ])
  return { ...(request as Body), ...Object.fromEntries(lists) }
}

/** Returns the response's topic entries, which can stand in for those of a request. */
export function answeredTopics(api: TopicApiName, answer: unknown): readonly unknown[] {
  return listIn(answer, topicLists[api].answered)
}

/** Replaces the response's entries for the failed topics with those of `errors`. */
export function answerWith(
  api: TopicApiName,
  answer: unknown,
  refused: unknown,
  nameOf: NameOf,
  isStruck: (topic: string | undefined) => boolean,
): Body {
  const { answered } = topicLists[api]
  const unharmed = listIn(answer, answered).filter((entry) => !isStruck(nameIn(entry, nameOf)))
  return { ...(answer as Body), [answered]: [...unharmed, ...listIn(refused, answered)] }
}
