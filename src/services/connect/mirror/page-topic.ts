/** The topic that holds the pages of a mirror's offset maps. A page's address is its offset. */

import { type Client, ClientError, type Consumer, type Producer } from '../../../client/index.ts'
import { evictOldest } from '../../../common/collections/evict-oldest.ts'
import { RetriableError } from '../api/index.ts'
import type { PageStore } from './offset-map.ts'

const CACHED_PAGES_MAX = 256
const READ_TIMEOUT_MS = 30_000
/** A read needs one record. A fetch that waits for more would delay the next read. */
const ONE_RECORD = { maxPollRecords: 1, partitionFetchMaxBytes: 16_384, prefetchBytes: 1, fetchMaxWaitMs: 10 }

export class PageTopic {
  readonly #topic: string
  readonly #producer: Producer
  readonly #consumer: Consumer
  readonly #signal: AbortSignal
  /** By address, least recently used first. */
  readonly #cache = new Map<number, { readonly owner: string; readonly page: string }>()

  constructor(client: Client, topic: string, signal: AbortSignal) {
    this.#topic = topic
    this.#producer = client.producer()
    this.#consumer = client.consumer({ ...ONE_RECORD, offsetReset: 'none' })
    this.#signal = signal
  }

  /** `owner` names a partition. It keeps a map from reading another's page if the topic was recreated. Reads must not overlap. */
  storeOf(owner: string): PageStore {
    return {
      write: async (pages) => {
        const records = pages.map((value) => ({ key: owner, value, partition: 0 }))
        const addresses = (await this.#producer.send(this.#topic, records)).map(({ offset }) => offset)
        if (addresses.includes(-1)) throw new RetriableError(`${this.#topic}: the broker reported no offset`)
        return addresses
      },
      read: async (address) => {
        const found = this.#cache.get(address) ?? (await this.#fetch(address))
        if (found?.owner !== owner) return null
        this.#cache.delete(address)
        this.#cache.set(address, found)
        evictOldest(this.#cache, CACHED_PAGES_MAX)
        return found.page
      },
    }
  }

  async #fetch(offset: number): Promise<{ owner: string; page: string } | null> {
    this.#consumer.assign([{ topic: this.#topic, partition: 0, offset }])
    try {
      const [batch] = await this.#consumer.poll({ timeoutMs: READ_TIMEOUT_MS, signal: this.#signal })
      const record = batch?.records[0]
      if (record === undefined) throw new RetriableError(`${this.#topic}: no response for offset ${offset}`)
      return record.offset === offset ? { owner: String(record.key), page: String(record.value) } : null
    } catch (error) {
      if (error instanceof ClientError && error.code === 'OFFSET_OUT_OF_RANGE') return null
      throw error
    } finally {
      this.#consumer.assign([])
    }
  }
}
