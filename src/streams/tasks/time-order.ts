/**
 * Gives a task its input in the order of event time. A repartition topic may have payments 1, 3 and 5 before 2 and 4. A count would then
 * never be 2 at the time of payment 2, and a join could not find that row. So each record waits in a store until the watermark has passed it.
 */
import { TopologyError } from '../errors.ts'
import type { StreamRecord } from '../record.ts'
import type { Mark } from '../state/event-time.ts'
import { contentOf, type HeldBatch, type HeldInput, type HeldRecord } from '../state/held-input.ts'
import type { GraphNode, RecordSource, Source } from '../topology/graph.ts'
import { rolesFedBy } from '../topology/ordered-input.ts'
import { type Input, inputDecoder } from './input.ts'

export interface OrderedSource {
  readonly source: Source
  readonly topic: string
  readonly partition: number
  /** Several tasks write it, so the order of its offsets is an accident. */
  readonly isMixed: boolean
}

interface Lane extends OrderedSource {
  readonly decode: ReturnType<typeof inputDecoder>
  /** A row goes before a stream's record of the same time. */
  readonly rank: 0 | 1
  /** Null if its records may pass each other. */
  readonly last: Mark | null
  /** They may, except for those of one key, which are the updates of a row. */
  readonly keepsKeyOrder: boolean
  /** For the records that the task read before their topic was rerouted. They go first. */
  readonly former: Lane | null
}

interface DueInput {
  readonly held: HeldRecord
  readonly lane: Lane
  readonly input: Input
}

interface InputStep {
  /** The watermark that its records complete. */
  readonly untilMs: number
  readonly batches: readonly HeldBatch[]
  readonly due: readonly DueInput[]
}

/** A watermark that has waited long releases this many records at a time, so that they fit into a transaction. */
const STEP_LENGTH = 5_000
/** Beyond this, a record is decoded again when it is due. */
const DECODED_MAX = 10_000

export class TimeOrder {
  readonly #store: HeldInput
  readonly #lanes: ReadonlyMap<GraphNode, Lane>
  readonly #lanesByName: ReadonlyMap<string, Lane>
  /** By sequence number. Null while an asynchronous deserializer has it. */
  readonly #decoded = new Map<number, Input | null>()
  /** The last result of `isHolding`, which a halt asks again and again. */
  #found: { readonly position: RecordSource; readonly batch: HeldBatch } | null = null

  constructor(store: HeldInput, sources: readonly OrderedSource[], streamTimeMs: number) {
    const laneOf = (one: OrderedSource): Lane => {
      const { source, topic, partition, isMixed } = one
      const { replaces } = source
      const roles = rolesFedBy(source.node)
      return {
        ...one,
        decode: inputDecoder(source, topic),
        rank: roles.has('lookup') ? 1 : 0,
        last: isMixed ? null : store.lastTimeOf(source.name),
        keepsKeyOrder: isMixed && roles.has('table'),
        former: replaces
          ? laneOf({ source: replaces, topic: replaces.name, partition, isMixed: false })
          : null,
      }
    }
    const lanes = sources.map(laneOf)
    const formerLanes = lanes.flatMap(({ former }) => former ?? [])
    this.#store = store
    this.#lanes = new Map(lanes.map((lane) => [lane.source.node, lane]))
    this.#lanesByName = new Map([...lanes, ...formerLanes].map((lane) => [lane.source.name, lane]))
    // A tool that resets offsets also clears the task's time.
    if (store.latestMs > streamTimeMs) this.rewind()
  }

  /** Returns false if the record's turn has come. No record waits beyond stream time, which the watermark is sure to reach. */
  hold(
    node: GraphNode,
    input: Input,
    record: StreamRecord,
    streamTimeMs: number,
    watermarkMs: number,
  ): boolean {
    const lane = this.#lanes.get(node)
    if (lane === undefined) return false
    const { source, last } = lane
    const ownMs = Math.min(source.orderOf?.(record) ?? record.timestampMs, streamTimeMs)
    const key = lane.keepsKeyOrder ? input.raw.key : null
    const timeMs = Math.max(
      0,
      ownMs,
      lane.former?.last?.value ?? 0,
      last?.value ?? (key === null ? 0 : this.#store.keyTimeOf(source.name, key)),
    )
    if (timeMs <= watermarkMs) return false

    const sequence = this.#store.add(timeMs, source.name, input.raw)
    if (last !== null) last.value = timeMs
    if (key !== null) this.#store.setKeyTime(source.name, key, timeMs)
    if (this.#decoded.size < DECODED_MAX) this.#decoded.set(sequence, input)
    return true
  }

  /** Call it after the last `hold` of a turn. */
  flush(): void {
    this.#store.flush()
  }

  /** The next records on the way from one watermark to another. Null while a deserializer is at work. */
  nextStep(fromMs: number, toMs: number): InputStep | null {
    const batches: HeldBatch[] = []
    let untilMs = toMs
    let count = 0
    if (this.#store.hasDue(toMs))
      for (const batch of this.#store.due((timeMs) => timeMs <= untilMs)) {
        batches.push(batch)
        count += batch.records.length
        if (count >= STEP_LENGTH && batch.timeMs > fromMs) untilMs = batch.timeMs
      }

    const due = batches
      .flatMap(({ records }) => records.filter(({ timeMs }) => timeMs <= untilMs))
      .map((held) => {
        const lane = this.#laneOf(held)
        return { held, lane, input: this.#inputOf(held, lane) }
      })
    if (!due.every((one): one is DueInput => one.input !== null)) return null
    due.sort(
      (a, b) =>
        a.held.timeMs - b.held.timeMs || a.lane.rank - b.lane.rank || a.held.sequence - b.held.sequence,
    )
    return { untilMs, batches, due }
  }

  /** Passes the step's records up to `untilMs` to `process`, and removes them. If that throws, the task must start again from its commit. */
  release(
    { batches, due }: InputStep,
    untilMs: number,
    process: (source: GraphNode, input: Input) => void,
  ): void {
    for (const { held, lane, input } of due) {
      if (held.timeMs > untilMs) break
      process(lane.source.node, input)
      this.#decoded.delete(held.sequence)
      const key = lane.keepsKeyOrder ? input.raw.key : null
      if (key !== null && this.#store.keyTimeOf(held.source, key) === held.timeMs)
        this.#store.setKeyTime(held.source, key, null)
    }
    for (const batch of batches) this.#store.removeUpTo(batch, untilMs)
  }

  isHolding(position: RecordSource): boolean {
    if (this.#found?.position === position && this.#store.has(this.#found.batch)) return true
    const matches = (held: HeldRecord): boolean =>
      this.#lanesByName.get(held.source)?.topic === position.topic &&
      contentOf(held).offset === position.offset
    for (const batch of this.#store.due(() => true)) {
      if (!batch.records.some(matches)) continue
      this.#found = { position, batch }
      return true
    }
    return false
  }

  /** The task's time starts again, so the records that it holds would wait for a time that may be far away. */
  rewind(): void {
    this.#store.expedite()
    this.#decoded.clear()
    for (const { last } of this.#lanesByName.values()) if (last !== null) last.value = -1
  }

  #laneOf({ source }: HeldRecord): Lane {
    const lane = this.#lanesByName.get(source)
    if (lane !== undefined) return lane
    throw new TopologyError(
      `The task holds unprocessed records of ${source.replace('~', '')}, which it no longer reads. Run the former topology until it is idle.`,
    )
  }

  #inputOf(held: HeldRecord, { decode, topic, partition }: Lane): Input | null {
    const known = this.#decoded.get(held.sequence)
    if (known !== undefined) return known

    const input = decode({ topic, partition, ...contentOf(held) })
    if (input instanceof Promise) void input.then((decoded) => this.#decoded.set(held.sequence, decoded))
    this.#decoded.set(held.sequence, input instanceof Promise ? null : input)
    return input instanceof Promise ? null : input
  }
}
