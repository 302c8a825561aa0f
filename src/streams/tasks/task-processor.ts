/** Runs the nodes of one task. A record passes through all of them, depth first, before the next one starts. It does no I/O. */

import type { ConsumerRecord, ProducerRecord } from '../../client/index.ts'
import { type ConsumerSpans, errorTypeOf } from '../../client/internal.ts'
import { withBlame } from '../../common/failures.ts'
import type { Span } from '../../runtime/tracing/tracer.ts'
import { type FailedStage, RefusedWriteError } from '../errors.ts'
import type { StreamRecord } from '../record.ts'
import type { BufferedStore } from '../state/buffered-store.ts'
import { heldInputAmong } from '../state/held-input.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import { copyOfDropped } from '../topics/dropped-records.ts'
import {
  type DropReason,
  type GraphNode,
  type NodeContext,
  type Operator,
  type RecordSource,
  topicOf,
} from '../topology/graph.ts'
import { type TimePaths, timePathsOf } from '../topology/time-paths.ts'
import { AsyncLane } from './async-lane.ts'
import { type Drops, dropOf, type LossReason } from './drops.ts'
import { type FailureOptions, handleFailure } from './failures.ts'
import { FutureGuard, type FutureOptions } from './future-guard.ts'
import type { Input } from './input.ts'
import type { InputTime } from './input-time.ts'
import { Outbox, type OutboxOptions, type Output } from './outbox.ts'
import { Punctuations } from './punctuations.ts'
import { type OrderedSource, TimeOrder } from './time-order.ts'

export interface RecordCounts {
  processed: number
  /** Failed records that were skipped or sent to a dead letter topic. */
  failed: number
  /** `late` counts each window that a record missed. */
  readonly dropped: Record<DropReason, number>
}

export function emptyCounts(): RecordCounts {
  return { processed: 0, failed: 0, dropped: { late: 0, 'null-key': 0, 'null-value': 0, duplicate: 0 } }
}

export interface TaskHost extends OutboxOptions, FutureOptions, FailureOptions {
  readonly partition: number
  readonly counts: RecordCounts
  /** By source. */
  readonly time: InputTime<GraphNode>
  readonly spans?: ConsumerSpans
  /** The sources whose records wait for their turn, if the task has a store for them. */
  readonly ordered?: readonly OrderedSource[]
  /** It gets a copy of each record that is dropped or skipped. */
  readonly droppedTopic?: string | undefined
  bytesOf(definition: StoreDefinition): BufferedStore
  wallMs(): number
  /** Without it, all state is new. */
  hasNullGroup?(topic: string): boolean
  /** Called once for a record, however many windows it has missed. */
  onDrop?(drop: Drops): void
  /** The first record of the present has taken time back. */
  onRewind?(): void
  /** `runContinuations` has work. */
  onAsyncSettled(): void
}

/** The times that all records still to come have passed, for the stores of each kind. */
export type Watermarks = Readonly<Record<NonNullable<StoreDefinition['watermark']>, number>>

/** What the current step belongs to. A punctuation has no input record. */
interface Origin {
  readonly raw: ConsumerRecord | null
  readonly timestampMs: number
  readonly isHeld: boolean
  readonly span: Span | null
}

/** The record that closes a window is not to blame if the window's result is refused. */
function ofHeldResult(error: unknown): unknown {
  return error instanceof RefusedWriteError ? withBlame(error, 'setup') : error
}

/** Binds a step that runs later to the span of its record. */
function within<T>(span: Span | null, step: () => T): () => T {
  return span === null ? step : () => span.run(step)
}

export class TaskProcessor {
  readonly outbox: Outbox
  readonly #host: TaskHost
  readonly #nodes: readonly GraphNode[]
  readonly #operators = new Map<GraphNode, Operator>()
  readonly #stores = new Map<StoreDefinition, unknown>()
  readonly #lanes: AsyncLane<Origin>[] = []
  readonly #punctuations = { 'stream-time': new Punctuations(), 'wall-clock': new Punctuations() }
  readonly #future: FutureGuard
  readonly #order: TimeOrder | null
  /** For each source that leads to held results, its path and the time that has gone along it. */
  readonly #paths = new Map<GraphNode, { readonly nodes: TimePaths['nodes']; passedMs: number }>()
  /** Without a watermark, what limits the stores' time while a record is ahead of the clock. */
  #ceilingMs = Number.POSITIVE_INFINITY
  #isForwardingHeld = false
  #streamTimeMs: number
  #watermarkMs: number
  #raw: ConsumerRecord | null = null
  #lastDropped: ConsumerRecord | null = null
  #timestampMs = 0
  /** The span of `#raw`. */
  #span: Span | null = null

  /** Without a watermark, windows close by stream time. */
  constructor(
    nodes: readonly GraphNode[],
    host: TaskHost,
    streamTimeMs: number,
    watermarkMs = Number.POSITIVE_INFINITY,
  ) {
    this.outbox = new Outbox(host)
    this.#host = host
    this.#future = new FutureGuard(host)
    this.#nodes = nodes
    this.#streamTimeMs = streamTimeMs
    this.#watermarkMs = watermarkMs
    const held = heldInputAmong(nodes.flatMap(({ stores }) => stores))
    this.#order = held && host.ordered ? new TimeOrder(this.store(held), host.ordered, streamTimeMs) : null
    const history = watermarkMs === Number.POSITIVE_INFINITY ? watermarkMs : -1
    for (const node of nodes) this.#setWatermarks(node, { windows: watermarkMs, history })
    this.#updateCeiling()
    const children = new Set(nodes.flatMap((node) => node.children))
    for (const source of nodes.filter((node) => !children.has(node))) {
      const paths = timePathsOf(nodes, source)
      if (paths.nodes.length > 0) this.#paths.set(source, { nodes: paths.nodes, passedMs: -1 })
    }
    // Children first, so that each node can hold its children's operators.
    for (const node of nodes.toReversed()) this.#operators.set(node, node.create(this.#contextOf(node)))
  }

  /** The greatest timestamp that counts so far, or -1. */
  get streamTimeMs(): number {
    return this.#streamTimeMs
  }

  /** The time up to which windows have closed, or -1. */
  get watermarkMs(): number {
    return Math.min(this.#watermarkMs, this.#streamTimeMs)
  }

  get hasAsyncWork(): boolean {
    return this.#lanes.some((lane) => lane.size > 0)
  }

  /** False while an asynchronous operator has a full backlog. */
  get acceptsInput(): boolean {
    return this.#lanes.length === 0 || !this.#lanes.some((lane) => lane.isFull)
  }

  /** Throws `RecordError` unless the failure policy handles the record. What a skipped record did before it failed stays. */
  process(source: GraphNode, input: Input, isLookup = false): void {
    const { raw, record } = input
    this.#host.counts.processed++
    if (record === null) {
      this.#fail('decode', raw, input.error)
      return
    }
    const rejection = this.#future.check(raw, record.timestampMs)
    if (rejection !== null) {
      this.#fail('decode', raw, rejection)
      return
    }

    const hasCeilingRisen = !isLookup && this.#observe(source, record.timestampMs, raw.offset)
    if (this.#order === null || !this.#hold(this.#order, source, input, record))
      this.#run(source, raw, record, hasCeilingRisen)
    this.#punctuate('stream-time', this.#streamTimeMs)
  }

  /** Whether the record has been read, and waits for its turn. */
  isHolding(position: RecordSource): boolean {
    return this.#order?.isHolding(position) ?? false
  }

  /** For records that no watermark will pass in time, such as those from a run in which the task still had one. */
  releaseInput(): void {
    const step = this.#order?.nextStep(-1, Number.MAX_SAFE_INTEGER)
    if (step) this.#order?.release(step, step.untilMs, this.#runDue)
  }

  /** Call it after the last `process` of a turn. */
  endTurn(): void {
    this.#order?.flush()
  }

  /** Forwards the results of asynchronous operators. Returns whether there were any. */
  runContinuations(): boolean {
    let hasRun = false
    for (const lane of this.#lanes)
      for (let call = lane.takeFinished(); call !== null; call = lane.takeFinished()) {
        hasRun = true
        const { origin, continuation } = call
        this.#raw = origin.raw
        this.#timestampMs = origin.timestampMs
        this.#span = origin.span
        try {
          const step = within(origin.span, continuation)
          if (origin.isHeld) this.#runHeld(step)
          else step()
          this.#releaseResults(this.#updateCeiling())
        } catch (error) {
          this.#fail('process', origin.raw, error)
        }
      }
    return hasRun
  }

  punctuateWallClock(): void {
    this.#punctuate('wall-clock', this.#host.wallMs())
  }

  /** The clock has passed records that were ahead of it. */
  onClockPassed(source: GraphNode): void {
    this.#streamTimeMs = Math.max(this.#streamTimeMs, this.#host.time.timeOf(source))
    this.#punctuate('stream-time', this.#streamTimeMs)
    this.#releaseResults(this.#updateCeiling())
  }

  /** Brings a time to the held results behind a source. It may be that of a record that was dropped upstream. */
  passTime(source: GraphNode, timeMs: number): void {
    const path = this.#paths.get(source)
    if (path === undefined || timeMs <= path.passedMs) return
    path.passedMs = timeMs
    for (const { node, delayMs } of path.nodes) this.#operators.get(node)?.advanceTime?.(timeMs - delayMs)
  }

  /** Closes windows without a record. Parents go first, so that what they emit is not late for their children. */
  advanceStreamTime(timeMs: number): void {
    if (timeMs <= this.#streamTimeMs) return
    this.#streamTimeMs = timeMs
    const hasCeilingRisen = this.#updateCeiling()
    this.#punctuate('stream-time', timeMs)
    for (const node of this.#nodes) {
      this.#operators.get(node)?.advanceTime?.(timeMs)
      if (hasCeilingRisen) this.#operators.get(node)?.onWatermark?.()
    }
  }

  /**
   * Closes windows, but may stop short of `targets` if they are many. Parents go first, so that what they emit is not late for their
   * children. `position` stands in for the record that has closed them, if a result fails.
   */
  advanceWatermarks(targets: Watermarks, position: ConsumerRecord): void {
    const inputStep = this.#order?.nextStep(this.#watermarkMs, targets.windows)
    if (inputStep === null) return
    const steps = [...this.#operators.values()].map(
      (operator) => operator.stepTowards?.(targets.windows) ?? -1,
    )
    // An operator whose own records end earlier releases nothing, and would repeat its step.
    const untilMs = inputStep?.untilMs ?? targets.windows
    const watermarkMs = Math.min(untilMs, ...steps.filter((stepMs) => stepMs > this.#watermarkMs))

    // The held input goes before any window closes, and before a table forgets the rows of its time.
    if (inputStep) this.#order?.release(inputStep, watermarkMs, this.#runDue)
    if (this.hasAsyncWork) return
    const mayHoldInput = this.#order !== null && watermarkMs < this.#streamTimeMs
    const history = mayHoldInput ? Math.min(targets.history, watermarkMs) : targets.history
    this.#watermarkMs = watermarkMs

    this.#raw = position
    this.#timestampMs = Math.max(0, this.#watermarkMs)
    this.#span = null
    for (const node of this.#nodes) {
      this.#setWatermarks(node, { history, windows: watermarkMs })
      for (let isDone = false; !isDone;)
        try {
          this.#operators.get(node)?.onWatermark?.()
          isDone = true
        } catch (error) {
          // The operator has removed the result that failed.
          this.#fail('process', position, error)
        }
    }
  }

  store<Store>(definition: StoreDefinition<Store>): Store {
    if (!this.#stores.has(definition))
      this.#stores.set(
        definition,
        definition.open(this.#host.bytesOf(definition), definition.codecs, () => this.#timestampMs),
      )
    return this.#stores.get(definition) as Store
  }

  close(): void {
    for (const lane of this.#lanes) lane.close()
    for (const node of this.#nodes) this.#operators.get(node)?.close?.()
  }

  #run(source: GraphNode, raw: ConsumerRecord, record: StreamRecord, hasCeilingRisen: boolean): void {
    this.#raw = raw
    this.#timestampMs = record.timestampMs
    const span = this.#host.spans?.startProcess(raw) ?? null
    this.#span = span
    try {
      const refusal = this.#host.reject?.(raw)
      if (refusal) throw refusal
      const operator = this.#operators.get(source)
      if (span === null) operator?.process(record)
      else span.run(() => operator?.process(record))
      if (this.#paths.size > 0) this.#releaseResults(hasCeilingRisen)
    } catch (error) {
      span?.fail(errorTypeOf(error))
      this.#fail('process', raw, error)
    } finally {
      span?.end()
    }
  }

  /** Returns false if the record's turn has come. It fails if the store's changelog would refuse it. */
  #hold(order: TimeOrder, source: GraphNode, input: Input, record: StreamRecord): boolean {
    try {
      return order.hold(source, input, record, this.#streamTimeMs, this.#watermarkMs)
    } catch (error) {
      this.#fail('process', input.raw, error)
      return true
    }
  }

  readonly #runDue = (node: GraphNode, input: Input): void => {
    if (input.record === null) this.#fail('decode', input.raw, input.error)
    else this.#run(node, input.raw, input.record, false)
  }

  /** Returns whether the ceiling has risen. */
  #observe(source: GraphNode, timestampMs: number, offset: number): boolean {
    const { time } = this.#host
    const isFirstPresent = !time.hasPresent && !time.isFuture(timestampMs)
    const rewinds = isFirstPresent && time.isFuture(this.#streamTimeMs) && time.isUnreached
    time.observe(source, timestampMs, offset)
    if (rewinds) this.#rewind()
    this.#streamTimeMs = Math.max(this.#streamTimeMs, time.timeOf(source))
    return this.#updateCeiling()
  }

  /** The input only seemed to be wholly in the future: a fast clock's records were its first. */
  #rewind(): void {
    this.#streamTimeMs = -1
    if (this.#watermarkMs !== Number.POSITIVE_INFINITY) this.#watermarkMs = -1
    // The next update sets the stores' watermarks, whatever its value.
    this.#ceilingMs = -1
    for (const path of this.#paths.values()) path.passedMs = -1
    for (const store of this.#nodes.flatMap(({ stores }) => stores)) {
      if (store.watermark === null) continue
      // A store reads its times when it opens.
      this.store(store)
      this.#host.bytesOf(store).rewind()
    }
    this.#order?.rewind()
    this.#host.onRewind?.()
  }

  #updateCeiling(): boolean {
    if (this.#watermarkMs !== Number.POSITIVE_INFINITY) return false
    const ceilingMs = this.#host.time.hasDeferred ? this.#streamTimeMs : Number.POSITIVE_INFINITY
    if (ceilingMs === this.#ceilingMs) return false
    const hasRisen = ceilingMs > this.#ceilingMs
    if (hasRisen && this.hasAsyncWork) return false
    this.#ceilingMs = ceilingMs
    for (const node of this.#nodes)
      this.#setWatermarks(node, { windows: ceilingMs, history: Number.POSITIVE_INFINITY })
    return hasRisen
  }

  /** Every record advances time, also one that an operator has dropped. Time must not overtake the records in an asynchronous operator. */
  #releaseResults(hasCeilingRisen: boolean): void {
    if (hasCeilingRisen) for (const node of this.#nodes) this.#operators.get(node)?.onWatermark?.()
    if (this.hasAsyncWork) return
    for (const source of this.#paths.keys()) this.passTime(source, this.#host.time.timeOf(source))
  }

  #setWatermarks({ stores }: GraphNode, watermarks: Watermarks): void {
    for (const store of stores)
      if (store.watermark !== null) this.#host.bytesOf(store).setWatermark(watermarks[store.watermark])
  }

  #drop(reason: DropReason | 'unprocessable', cause: unknown): void {
    if (reason === 'unprocessable') this.#host.counts.failed++
    else this.#host.counts.dropped[reason]++
    if (reason === 'duplicate' || this.#raw === null || this.#raw === this.#lastDropped) return
    this.#lastDropped = this.#raw
    const copy = this.#reportDrop(reason, this.#raw, this.#timestampMs, cause)
    if (copy !== null) this.outbox.push(copy)
  }

  /** Returns the record's copy for the topic of dropped records. */
  #reportDrop(reason: LossReason, raw: ConsumerRecord, timestampMs: number, cause: unknown): Output | null {
    const host = this.#host
    const drop = dropOf(reason, { ...raw, timestampMs }, host.wallMs())
    host.onDrop?.(drop)

    const { droppedTopic: topic, applicationId } = host
    if (topic === undefined) return null
    // What is dropped is then a result of earlier records, and not the record that has released it.
    const source = this.#isForwardingHeld ? { ...raw, key: null, value: null, headers: [] } : raw
    const check = (record: ProducerRecord): void => host.checkWrite?.(topic, record)
    return { topic, record: copyOfDropped(applicationId, source, drop, cause, check) }
  }

  #punctuate(clock: 'stream-time' | 'wall-clock', timeMs: number): void {
    this.#raw = null
    this.#span = null
    this.#timestampMs = clock === 'stream-time' ? timeMs : Math.max(0, this.#streamTimeMs)
    this.#punctuations[clock].fire(timeMs)
  }

  #fail(stage: FailedStage, raw: ConsumerRecord | null, error: unknown): void {
    const deadLetter = this.#deadLetterOf(stage, raw, error)
    if (deadLetter !== null) this.outbox.push(deadLetter)
  }

  /** A punctuation has no record to skip, so its failure always stops the task. */
  #deadLetterOf(stage: FailedStage, raw: ConsumerRecord | null, error: unknown): Output | null {
    if (raw === null) throw error
    if (error instanceof RefusedWriteError)
      for (const store of this.#stores.keys()) this.#host.bytesOf(store).checkHotRows()
    const deadLetter = handleFailure(this.#host, stage, raw, error)
    this.#host.counts.failed++
    const copy = this.#reportDrop(
      stage === 'decode' ? 'undecodable' : 'unprocessable',
      raw,
      raw.timestampMs,
      error,
    )
    return deadLetter ?? copy
  }

  #forwarderOf({ children }: GraphNode): (record: StreamRecord) => void {
    const operators = children.map((child) => this.#operators.get(child) as Operator)
    const [only] = operators
    if (only !== undefined && operators.length === 1) return (record) => only.process(record)
    return (record) => {
      for (const operator of operators) operator.process(record)
    }
  }

  #runHeld(step: () => void): void {
    const wasForwardingHeld = this.#isForwardingHeld
    this.#isForwardingHeld = true
    try {
      step()
    } catch (error) {
      throw ofHeldResult(error)
    } finally {
      this.#isForwardingHeld = wasForwardingHeld
    }
  }

  #contextOf(node: GraphNode): NodeContext {
    const host = this.#host
    const streamTimeMs = (): number => this.#streamTimeMs
    const raw = (): ConsumerRecord | null => this.#raw
    const onLateFailure = (): ((error: unknown) => Output | null) => {
      const origin = this.#raw
      const isHeld = this.#isForwardingHeld
      return (error) => this.#deadLetterOf('process', origin, isHeld ? ofHeldResult(error) : error)
    }
    const forward = this.#forwarderOf(node)
    return {
      partition: host.partition,
      get streamTimeMs() {
        return streamTimeMs()
      },
      get source() {
        const current = raw()
        return current && { topic: current.topic, partition: current.partition, offset: current.offset }
      },
      forward,
      forwardHeld: (record) => this.#runHeld(() => forward(record)),
      store: (definition) => this.store(definition),
      eventTime: (definition, name) => host.bytesOf(definition).eventTime(name),
      mark: (definition, name) => host.bytesOf(definition).mark(name),
      hasNullGroup: (topic) => host.hasNullGroup?.(topicOf(host.applicationId, topic)) ?? true,
      drop: (reason, cause) => this.#drop(reason, cause),
      send: (sink, record) => this.outbox.add(sink, record, this.#span, onLateFailure),
      schedule: (intervalMs, clock, callback) =>
        this.#punctuations[clock].add(
          clock === 'stream-time' ? 0 : host.wallMs() + intervalMs,
          intervalMs,
          callback,
        ),
      asyncWork: (concurrency) => {
        const lane = new AsyncLane<Origin>(concurrency, () => host.onAsyncSettled())
        this.#lanes.push(lane)
        return {
          submit: (order, work) =>
            lane.submit(
              {
                raw: this.#raw,
                timestampMs: this.#timestampMs,
                isHeld: this.#isForwardingHeld,
                span: this.#span,
              },
              order,
              within(this.#span, work),
            ),
        }
      },
    }
  }
}
