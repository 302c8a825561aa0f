/**
 * Runs an admin operation on many items: one request per broker, retries for only the items that need them, and one
 * error that reports the outcome of every item.
 */
import { partitionName } from '../../common/partitions.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { Api } from '../../protocol/schema/message.ts'
import type { CallOptions } from '../abort.ts'
import { brokerError, ClientError, type ClientErrorCode, isOutcomeUnknown } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'
import type { TopicPartition } from '../types.ts'
import { anyBroker, type Route } from './routes.ts'

/** How long a broker may wait for a change to complete. */
export const TIMEOUT_MS = 30_000

const ABSENT_CODES: readonly ClientErrorCode[] = ['UNKNOWN_TOPIC_OR_PARTITION', 'GROUP_ID_NOT_FOUND']

/** The caller's object for each copy of an item. An error reports that, because programs look it up in their list. */
export const givenItems = new WeakMap<object, unknown>()

function withGivenItem<Outcome extends { readonly item: unknown }>(outcome: Outcome): Outcome {
  return { ...outcome, item: givenItems.get(outcome.item as object) ?? outcome.item }
}

/** Some or all items of an admin call failed. `code` is that of the first failure. */
export class AdminError<Item = unknown, Value = unknown> extends ClientError {
  readonly failed: readonly { readonly item: Item; readonly error: ClientError }[]
  readonly succeeded: readonly { readonly item: Item; readonly value: Value }[]

  constructor(
    first: ClientError,
    failed: AdminError<Item, Value>['failed'],
    succeeded: AdminError<Item, Value>['succeeded'],
  ) {
    const total = failed.length + succeeded.length
    const message = total === 1 ? first.message : `${first.message} (${failed.length} of ${total} failed)`
    super(
      first.code,
      message,
      failed.every(({ error }) => error.retriable),
      { cause: first },
    )
    this.name = 'AdminError'
    this.failed = failed.map(withGivenItem)
    this.succeeded = succeeded.map(withGivenItem)
  }
}

/** Resolves without the topics or groups that do not exist, such as one that was deleted after it was listed. */
export function existingOnly<Value>(call: Promise<Value[]>): Promise<Value[]> {
  return call.catch((error: unknown) => {
    if (!(error instanceof AdminError)) throw error
    const other = error.failed.find((failure) => !ABSENT_CODES.includes(failure.error.code))
    if (other !== undefined) throw other.error
    return error.succeeded.map(({ value }) => value as Value)
  })
}

export interface BatchOptions extends CallOptions {
  /** How long to retry. 0 makes one attempt. Default: the client's `retryMs`. */
  readonly retryMs?: number | undefined
  /** @internal Replaces the retries by time. Each attempt covers only the items that are still pending. */
  readonly retrying?: (attempt: () => Promise<void>) => Promise<void>
  /** @internal Replaces `TIMEOUT_MS` for topics, partitions and reassignments. */
  readonly timeoutMs?: number
}

/** For callers that handle an unknown outcome themselves. */
export const ONCE: BatchOptions = { retryMs: 0 }

export interface ChangeOptions extends BatchOptions {
  /** The broker checks the change without making it. */
  readonly validateOnly?: boolean | undefined
}

export interface Operation<Item, Value> {
  /** Default: any broker. */
  readonly route?: Route<Item>
  /** Sends one request, and returns a function that reads an item's result or throws its error. */
  send(node: number | null, items: readonly Item[]): Promise<(item: Item, index: number) => Value>
  /** For a deletion: the error with which a retry learns that an attempt whose response was lost succeeded. */
  readonly doneIfRepeated?: ClientErrorCode
}

interface Entry<Item, Value> {
  readonly item: Item
  value?: Value
  error: ClientError | null
  isPending: boolean
  mayHaveApplied: boolean
}

/** Whether the change may have been made although its request failed. */
export function mayHaveApplied(error: ClientError): boolean {
  return isOutcomeUnknown(error) || error.code === 'REQUEST_TIMED_OUT'
}

/** Returns the results in the order of `items`, or throws an `AdminError`. */
export async function runBatch<Item, Value>(
  cluster: Cluster,
  items: readonly Item[],
  { retryMs, signal, retrying = (attempt) => cluster.retrying(attempt, retryMs, signal) }: BatchOptions,
  operation: Operation<Item, Value>,
): Promise<Value[]> {
  const entries = items.map(
    (item): Entry<Item, Value> => ({ item, error: null, isPending: true, mayHaveApplied: false }),
  )
  const attempt = async (): Promise<void> => {
    await attemptOnce(
      cluster,
      entries.filter(({ isPending }) => isPending),
      operation,
      signal,
    )
    const retriable = entries.find(({ isPending }) => isPending)
    if (retriable !== undefined) throw retriable.error
  }
  await retrying(attempt).catch((error: unknown) => {
    if (!(error instanceof ClientError)) throw error
  })
  const failed = entries.flatMap(({ item, error }) => (error === null ? [] : [{ item, error }]))
  if (failed[0] === undefined) return entries.map(({ value }) => value as Value)
  const succeeded = entries.flatMap(({ item, value, error }) =>
    error === null ? [{ item, value: value as Value }] : [],
  )
  throw new AdminError(failed[0].error, failed, succeeded)
}

async function attemptOnce<Item, Value>(
  cluster: Cluster,
  entries: readonly Entry<Item, Value>[],
  { route = anyBroker, send, doneIfRepeated }: Operation<Item, Value>,
  signal: AbortSignal | undefined,
): Promise<void> {
  const fail = (entry: Entry<Item, Value>, error: unknown): void => {
    if (!(error instanceof ClientError)) throw error
    entry.error = entry.mayHaveApplied && error.code === doneIfRepeated ? null : error
    entry.isPending = entry.error !== null && route.onFailed(cluster, entry.item, error)
    entry.mayHaveApplied ||= mayHaveApplied(error)
  }
  const locate = route.locator(
    cluster,
    entries.map(({ item }) => item),
  )
  const nodes = await Promise.all(
    entries.map((entry) =>
      locate(entry.item, entry.error).catch((error: unknown) => void fail(entry, error)),
    ),
  )
  signal?.throwIfAborted()
  const requests = [...Map.groupBy(entries, (_, index) => nodes[index])].map(async ([node, ofNode]) => {
    if (node === undefined) return
    const read = await send(
      node,
      ofNode.map(({ item }) => item),
    ).catch((error: unknown) => (): Value => {
      throw error
    })
    for (const [index, entry] of ofNode.entries()) {
      try {
        Object.assign(entry, { value: read(entry.item, index), error: null, isPending: false })
      } catch (error) {
        fail(entry, error)
      }
    }
  })
  await Promise.all(requests)
}

interface Result {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

/** Returns a response or one of its results, or throws its error about `subject`. */
export function checked<R extends Result>(result: R | undefined, subject: string): R {
  if (result === undefined)
    throw new ClientError('BAD_ANSWER', `${subject}: the broker's response has no result for it`, false)
  if (result.errorCode !== errorCode.NONE) throw brokerError(result.errorCode, subject, result.errorMessage)
  return result
}

/** Returns a function that looks up a checked result by name. `kind` starts its error messages. */
export function resultsByName<R extends Result>(
  kind: string,
  results: readonly R[],
  nameOf: (result: R) => string | null,
): (name: string) => R {
  const byName = new Map(results.map((result) => [nameOf(result), result]))
  return (name) => checked(byName.get(name), `${kind} ${name}`)
}

/** Returns a function that looks up a partition's checked result. */
export function resultsByPartition<R extends Result & { readonly partitionIndex: number }>(
  topics: readonly { readonly name: string; readonly partitions: readonly R[] }[],
  subjectOf = partitionName,
): (partition: TopicPartition) => R {
  const byName = new Map<string, R>()
  for (const { name: topic, partitions } of topics)
    for (const result of partitions)
      byName.set(partitionName({ topic, partition: result.partitionIndex }), result)
  return (partition) => checked(byName.get(partitionName(partition)), subjectOf(partition))
}

/** Nests partitions under their topics, as requests do. */
export function nestByTopic<Item extends TopicPartition, Nested>(
  items: readonly Item[],
  convert: (item: Item) => Nested,
): { name: string; partitions: Nested[] }[] {
  return [...Map.groupBy(items, ({ topic }) => topic)].map(([name, ofTopic]) => ({
    name,
    partitions: ofTopic.map(convert),
  }))
}

export function byTopicAndPartition(a: TopicPartition, b: TopicPartition): number {
  return a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1
}

/** The protocol's -1 stands for an absent value. */
export function numberOrNull(value: bigint | number): number | null {
  return value < 0 ? null : Number(value)
}

/** Throws UNSUPPORTED if the broker is too old for `feature`, which needs `version` of the API. */
export async function requireVersion(
  cluster: Cluster,
  node: number | null,
  api: Api,
  version: number,
  feature: string,
): Promise<void> {
  const connection = await cluster.connection(node)
  if ((connection.versionOf(api) ?? -1) < version)
    throw new ClientError(
      'UNSUPPORTED',
      `${connection.host}:${connection.port} does not support ${feature}`,
      false,
    )
}
