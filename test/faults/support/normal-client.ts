/**
 * A well-behaved client that measures its latency. Each round produces a record, fetches it and requests
 * metadata.
 */

import type { Cluster } from '../../../src/client/cluster.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { pause } from './script.ts'
import { connectTo } from './test-client.ts'

const THINK_MS = 3
let topicsMade = 0

export class NormalClient {
  readonly #cluster: Cluster
  readonly #producer: Producer
  readonly #consumer: Consumer
  readonly #topic: string

  private constructor(bootstrap: string) {
    this.#cluster = connectTo(bootstrap, 60_000)
    this.#producer = new Producer(this.#cluster)
    this.#consumer = new Consumer(this.#cluster, { offsetReset: 'none' })
    this.#topic = `normal-client-${process.pid}-${topicsMade++}`
  }

  static async open(bootstrap: string): Promise<NormalClient> {
    const client = new NormalClient(bootstrap)
    await client.#cluster.retrying(() =>
      createTopic(client.#cluster, {
        name: client.#topic,
        partitions: 1,
        replicationFactor: 1,
        configs: {},
      }),
    )
    client.#consumer.assign([{ topic: client.#topic, partition: 0, offset: 0 }])
    return client
  }

  /** Runs for `durationMs` and returns each round's latency in milliseconds. */
  async work(durationMs: number): Promise<number[]> {
    const latencies: number[] = []
    const endMs = performance.now() + durationMs
    for (let round = 0; performance.now() < endMs; round++) {
      const beganMs = performance.now()
      await this.#round(round)
      latencies.push(performance.now() - beganMs)
      await pause(THINK_MS)
    }
    return latencies
  }

  async close(): Promise<void> {
    await this.#consumer.close()
    await this.#cluster.close()
  }

  async #round(round: number): Promise<void> {
    const value = `round ${round}`
    await this.#producer.send(this.#topic, [{ partition: 0, value: Buffer.from(value) }])
    const read = await this.#consumer.poll({ timeoutMs: 60_000 })
    const found = read[0]?.records.at(-1)?.value?.toString()
    if (found !== value) throw new Error(`wrote "${value}", read "${found}"`)
    await this.#cluster.retrying(() => this.#cluster.refresh([this.#topic]))
  }
}
