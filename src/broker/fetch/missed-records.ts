/** Reports a consumer that fetches below the log start offset: in the log, in a metric and to `sluice explain`. */
import { errorCode } from '../../protocol/errors.ts'
import { EventHistory } from '../../runtime/history/event-history.ts'
import type { Counter, MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import { RateLimitedWarning } from '../../runtime/rate-limited-warning.ts'
import type { World } from '../../runtime/world.ts'
import type { FetchedPartition } from './partition-fetch.ts'

export interface MissedRange {
  readonly clientId: string
  /** In DescribeGroups format: `/127.0.0.1`. */
  readonly clientHost: string
  readonly fromOffset: bigint
  /** The log start offset. */
  readonly toOffset: bigint
  readonly timeMs: number
}

export function isBelowLogStart({ errorCode: code, logStartOffset }: FetchedPartition): boolean {
  return code === errorCode.OFFSET_OUT_OF_RANGE && logStartOffset >= 0
}

export class MissedRecords {
  readonly #world: World
  readonly #counter: Counter
  readonly #warning: RateLimitedWarning
  /** By topic and partition. */
  readonly #history = new EventHistory<MissedRange>()

  constructor(world: World, metrics: MetricsRegistry) {
    this.#world = world
    this.#counter = metrics.counter(
      'sluice_consumer_missed_records_total',
      'Offsets that were deleted before a consumer had fetched them.',
    )
    this.#warning = new RateLimitedWarning(
      world.clock,
      world.log,
      'A consumer has missed records that were deleted',
    )
  }

  /** Call with a part that `isBelowLogStart`. */
  onMissed(
    topic: string,
    { target, logStartOffset }: FetchedPartition,
    clientId: string,
    address: string,
  ): void {
    const { index: partition, fetchOffset: fromOffset } = target
    const toOffset = BigInt(logStartOffset)
    const clientHost = `/${address}`
    // A consumer repeats a fetch whose response it has discarded.
    const isRepeat = this.of(topic, partition).some(
      (one) =>
        one.fromOffset === fromOffset &&
        one.toOffset === toOffset &&
        one.clientId === clientId &&
        one.clientHost === clientHost,
    )
    if (isRepeat) return

    const count = Number(toOffset - fromOffset)
    this.#history.add(`${partition} ${topic}`, {
      clientId,
      clientHost,
      fromOffset,
      toOffset,
      timeMs: this.#world.clock.wallMs(),
    })
    this.#counter.add(count)
    this.#warning.warn({
      topic,
      partition,
      count,
      fromOffset: Number(fromOffset),
      logStartOffset,
      clientId,
      address,
    })
  }

  /** Oldest first. */
  of(topic: string, partition: number): readonly MissedRange[] {
    return this.#history.of(`${partition} ${topic}`)
  }
}
