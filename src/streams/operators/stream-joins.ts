/** Joins two streams within a window. Each side stores its records, and looks up the other side's. */
import {
  type Bytes,
  decodeNumber,
  delimit,
  encodeNumber,
  NUMBER_SIZE,
  readDelimited,
} from '../encoding/bytes.ts'
import { checkedInteger, TopologyError } from '../errors.ts'
import { derive, NO_HEADERS, type StreamRecord } from '../record.ts'
import type { BufferedStore } from '../state/buffered-store.ts'
import type { Codecs } from '../state/codecs.ts'
import type { EventTime, Mark } from '../state/event-time.ts'
import { defineStore, type Storage, type StoreDefinition, stores } from '../state/store-definition.ts'
import { TimeQueue } from '../state/time-queue.ts'
import type { WindowStore } from '../state/window-store.ts'
import type { NodeContext, Operator } from '../topology/graph.ts'
import { DEFAULT_GRACE_MS } from '../windows.ts'
import { dropsNull, type StreamPlan, withNode } from './plan.ts'
import type { Joiner, JoinKind } from './table-joins.ts'
import { commonKeyFormat, copartition, merge, partitioned } from './topics.ts'

/** A left record at time t joins the right records from `t - beforeMs` to `t + afterMs`, inclusive. */
export type JoinWindow = (
  | { readonly withinMs: number }
  | { readonly beforeMs: number; readonly afterMs: number }
) & {
  /** How long records are kept for late ones of the other side. Default: a day. A join that emits unmatched records on close must have it. */
  readonly graceMs?: number | undefined
}

export interface StreamJoinOptions {
  /** Starts the names of its stores. */
  readonly name?: string | undefined
  readonly storage?: Storage | undefined
  /** When a left or outer join emits a record without a match. `at-once` also emits it if a match arrives later. Default: `on-close`. */
  readonly emitUnmatched?: 'on-close' | 'at-once' | undefined
}

interface Side {
  /** In the ids of unmatched records. Those of the right side leave first, as in Kafka Streams. */
  readonly tag: Bytes
  readonly store: StoreDefinition<WindowStore<unknown, unknown>>
  /** How far a record of this side looks back and ahead. */
  readonly beforeMs: number
  readonly afterMs: number
  readonly isOuter: boolean
  readonly join: Joiner
}

/** The records that have no match yet, until their window closes. Those with one key and timestamp share an entry. */
class Unmatched {
  readonly #queue: TimeQueue
  readonly #codecs: Codecs
  readonly #streamTime: EventTime
  /**
   * The time of the last entry that the previous scan visited, or of an earlier one added since. The next scan waits for its
   * window to close. As in Kafka Streams, this batches results and delays one by at most another window.
   */
  readonly #nextScan: Mark

  constructor(store: BufferedStore, codecs: Codecs) {
    this.#queue = new TimeQueue(store)
    this.#codecs = codecs
    this.#streamTime = store.eventTime('stream-time')
    this.#nextScan = store.mark('next-scan')
  }

  get latestMs(): number {
    return this.#streamTime.latestMs
  }

  /** Returns the stream time of both sides. */
  observe(timeMs: number): number {
    this.#streamTime.observe(timeMs)
    return this.#streamTime.value
  }

  add(side: Side, { key, value, timestampMs }: StreamRecord): void {
    const id = this.#idOf(side, key)
    const encoded = this.#codecs.value.encode(value)
    if (this.#nextScan.value < 0 || timestampMs < this.#nextScan.value) this.#nextScan.value = timestampMs
    this.#queue.put(
      timestampMs,
      id,
      (this.#queue.get(timestampMs, id) ?? '') + encodeNumber(encoded.length) + encoded,
    )
  }

  remove(side: Side, key: unknown, timestampMs: number): void {
    const id = this.#idOf(side, key)
    if (this.#queue.get(timestampMs, id) !== null) this.#queue.put(timestampMs, id, null)
  }

  isScanDue(side: Side, graceMs: number): boolean {
    return this.#nextScan.value >= 0 && this.#nextScan.value + side.afterMs + graceMs < this.#streamTime.value
  }

  stepTowards(targetMs: number, side: Side, graceMs: number): number {
    return this.#queue.stepTowards(targetMs, side.afterMs + graceMs + 1)
  }

  /** Emits the records whose window has closed, each with its own timestamp. `cause` is the record that has closed them. */
  emitClosed(
    sides: readonly Side[],
    graceMs: number,
    context: NodeContext,
    cause: StreamRecord | null,
  ): void {
    const headers = cause?.headers ?? NO_HEADERS
    const closedUpToMs = (side: Side): number => this.#streamTime.value - side.afterMs - graceMs - 1
    // Only a scan for a record sets the next one as far ahead as Kafka Streams does. The others are frequent, and must be short.
    const lastMs = cause === null ? Math.max(...sides.map(closedUpToMs)) : this.#streamTime.value
    const openSides = new Set<Side>()
    this.#nextScan.value = -1
    const visit = (timeMs: number): boolean => {
      this.#nextScan.value = timeMs
      return openSides.size < sides.length && timeMs <= lastMs
    }

    for (const { timeMs, id, value } of this.#queue.due(visit)) {
      const side = sides.find(({ tag }) => id.startsWith(tag)) as Side
      if (timeMs > closedUpToMs(side)) {
        openSides.add(side)
        continue
      }
      this.#queue.put(timeMs, id, null)
      const key = this.#codecs.key.decode(readDelimited(id, 1).key)
      for (let position = 0; position < value.length;) {
        const start = position + NUMBER_SIZE
        position = start + decodeNumber(value, position)
        const own = this.#codecs.value.decode(value.slice(start, position))
        context.forwardHeld(derive({ timestampMs: timeMs, headers }, key, side.join(own, null, key)))
      }
    }
  }

  #idOf({ tag }: Side, key: unknown): Bytes {
    return tag + delimit(this.#codecs.key.encode(key))
  }
}

function defineUnmatched(name: string, storage: Storage | undefined): StoreDefinition<Unmatched> {
  const open = (bytes: BufferedStore, codecs: Codecs): Unmatched => new Unmatched(bytes, codecs)
  return { ...defineStore(name, 'unmatched records', { storage }, open, 'windows'), holdsResults: true }
}

function joinSide(
  context: NodeContext,
  [own, other]: readonly [Side, Side],
  graceMs: number,
  unmatched: Unmatched | null,
): Operator {
  const ownRecords = context.store(own.store)
  const otherRecords = context.store(other.store)
  const emitClosed = (): void => unmatched?.emitClosed([own, other], graceMs, context, null)
  return {
    advanceTime(timeMs) {
      // A record that has reached the join has had its scan.
      if (unmatched === null || timeMs <= unmatched.latestMs) return
      unmatched.observe(timeMs)
      emitClosed()
    },
    onWatermark: emitClosed,
    stepTowards: (targetMs) => (own.isOuter && unmatched?.stepTowards(targetMs, own, graceMs)) || targetMs,
    process(record) {
      const { key, value, timestampMs } = record
      const emitAlone = (): void => context.forward(derive(record, key, own.join(value, null, key)))
      const streamTimeMs = unmatched?.observe(timestampMs) ?? timestampMs
      if (own.isOuter && key === null && value !== null) return emitAlone()
      if (dropsNull(record, context)) return

      if (timestampMs === streamTimeMs && unmatched?.isScanDue(own, graceMs))
        unmatched.emitClosed([own, other], graceMs, context, record)

      let isMatched = false
      for (const match of otherRecords.fetch(key, {
        fromMs: timestampMs - own.beforeMs,
        toMs: timestampMs + own.afterMs,
      })) {
        isMatched = true
        if (other.isOuter) unmatched?.remove(other, key, match.timestampMs)
        context.forward(
          derive(record, key, own.join(value, match.value, key), Math.max(timestampMs, match.timestampMs)),
        )
      }

      if (own.isOuter && !isMatched) {
        if (unmatched === null || timestampMs + own.afterMs < streamTimeMs) emitAlone()
        else unmatched.add(own, record)
      }
      const isStored = ownRecords.put(key, timestampMs, value)
      // The other side has passed this record's window and grace, so the result may lack matches.
      if (!isStored || otherRecords.hasExpiredAfter(timestampMs - own.beforeMs)) context.drop('late')
    },
  }
}

export function joinStreams(
  streams: readonly [StreamPlan, StreamPlan],
  kind: JoinKind,
  joiner: Joiner,
  options: JoinWindow & StreamJoinOptions,
): StreamPlan {
  const [{ graph, label }] = streams
  const beforeMs = checkedInteger(
    'withinMs or beforeMs',
    'withinMs' in options ? options.withinMs : options.beforeMs,
  )
  const afterMs = checkedInteger('afterMs', 'withinMs' in options ? options.withinMs : options.afterMs)
  const graceMs = checkedInteger('graceMs', options.graceMs ?? DEFAULT_GRACE_MS)
  const waits = kind !== 'inner' && options.emitUnmatched !== 'at-once'
  if (waits && options.graceMs === undefined)
    throw new TopologyError(
      `${kind}Join of two streams needs a grace period, because it reports a record as unmatched once that has ended. Add to the window how long to wait for a late match, such as graceMs: 60_000.`,
    )
  const name = options.name ?? graph.uniqueName(`${label}-with-${streams[1].label}`)
  const { storage } = options

  const keyFormat = commonKeyFormat(streams)
  const left = partitioned(streams[0], { ...keyFormat, name: `${name}-left` })
  const right = partitioned(streams[1], { ...keyFormat, name: `${name}-right` })
  copartition([left, right])

  const layout = { sizeMs: 0, retentionMs: beforeMs + afterMs + graceMs, keepsDuplicates: true, storage }
  const leftSide: Side = {
    tag: '1',
    store: stores.window(`${name}-left`, layout),
    beforeMs,
    afterMs,
    isOuter: kind !== 'inner',
    join: joiner,
  }
  const rightSide: Side = {
    tag: '0',
    store: stores.window(`${name}-right`, layout),
    beforeMs: afterMs,
    afterMs: beforeMs,
    isOuter: kind === 'outer',
    join: (own, other, joinKey) => joiner(other, own, joinKey),
  }

  const unmatched = waits ? defineUnmatched(`${name}-unmatched`, storage) : null
  const used = [leftSide.store, rightSide.store, ...(unmatched ? [unmatched] : [])]

  const node = (stream: StreamPlan, sides: readonly [Side, Side]): StreamPlan =>
    withNode(
      stream,
      'join',
      (context) => joinSide(context, sides, graceMs, unmatched && context.store(unmatched)),
      used,
    )
  const joined = merge([node(left, [leftSide, rightSide]), node(right, [rightSide, leftSide])])
  // An unmatched record waits for its window, and then up to another one for the next scan.
  if (waits) joined.node.holdMs = 2 * (Math.max(beforeMs, afterMs) + graceMs + 1)
  joined.node.usesNullKeys = kind !== 'inner'
  return joined
}
