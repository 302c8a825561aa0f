/** Reports what `process` and `transform` would otherwise pass over in silence: lost input, and records that do not finish. */

import { messageOf } from '../../common/errors.ts'
import { partitionName } from '../../common/partitions.ts'
import type { Timer } from '../../runtime/clock.ts'
import { repeat } from '../../runtime/scheduling/waiting.ts'
import type { Cluster } from '../cluster.ts'
import { type ConsumerRecord, describeReset, type PositionReset } from '../consumer/consumer-record.ts'
import type { ProcessingOptions } from './processing-options.ts'

const CHECK_INTERVAL_MS = 5_000
const CHECKS_UNTIL_STALLED = 4

export class ProgressWatch {
  readonly #world: Cluster['world']
  readonly #options: Pick<ProcessingOptions<unknown, unknown>, 'groupId' | 'consumer'>
  /** By partition: why a record was last repeated. */
  readonly #errors = new Map<string, unknown>()
  /** By position: in how many checks in a row it was the oldest unfinished one. */
  #checks = new Map<string, number>()

  constructor(
    { world }: Cluster,
    options: Pick<ProcessingOptions<unknown, unknown>, 'groupId' | 'consumer'>,
  ) {
    this.#world = world
    this.#options = options
  }

  /** `unfinished` returns the oldest unfinished record of each partition. */
  start(unfinished: () => readonly ConsumerRecord[]): Timer {
    return repeat(this.#world.clock, CHECK_INTERVAL_MS, () => this.#check(unfinished()))
  }

  onReset(reset: PositionReset): void {
    const { groupId, consumer } = this.#options
    if (consumer?.onReset !== undefined) consumer.onReset(reset)
    else this.#world.warn?.(`Group ${groupId}, ${describeReset(reset)}`)
  }

  /** The record is repeated, because the cause of its failure may pass. */
  onRetry({ topic, partition, offset }: ConsumerRecord, error: unknown): void {
    const { groupId } = this.#options
    this.#errors.set(partitionName({ topic, partition }), error)
    this.#world.publish?.('processing:retry', () => ({ groupId, topic, partition, offset, error }))
  }

  #check(records: readonly ConsumerRecord[]): void {
    const checks = new Map<string, number>()
    for (const record of records) {
      const name = partitionName(record)
      const position = `${name} at offset ${record.offset}`
      const count = (this.#checks.get(position) ?? 0) + 1
      checks.set(position, count)
      if (count === 1) this.#errors.delete(name)
      if (count === CHECKS_UNTIL_STALLED) this.#report(record, position, this.#errors.get(name) ?? null)
    }
    this.#checks = checks
  }

  #report({ topic, partition, offset }: ConsumerRecord, position: string, error: unknown): void {
    const { groupId } = this.#options
    this.#world.publish?.('processing:stall', () => ({ groupId, topic, partition, offset, error }))
    // A handler may be slow on purpose, so only a failure is worth a warning.
    if (error !== null) this.#world.warn?.(`Group ${groupId} keeps retrying ${position}: ${messageOf(error)}`)
  }
}
