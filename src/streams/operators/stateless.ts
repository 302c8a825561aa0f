/** The operators of a stream that look at one record at a time, and those that call asynchronous functions. */
import { reportedElsewhere } from '../../common/errors.ts'
import { defaultKeyCodec } from '../encoding/codec.ts'
import { checkedInteger } from '../errors.ts'
import { derive, type StreamRecord } from '../record.ts'
import type { NodeContext } from '../topology/graph.ts'
import { type StreamPlan, withNode } from './plan.ts'

type Emit = (record: StreamRecord) => void

export function transform(
  stream: StreamPlan,
  operator: string,
  process: (record: StreamRecord, emit: Emit, context: NodeContext) => void,
): StreamPlan {
  return withNode(stream, operator, (context) => {
    const { forward } = context
    return { process: (record) => process(record, forward, context) }
  })
}

/** Marks a stream whose keys may have changed, so that a stateful operator repartitions it. */
export function rekeyed(stream: StreamPlan): StreamPlan {
  return { ...stream, partitionedBy: null }
}

/** A promise in place of a result would pass as a value, or as true. */
export function synchronous<Result>(operator: string, result: Result): Result {
  if (!(result instanceof Promise)) return result
  // The error below replaces its outcome.
  void reportedElsewhere(result)
  throw new TypeError(
    `the function of ${operator} returned a promise; use mapValuesAsync or flatMapValuesAsync`,
  )
}

/** Returns one stream per predicate, and a last one for the records that match none. A record goes to the first match. */
export function branch(
  stream: StreamPlan,
  predicates: readonly ((record: StreamRecord) => unknown)[],
): StreamPlan[] {
  const chosen = transform(stream, 'split', (record, emit) => {
    const index = predicates.findIndex((predicate) => synchronous('split', predicate(record)))
    emit(derive(record, record.key, [index < 0 ? predicates.length : index, record.value]))
  })
  return Array.from({ length: predicates.length + 1 }, (_, own) =>
    transform(chosen, 'branch', (record, emit) => {
      const [index, value] = record.value as [number, unknown]
      if (index === own) emit(derive(record, record.key, value))
    }),
  )
}

export interface AsyncOptions {
  /** Calls in progress per task. Those for one key never overlap. Default: 16. */
  readonly concurrency?: number | undefined
}

const CONCURRENCY_DEFAULT = 16

export function flatMapValuesAsync(
  stream: StreamPlan,
  operator: string,
  mapper: (record: StreamRecord) => Promise<Iterable<unknown>>,
  options: AsyncOptions,
): StreamPlan {
  const concurrency = checkedInteger('concurrency', options.concurrency ?? CONCURRENCY_DEFAULT, 1)
  return withNode(stream, operator, (context) => {
    const work = context.asyncWork(concurrency)
    return {
      process: (record) =>
        work.submit(record.key === null ? null : defaultKeyCodec.encode(record.key), async () => {
          const values = await mapper(record)
          return () => {
            for (const value of values) context.forward(derive(record, record.key, value))
          }
        }),
    }
  })
}
