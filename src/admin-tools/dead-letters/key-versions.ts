/** Where the latest records of some keys are in a compacted topic. */

import type { Client } from '../../client/index.ts'
import { rangesOf, readRanges } from '../records/range-reader.ts'
import { Refusal } from '../refusal.ts'
import { digestOf } from './digest.ts'

export interface KeyVersion {
  readonly partition: number
  readonly offset: number
  readonly timestampMs: number
}

export class KeyVersions {
  readonly #client: Client
  readonly #topic: string
  /** By the key's digest. A key has one version in each partition that holds it. There are several after the topic has grown. */
  readonly #versions = new Map<string, KeyVersion[]>()
  /** By partition. */
  readonly #readOffsets = new Map<number, number>()

  constructor(client: Client, topic: string) {
    this.#client = client
    this.#topic = topic
  }

  /** Call it before the first `catchUp`. */
  watch(key: Buffer): void {
    this.#versions.set(digestOf(key), [])
  }

  of(key: Buffer): readonly KeyVersion[] {
    return this.#versions.get(digestOf(key)) ?? []
  }

  /** Reads the committed records up to the high watermarks. So it waits for an open transaction, which may have a newer value. */
  async catchUp(signal?: AbortSignal): Promise<void> {
    const topic = this.#topic
    const { ranges, offlinePartitions } = await rangesOf(this.#client.admin, { topic, uncommitted: true })
    if (offlinePartitions.length > 0)
      throw new Refusal(
        `partition ${topic}-${offlinePartitions[0]} is offline, and may have newer values`,
        'conflict',
      )

    const unread = ranges.map((range) => ({
      ...range,
      start: Math.max(range.start, this.#readOffsets.get(range.partition) ?? 0),
    }))
    for await (const records of readRanges(this.#client, topic, unread, signal))
      for (const { key, partition, offset, timestampMs } of records) {
        const versions = key === null ? undefined : this.#versions.get(digestOf(key))
        const index = versions?.findIndex((version) => version.partition === partition) ?? -1
        versions?.splice(index < 0 ? versions.length : index, 1, { partition, offset, timestampMs })
      }
    for (const { partition, end } of ranges) this.#readOffsets.set(partition, end)
  }
}
