/**
 * Joins each row of the left table with the right table's row that it refers to (KIP-213).
 *
 * 1. A left row subscribes to its foreign key, in the task that has the right row.
 * 2. That task stores the subscription and responds with the right row, then and on each of its updates.
 * 3. The left row's task joins the response, unless the row has changed since, because then a newer response is on its way.
 */
import { crc32c } from '../../protocol/records/crc32c.ts'
import { type Bytes, delimit, prefixEnd, toBuffer } from '../encoding/bytes.ts'
import { defaultKeyCodec, defaultValueCodec } from '../encoding/codec.ts'
import { TopologyError } from '../errors.ts'
import { type Change, derive, type StreamRecord } from '../record.ts'
import { type BufferedStore, keyspace } from '../state/buffered-store.ts'
import { defineStore } from '../state/store-definition.ts'
import type { NodeContext, Operator } from '../topology/graph.ts'
import { Materialization, type TableOptions, wantsStore } from './materialized.ts'
import { type StreamPlan, type TablePlan, withNode } from './plan.ts'
import type { Joiner, JoinKind } from './table-joins.ts'
import { storedTable } from './tables.ts'
import { copartition, repartition } from './topics.ts'

/** Where a response goes, and for which value of the left row. The partition spares it the source's partitioner. */
interface Subscriber {
  readonly key: unknown
  readonly partition: number
  /** Null if the row was deleted. */
  readonly hash: number | null
}

interface Request extends Subscriber {
  /** `move`: unsubscribes, and another request gets the response. `unlink`: the row has no foreign key, or was deleted. */
  readonly action: 'subscribe' | 'move' | 'unlink'
  /** The row is new or has kept its foreign key, so the absence of a match needs no tombstone. */
  readonly isMissKnown: boolean
}

interface Response extends Pick<Request, 'partition' | 'hash' | 'isMissKnown'> {
  readonly right: unknown
}

type ForeignKeyOf = (value: unknown, key: unknown) => unknown

function hashOf(value: unknown): number | null {
  if (value === null) return null
  // The key codec sorts properties, which a serializer may have reordered.
  const bytes = toBuffer(defaultKeyCodec.encode(value))
  return crc32c(bytes, 0, bytes.length)
}

class Subscriptions {
  readonly #store: BufferedStore

  constructor(store: BufferedStore) {
    this.#store = store
  }

  set(foreignKey: unknown, { key, partition, hash }: Subscriber, isSubscribed: boolean): void {
    const stored = isSubscribed ? defaultValueCodec.encode([partition, hash]) : null
    this.#store.put(prefixOf(foreignKey) + defaultKeyCodec.encode(key), stored)
  }

  *of(foreignKey: unknown): Generator<Subscriber> {
    const prefix = prefixOf(foreignKey)
    for (const [storedKey, stored] of this.#store.range({ from: prefix, to: prefixEnd(prefix) })) {
      const [partition, hash] = defaultValueCodec.decode(stored) as [number, number]
      yield { key: defaultKeyCodec.decode(storedKey.slice(prefix.length)), partition, hash }
    }
  }
}

function prefixOf(foreignKey: unknown): Bytes {
  return keyspace.data + delimit(defaultKeyCodec.encode(foreignKey))
}

function subscriber(context: NodeContext, kind: JoinKind, foreignKeyOf: ForeignKeyOf): Operator {
  return {
    process(record) {
      const { next, previous, isStale } = record.value as Change
      if (isStale) return
      const { key } = record
      const [to, from] = [next, previous].map((value) =>
        value === null ? null : (foreignKeyOf(value, key) ?? null),
      )
      const hasMoved =
        from !== null && (to === null || defaultKeyCodec.encode(from) !== defaultKeyCodec.encode(to))
      const send = (foreignKey: unknown, action: Request['action']): void => {
        const request: Request = {
          key,
          partition: context.partition,
          hash: hashOf(next),
          action,
          isMissKnown: kind === 'inner' && !hasMoved,
        }
        context.forward(derive(record, foreignKey, request))
      }

      if (hasMoved) send(from, to === null && kind === 'inner' ? 'unlink' : 'move')
      if (to !== null) send(to, 'subscribe')
      else if (kind === 'left' && (next !== null || previous !== null)) send(null, 'unlink')
      else if (next !== null) context.drop('null-key')
    },
  }
}

function respond(
  context: NodeContext,
  record: StreamRecord,
  to: Subscriber,
  response: Pick<Response, 'right' | 'isMissKnown'>,
  timestampMs: number,
): void {
  context.forward(
    derive(
      record,
      to.key,
      { partition: to.partition, hash: to.hash, ...response } satisfies Response,
      timestampMs,
    ),
  )
}

/** The nodes in the right table's task. */
function responders(
  requests: StreamPlan,
  right: TablePlan,
  name: string,
  options: TableOptions,
): [StreamPlan, StreamPlan] {
  const store = defineStore(
    `${name}-subscriptions`,
    'subscriptions',
    { storage: options.storage },
    (bytes) => new Subscriptions(bytes),
  )
  const rows = right.reader()
  const onRequest = (context: NodeContext): Operator => {
    const subscriptions = context.store(store)
    const read = rows.open(context)
    return {
      process(record) {
        const request = record.value as Request
        const { action, isMissKnown } = request
        if (record.key !== null) subscriptions.set(record.key, request, action === 'subscribe')
        if (action === 'move') return
        const row = record.key === null ? null : read(record.key)
        const response = { right: action === 'subscribe' ? (row?.value ?? null) : null, isMissKnown }
        respond(context, record, request, response, Math.max(record.timestampMs, row?.timestampMs ?? 0))
      },
    }
  }

  const onUpdate = (context: NodeContext): Operator => {
    const subscriptions = context.store(store)
    return {
      process(record) {
        const { next, isStale } = record.value as Change
        if (isStale) return
        for (const to of subscriptions.of(record.key))
          respond(context, record, to, { right: next, isMissKnown: false }, record.timestampMs)
      },
    }
  }
  return [
    withNode(requests, 'subscribe', onRequest, [store, ...rows.stores]),
    withNode(right, 'respond', onUpdate, [store]),
  ]
}

export function joinOnForeignKey(
  [left, right]: readonly [TablePlan, TablePlan],
  kind: JoinKind,
  foreignKeyOf: ForeignKeyOf,
  joiner: Joiner,
  options: TableOptions,
): TablePlan {
  if (left.windows !== null || right.windows !== null)
    throw new TopologyError('A foreign-key join takes no windowed table')
  const name = options.name ?? left.graph.uniqueName(`${left.label}-to-${right.label}`)
  left.requestOldValues(true)
  right.requestOldValues(true)

  const sent = withNode(left, 'request', (context) => subscriber(context, kind, foreignKeyOf))
  const requests = repartition([sent], {
    name: `${name}-requests`,
    key: right.partitionedBy,
    keyTopic: right.topics[0],
    keepsNullKeys: true,
  })
  copartition([requests, right])
  requests.node.role = 'table'

  const partitioner = (_key: unknown, { partition }: Response): number => partition
  const responses = repartition(responders(requests, right, name, options), {
    name: `${name}-responses`,
    hasNullGroup: left.hasNullGroup,
    partitioner,
  })
  copartition([responses, left])
  responses.node.role = 'table'

  const rows = left.reader()
  const store = new Materialization(left, 'join', { ...options, name })
  const resolver = (context: NodeContext): Operator => {
    const read = rows.open(context)
    const results = store.table(context)
    return {
      process(record) {
        const { key } = record
        const response = record.value as Response
        const value = read(key)?.value ?? null
        if (hashOf(value) !== response.hash) return
        const next =
          value === null || (response.right === null && kind === 'inner')
            ? null
            : joiner(value, response.right, key)
        const previous = results.get(key)?.value ?? null
        // The row may still have an old result, if the response that would have deleted it was discarded.
        if (!response.isMissKnown || next !== null || previous !== null)
          results.update(record, next, previous)
      },
    }
  }

  const resolved = withNode(responses, 'resolve', resolver, [store.definition, ...rows.stores])
  const table = storedTable(
    { ...resolved, label: left.label, topics: left.topics, partitionedBy: left.partitionedBy },
    store,
  )
  // Kafka Streams stores the result only on demand, and a filter downstream passes more tombstones until then.
  let hasOldValues = wantsStore(options)
  return { ...table, requestOldValues: (force) => (hasOldValues ||= force) }
}
