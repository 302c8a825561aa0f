/** Queries a store wherever its partitions are. */

import { partitionOfKey } from '../../client/internal.ts'
import { backoffMs } from '../../common/backoff.ts'
import type { Clock } from '../../runtime/clock.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import { checkedInteger, StoreUnavailableError, TopologyError } from '../errors.ts'
import type { Timestamped, Windowed } from '../record.ts'
import { RETRY_BACKOFF } from '../runtime/options.ts'
import type { Row } from '../state/codecs.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { TimeRange } from '../state/window-store.ts'
import { type KeyRouting, NULL_GROUP_PARTITION } from '../topology/graph.ts'
import { mergedPages, type ReadRows } from './merged-pages.ts'
import { compareRows, QUERY_ROWS_MAX, type RawQuery, type RawRow } from './raw-query.ts'

export interface QueryOptions {
  /** Asks this partition, or all. Needed for a key that was not partitioned as Java's producer does it. */
  readonly partition?: number | 'all' | undefined
  /** How long to wait for a rebalance or a restore. Default: 10,000. */
  readonly timeoutMs?: number | undefined
}

export interface ScanOptions extends QueryOptions {
  /** At most 100,000. Without it, a query returns all its rows, and fails if it reaches that many. */
  readonly limit?: number | undefined
}

interface KeyBounds<Key> {
  readonly from?: Key | undefined
  readonly to?: Key | undefined
}

/** Its methods throw `StoreUnavailableError`. */
export interface QueryRouter {
  readonly clock: Clock
  /** The routing's topic is the real one. */
  layoutOf(store: StoreDefinition): {
    readonly partitionCount: number
    readonly routing: KeyRouting | undefined
  }
  execute(query: RawQuery): Promise<RawRow[]>
}

const TIMEOUT_MS_DEFAULT = 10_000

export class StoreQuery<Key, Value> {
  readonly #store: StoreDefinition
  readonly #router: QueryRouter

  /** @internal Use `Streams.query`. */
  constructor(store: StoreDefinition, router: QueryRouter) {
    this.#store = store
    this.#router = router
  }

  /** For a key-value store, or with `asOfMs` for a versioned one. */
  async get(
    key: Key,
    options: QueryOptions & { readonly asOfMs?: number | undefined } = {},
  ): Promise<Value | null> {
    const [row] = await this.#run<Key>(false, key, { toMs: options.asOfMs }, options)
    return row?.value ?? null
  }

  /** Like `get`, with the timestamp of the row. */
  async getTimestamped(key: Key, options: QueryOptions = {}): Promise<Timestamped<Value> | null> {
    const [row] = await this.#run<Key>(false, key, {}, options)
    return row === undefined ? null : { value: row.value, timestampMs: row.timestampMs }
  }

  /** The rows of a key-value store in the order of their encoded keys. Both bounds are inclusive. */
  async range(
    options: ScanOptions & { readonly from?: Key | undefined; readonly to?: Key | undefined } = {},
  ): Promise<Row<Key, Value>[]> {
    return await this.#run(false, undefined, this.#encoded(options), options)
  }

  /** @internal All rows of `range`, in pages. Each row is read once, however many partitions there are. */
  async *scan(bounds: KeyBounds<Key>): AsyncIterable<Row<Key, Value>[]> {
    const { from, to } = this.#encoded(bounds)
    const partitions = await this.#retrying(TIMEOUT_MS_DEFAULT, () =>
      this.#choosePartitions(undefined, 'all'),
    )
    const read: ReadRows = (partition, start, limit) =>
      this.#retrying(TIMEOUT_MS_DEFAULT, () =>
        this.#router.execute({ store: this.#store.name, partitions: [partition], from: start, to, limit }),
      )
    for await (const rows of mergedPages(partitions, from, read)) yield rows.map((row) => this.#decoded(row))
  }

  /** The windows that start in the range, or the sessions that overlap it, oldest first. Without `key`, those of any keys. */
  windows(
    options: ScanOptions & TimeRange & { readonly key?: Key | undefined } = {},
  ): Promise<Row<Windowed<Key>, Value>[]> {
    return this.#run(true, options.key, { fromMs: options.fromMs, toMs: options.toMs }, options)
  }

  async #run<RowKey>(
    isWindowed: boolean,
    key: Key | undefined,
    bounds: Partial<RawQuery>,
    options: ScanOptions,
  ): Promise<Row<RowKey, Value>[]> {
    const { name: store, codecs, layout } = this.#store
    if (isWindowed !== /^(window|session)/.test(layout))
      throw new TopologyError(
        `Store ${store} (${layout}) is queried with ${isWindowed ? 'get or range' : 'windows'}`,
      )
    const limit = checkedInteger('limit', options.limit ?? QUERY_ROWS_MAX, 1)
    if (limit > QUERY_ROWS_MAX) throw new TopologyError(`limit must be at most ${QUERY_ROWS_MAX}`)

    const query = { ...bounds, store, limit, key: key === undefined ? undefined : codecs.key.encode(key) }
    const rows = await this.#retrying(options.timeoutMs ?? TIMEOUT_MS_DEFAULT, async () =>
      this.#router.execute({ ...query, partitions: await this.#choosePartitions(key, options.partition) }),
    )
    if (options.limit === undefined && rows.length >= limit)
      throw new RangeError(`The result has ${limit} rows or more. Narrow the range, or set a limit.`)

    return rows
      .sort(compareRows)
      .slice(0, limit)
      .map((row) => this.#decoded(row))
  }

  #encoded(bounds: KeyBounds<Key>): Pick<RawQuery, 'from' | 'to'> {
    const [from, to] = [bounds.from, bounds.to].map((key) =>
      key === undefined ? undefined : this.#store.codecs.key.encode(key),
    )
    return { from, to }
  }

  #decoded<RowKey>({ key, value, timestampMs }: RawRow): Row<RowKey, Value> {
    const { codecs } = this.#store
    return {
      key: (typeof key === 'string'
        ? codecs.key.decode(key)
        : { ...key, key: codecs.key.decode(key.key) }) as RowKey,
      value: codecs.value.decode(value) as Value,
      timestampMs,
    }
  }

  async #choosePartitions(key: Key | undefined, chosen: QueryOptions['partition']): Promise<number[]> {
    const { partitionCount, routing } = this.#router.layoutOf(this.#store)
    if (typeof chosen === 'number' && checkedInteger('partition', chosen) >= partitionCount)
      throw new TopologyError(`Store ${this.#store.name} has ${partitionCount} partitions`)
    if (typeof chosen === 'number') return [chosen]
    if (chosen === 'all' || key === undefined || routing === undefined)
      return Array.from({ length: partitionCount }, (_, partition) => partition)
    if (key === null) return [NULL_GROUP_PARTITION]
    return [
      partitionOfKey(
        await routing.key.serialize(key, { topic: routing.topic, field: 'key' }),
        partitionCount,
      ),
    ]
  }

  async #retrying<T>(timeoutMs: number, attempt: () => Promise<T>): Promise<T> {
    const { clock } = this.#router
    const deadlineMs = clock.monotonicMs() + timeoutMs
    for (let retries = 0; ; retries++) {
      try {
        return await attempt()
      } catch (error) {
        const leftMs = deadlineMs - clock.monotonicMs()
        if (!(error instanceof StoreUnavailableError) || leftMs <= 0) throw error
        await pause(clock, Math.min(leftMs, backoffMs(RETRY_BACKOFF, retries)))
      }
    }
  }
}
