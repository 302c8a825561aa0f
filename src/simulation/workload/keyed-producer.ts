/**
 * A producer that repeatedly writes a few keys, with occasional tombstones, and records the results.
 *
 * The key range moves over time, so the last record of an old key must survive until the end. Writes with
 * acks=1 are recorded as unacknowledged.
 */
import { ClientError } from '../../client/index.ts'
import { type Cluster, Producer } from '../../client/internal.ts'
import type { SeededRandom } from '../../runtime/seeded-random.ts'
import type { History, KeyedSend } from '../history.ts'

const KEYS = 8
const RECORDS_MAX = 4
const PAUSE_MS_MAX = 60
const TOMBSTONE_SHARE = 0.1
/** The key range advances by one at this interval. */
const KEY_MS = 400

export class KeyedProducer {
  readonly #cluster: Cluster
  readonly #history: History
  readonly #random: SeededRandom
  readonly #topic: string
  readonly #acks: 1 | -1
  readonly #name: string
  #next = 0

  /** The producer is idempotent if `acks` is -1. `name` must be unique within the topic. */
  constructor(
    cluster: Cluster,
    history: History,
    random: SeededRandom,
    what: { readonly name: string; readonly topic: string; readonly acks: 1 | -1 },
  ) {
    this.#cluster = cluster
    this.#history = history
    this.#random = random
    this.#topic = what.topic
    this.#acks = what.acks
    this.#name = what.name
  }

  async run(isOver: () => boolean): Promise<void> {
    const producer = new Producer(this.#cluster, this.#acks === -1 ? {} : { acks: 1, retries: 0 })
    while (!isOver()) {
      await this.#sendOnce(producer)
      await this.#cluster.pause(this.#random.between(0, PAUSE_MS_MAX))
    }
  }

  async #sendOnce(producer: Producer): Promise<void> {
    const firstKey = Math.floor(this.#cluster.world.clock.monotonicMs() / KEY_MS)
    const records = Array.from({ length: 1 + this.#random.below(RECORDS_MAX) }, () => ({
      key: `k${firstKey + this.#random.below(KEYS)}`,
      label: this.#random.chance(TOMBSTONE_SHARE) ? null : `${this.#name}:${this.#next++}`,
    }))
    const sent: KeyedSend = {
      topic: this.#topic,
      partition: 0,
      records,
      baseOffset: -1,
      endedMs: Number.POSITIVE_INFINITY,
    }
    this.#history.keyedSends.push(sent)
    try {
      const [first] = await producer.send(
        this.#topic,
        records.map(({ key, label }) => ({
          partition: 0,
          key: Buffer.from(key),
          value: label === null ? null : Buffer.from(label),
        })),
      )
      if (this.#acks !== -1) {
        sent.leaderOffset = first?.offset ?? -1
        return
      }
      sent.baseOffset = first?.offset ?? -1
      sent.endedMs = this.#cluster.world.clock.monotonicMs()
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
    }
  }
}
