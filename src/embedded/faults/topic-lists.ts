/**
 * Locates the topic lists in requests and responses, so that a fault can apply to one topic of several.
 *
 * An entry identifies its topic by name or, in newer versions, by id.
 */
import type { ApiName } from './error-responses.ts'

interface TopicLists {
  readonly requestFields: readonly string[]
  readonly responseField: string
}

const topicsInTopics: TopicLists = { requestFields: ['topics'], responseField: 'topics' }

export const topicLists = {
  Produce: { requestFields: ['topicData'], responseField: 'responses' },
  Fetch: { requestFields: ['topics'], responseField: 'responses' },
  ListOffsets: topicsInTopics,
  Metadata: topicsInTopics,
  OffsetCommit: topicsInTopics,
  OffsetDelete: topicsInTopics,
  OffsetForLeaderEpoch: topicsInTopics,
  DeleteRecords: topicsInTopics,
  CreateTopics: topicsInTopics,
  CreatePartitions: { requestFields: ['topics'], responseField: 'results' },
  DeleteTopics: { requestFields: ['topics', 'topicNames'], responseField: 'responses' },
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

export function requestedTopics(api: TopicApiName, request: unknown, nameOf: NameOf): string[] {
  const entries = topicLists[api].requestFields.flatMap((field) => listIn(request, field))
  return entries.flatMap((entry) => nameIn(entry, nameOf) ?? [])
}

/** Returns the request with only the topics that pass `keeps`. */
export function requestWith(
  api: TopicApiName,
  request: unknown,
  nameOf: NameOf,
  keeps: (topic: string | undefined) => boolean,
): Body {
  const lists = topicLists[api].requestFields.map((field) => [
    field,
    listIn(request, field).filter((entry) => keeps(nameIn(entry, nameOf))),
  ])
  return { ...(request as Body), ...Object.fromEntries(lists) }
}

/** Returns the response's topic entries, which can stand in for those of a request. */
export function responseTopics(api: TopicApiName, response: unknown): readonly unknown[] {
  return listIn(response, topicLists[api].responseField)
}

/** Replaces the response's entries for the failed topics with those of `errors`. */
export function responseWith(
  api: TopicApiName,
  response: unknown,
  errors: unknown,
  nameOf: NameOf,
  isFailed: (topic: string | undefined) => boolean,
): Body {
  const { responseField } = topicLists[api]
  const kept = listIn(response, responseField).filter((entry) => !isFailed(nameIn(entry, nameOf)))
  return { ...(response as Body), [responseField]: [...kept, ...listIn(errors, responseField)] }
}
