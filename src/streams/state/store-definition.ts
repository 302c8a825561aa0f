/** Declares stores. A definition is shared by all tasks, and each task opens its own partition of it. */
import type { Serializer } from '../../client/index.ts'
import { codecOf } from '../encoding/codec.ts'
import { checkedInteger, TopologyError } from '../errors.ts'
import type { BufferedStore } from './buffered-store.ts'
import type { Codecs } from './codecs.ts'
import { KeyValueStore } from './key-value-store.ts'
import { SessionStore } from './session-store.ts'
import { VersionedStore } from './versioned-store.ts'
import { WindowStore, type WindowStoreLayout } from './window-store.ts'

export type Storage = 'rocksdb' | 'memory'

export interface StoreOptions<Key = unknown, Value = unknown> {
  /** Must be synchronous. The default handles JSON, bigint, Buffer, Date, Map, Set, and serde's Decimal and Timestamp. */
  readonly key?: Serializer<Key> | undefined
  readonly value?: Serializer<Value> | undefined
  /** Default: the application's. */
  readonly storage?: Storage | undefined
  /** @internal See `Codecs`. */
  readonly isImmutable?: boolean | undefined
}

export interface StoreDefinition<Store = unknown> {
  readonly name: string
  /** What the stored bytes depend on. An application refuses to start if it differs from the last run's. */
  readonly layout: string
  readonly storage: Storage | undefined
  /** @internal Which of its task's watermarks limits its event time. Null if it has none. */
  readonly watermark: 'windows' | 'history' | null
  /** @internal It has results that are emitted only when event time has passed them. */
  readonly holdsResults?: boolean
  /** @internal It has the task's input records that wait for their turn in event time. */
  readonly holdsInput?: boolean
  /** @internal */
  readonly codecs: Codecs
  /** @internal */
  open(bytes: BufferedStore, codecs: Codecs, recordTimeMs: () => number): Store
}

/** It becomes part of a topic's and a directory's name. */
export function checkedName(what: string, name: unknown): string {
  if (typeof name === 'string' && /^\w[\w.-]{0,149}$/.test(name)) return name
  throw new TopologyError(
    `${what} must have 1 to 150 letters, digits, "_", "." or "-", not ${JSON.stringify(name)}`,
  )
}

/** @internal */
export function defineStore<Store, Key = unknown, Value = unknown>(
  name: string,
  layout: string,
  options: StoreOptions<Key, Value>,
  open: (bytes: BufferedStore, codecs: Codecs<Key, Value>, recordTimeMs: () => number) => Store,
  watermark: StoreDefinition['watermark'] = null,
): StoreDefinition<Store> {
  const { key, value, storage, isImmutable } = options as StoreOptions
  if (![undefined, 'rocksdb', 'memory'].includes(storage))
    throw new TopologyError("storage must be 'rocksdb' or 'memory'")
  return {
    name: checkedName("A store's name", name),
    layout: layout + (key ? ', own key serializer' : '') + (value ? ', own value serializer' : ''),
    storage,
    watermark,
    codecs: {
      key: codecOf(key, { topic: name, field: 'key' }),
      value: codecOf(value, { topic: name, field: 'value' }),
      isImmutable,
    },
    open: open as StoreDefinition<Store>['open'],
  }
}

export const stores = {
  /** With `ttlMs`, an entry expires when the store sees a timestamp that much later than its last write's. */
  keyValue<Key, Value>(
    name: string,
    options: StoreOptions<Key, Value> & { readonly ttlMs?: number | undefined } = {},
  ) {
    const ttlMs = options.ttlMs === undefined ? undefined : checkedInteger('ttlMs', options.ttlMs, 1)
    // Entries from before a TTL would not be in its index, and never be deleted.
    const layout = ttlMs === undefined ? 'key-value' : 'key-value with TTL'
    return defineStore(
      name,
      layout,
      options,
      (bytes, codecs, timeMs) => new KeyValueStore(bytes, codecs, timeMs, ttlMs),
    )
  },
  window<Key, Value>(name: string, options: StoreOptions<Key, Value> & WindowStoreLayout) {
    checkedInteger('retentionMs', options.retentionMs, checkedInteger('sizeMs', options.sizeMs))
    const layout = `window of ${options.sizeMs} ms${options.keepsDuplicates ? ', with duplicates' : ''}`
    return defineStore(
      name,
      layout,
      options,
      (bytes, codecs) => new WindowStore(bytes, codecs, options),
      'windows',
    )
  },
  session<Key, Value>(name: string, options: StoreOptions<Key, Value> & { readonly retentionMs: number }) {
    const retentionMs = checkedInteger('retentionMs', options.retentionMs)
    return defineStore(
      name,
      'session',
      options,
      (bytes, codecs) => new SessionStore(bytes, codecs, retentionMs),
      'windows',
    )
  },
  /** Keeps the versions of each key for `historyMs`, and the latest one for good. */
  versioned<Key, Value>(name: string, options: StoreOptions<Key, Value> & { readonly historyMs: number }) {
    const historyMs = checkedInteger('historyMs', options.historyMs)
    return defineStore(
      name,
      'versioned',
      options,
      (bytes, codecs) => new VersionedStore(bytes, codecs, historyMs),
      'windows',
    )
  },
}
