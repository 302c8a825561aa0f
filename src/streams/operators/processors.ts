/** The Processor API, and deduplication. */
import { checkedInteger, TopologyError } from '../errors.ts'
import { derive, NO_HEADERS, type StreamRecord } from '../record.ts'
import { checkTimestamp } from '../state/codecs.ts'
import { type StoreDefinition, stores } from '../state/store-definition.ts'
import type { NodeContext, Operator, PunctuationClock, RecordSource } from '../topology/graph.ts'
import { type Materialized, storeName } from './materialized.ts'
import { type StreamPlan, withNode } from './plan.ts'
import { synchronous } from './stateless.ts'
import { copartition, partitioned } from './topics.ts'

export interface ProcessorContext<Key, Value> {
  readonly partition: number
  /** The greatest timestamp that the task has seen, or -1. One that is ahead of the clock may not count yet. */
  readonly streamTimeMs: number
  /** Where the current record was read. Null in a punctuation. */
  readonly source: RecordSource | null
  /** The timestamp and the headers default to the current record's. */
  forward(record: Pick<StreamRecord<Key, Value>, 'key' | 'value'> & Partial<StreamRecord<Key, Value>>): void
  /** @internal Reports the current record as dropped. */
  readonly drop: NodeContext['drop']
  /** This task's partition of a store that was passed to `process`. */
  store<Store>(definition: StoreDefinition<Store>): Store
  /** Calls back at an interval. Stream time advances only with records. Missed intervals are skipped. */
  schedule(
    intervalMs: number,
    clock: PunctuationClock,
    callback: (timeMs: number) => void,
  ): { cancel(): void }
}

export interface Processor<Key, Value> {
  /** Handles one record, synchronously. It emits results with the context's `forward`. */
  process(record: StreamRecord<Key, Value>): void
  /** Called when the task closes. */
  close?(): void
}

/** Runs for each task, and again after a rebalance or an aborted transaction. Only what is in stores survives that. */
export type ProcessorFactory<KeyIn, ValueIn, KeyOut, ValueOut> = (
  context: ProcessorContext<KeyOut, ValueOut>,
) => Processor<KeyIn, ValueIn>

export function process(
  stream: StreamPlan,
  factory: ProcessorFactory<unknown, unknown, unknown, unknown>,
  definitions: readonly StoreDefinition[],
  keepsTime: boolean,
): StreamPlan {
  // A store is only meaningful if all records of a key reach it.
  const input = definitions.length > 0 ? partitioned(stream, { keepsNullKeys: true }) : stream
  if (definitions.length > 0) copartition([input])

  const create = (context: NodeContext): Operator => {
    let current: Pick<StreamRecord, 'timestampMs' | 'headers'> | null = null
    const runAt = (at: NonNullable<typeof current>, work: () => unknown): void => {
      current = at
      try {
        synchronous('process', work())
      } finally {
        current = null
      }
    }

    const processor = factory({
      partition: context.partition,
      drop: context.drop,
      get streamTimeMs() {
        return context.streamTimeMs
      },
      get source() {
        return context.source
      },
      forward({ key, value, timestampMs, headers }) {
        if (current === null)
          throw new Error('forward works only while a record or a punctuation is processed')
        context.forward(
          derive(
            {
              timestampMs: checkTimestamp(timestampMs ?? current.timestampMs),
              headers: headers ?? current.headers,
            },
            key,
            value,
          ),
        )
      },
      store(definition) {
        if (definitions.includes(definition)) return context.store(definition)
        throw new TopologyError(
          `Store ${definition.name} is not among the stores that were passed to process`,
        )
      },
      schedule: (intervalMs, clock, callback) =>
        context.schedule(checkedInteger('intervalMs', intervalMs, 1), clock, (timestampMs) =>
          runAt({ timestampMs, headers: NO_HEADERS }, () => callback(timestampMs)),
        ),
    })
    return {
      process: (record) => runAt(record, () => processor.process(record)),
      close: () => processor.close?.(),
    }
  }
  const processed = withNode(input, 'process', create, definitions)
  processed.node.setsTime = !keepsTime
  return processed
}

/** Passes the first record with each key and id. A duplicate does not extend the time for which the id is remembered. */
export function deduplicate(
  stream: StreamPlan,
  idOf: (key: unknown, value: unknown) => unknown,
  options: Pick<Materialized, 'name' | 'storage'> & { readonly withinMs: number },
): StreamPlan {
  const input = partitioned(stream, { keepsNullKeys: true })
  copartition([input])
  const ttlMs = checkedInteger('withinMs', options.withinMs) + 1
  const store = stores.keyValue<unknown, true>(storeName(input, 'deduplicate', options), {
    storage: options.storage,
    ttlMs,
  })

  const create = (context: NodeContext): Operator => {
    const seen = context.store(store)
    return {
      process(record) {
        const identity = [record.key, idOf(record.key, record.value)]
        if (identity.includes(null)) return context.forward(record)
        if (seen.get(identity) !== null) return context.drop('duplicate')
        // Stream time, so that a late record is remembered for as long as any other.
        seen.put(identity, true, Math.max(record.timestampMs, context.streamTimeMs))
        context.forward(record)
      },
    }
  }
  return withNode(input, 'deduplicate', create, [store])
}
