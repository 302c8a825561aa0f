/** Counts the records that the results lack, by reason, and keeps the last of each as an example. */
import type { DropReason, RecordSource } from '../topology/graph.ts'
import type { Advance } from './input-time.ts'

/** The last two are failed records that `onError` has skipped. Dropping a duplicate is an operator's purpose, like filtering. */
export type LossReason = Exclude<DropReason, 'duplicate'> | 'undecodable' | 'unprocessable'

/** The position and the event time are the last record's. */
export interface Drops extends RecordSource {
  readonly reason: LossReason
  readonly count: number
  readonly timestampMs: number
  /** When that record was dropped. */
  readonly wallMs: number
  /** For a late record, the input that had advanced time, if that is known. */
  readonly advancedBy?: Advance
}

const CAUSES: Readonly<Record<LossReason, string>> = {
  late: 'for arriving after the grace period',
  'null-key': 'for a null key in a table, a group or a join',
  'null-value': 'for a null value in an aggregate or a join',
  undecodable: 'for a failure in decoding',
  unprocessable: 'for a failure in processing',
}

export function dropOf(
  reason: LossReason,
  { topic, partition, offset, timestampMs }: RecordSource & { readonly timestampMs: number },
  wallMs: number,
): Drops {
  return { reason, count: 1, topic, partition, offset, timestampMs, wallMs }
}

/** A valid timestamp may be beyond the range of a date. */
const describeTime = (timestampMs: number): string =>
  `, with the event time ${new Date(timestampMs).toJSON() ?? timestampMs}`

const describePlace = ({ topic, partition, offset }: RecordSource): string =>
  `at offset ${offset} of ${topic}-${partition}`

export function describeDrops(drops: Drops): string {
  const { reason, count, timestampMs, advancedBy } = drops
  const subject = count === 1 ? '1 record was' : `${count.toLocaleString('en-US')} records were`
  const time = reason === 'late' ? describeTime(timestampMs) : ''
  const cause =
    advancedBy === undefined
      ? ''
      : `. Time was advanced by the record ${describePlace(advancedBy)}${describeTime(advancedBy.timestampMs)}`
  return `${subject} dropped ${CAUSES[reason]}; the last is ${describePlace(drops)}${time}${cause}`
}

export class DropLedger {
  readonly #byReason = new Map<LossReason, Drops>()

  constructor(initial: readonly Drops[] = []) {
    for (const drops of initial) this.add(drops)
  }

  get all(): Drops[] {
    return [...this.#byReason.values()]
  }

  add(drops: Drops): void {
    const known = this.#byReason.get(drops.reason)
    const last = known !== undefined && known.wallMs > drops.wallMs ? known : drops
    this.#byReason.set(drops.reason, { ...last, count: drops.count + (known?.count ?? 0) })
  }
}
