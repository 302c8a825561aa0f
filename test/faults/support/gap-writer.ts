/**
 * Produces one record at a time with acks=all to a partition's current leader, and records the
 * acknowledgement times.
 *
 * It retries almost without back-off, so the gaps measure the cluster and not the client.
 */
import { produce } from '../../../src/protocol/messages/produce.ts'
import type { BrokerCluster } from '../../cluster/support/broker-cluster.ts'
import { RawConnection } from '../../cluster/support/raw-connection.ts'
import { batchOf } from '../../cluster/support/raw-requests.ts'
import { within } from '../../support/wait.ts'
import { AcknowledgedTimes } from './acknowledged-times.ts'
import { leadersOf } from './leaders-of.ts'
import { pause } from './script.ts'

const RETRY_MS = 5
const ASK_MS = 400

export class GapWriter {
  readonly partition: number
  readonly acknowledged = new AcknowledgedTimes()
  readonly #topic: string
  readonly #cluster: BrokerCluster
  readonly #records = batchOf(['x'.repeat(100)])
  readonly #avoided: () => number
  #stopped = false

  /** `avoided` returns a node to send no requests to, or 0. */
  constructor(cluster: BrokerCluster, topic: string, partition: number, avoided: () => number) {
    this.#cluster = cluster
    this.#topic = topic
    this.partition = partition
    this.#avoided = avoided
  }

  async run(): Promise<void> {
    while (!this.#stopped) {
      const view = await leadersOf(this.#cluster, this.#topic, this.#avoided())
      const leader = view?.get(this.partition)?.leader ?? -1
      if (leader > 0 && leader !== this.#avoided()) await this.#writeTo(leader)
      await pause(RETRY_MS)
    }
  }

  stop(): void {
    this.#stopped = true
  }

  async #writeTo(leader: number): Promise<void> {
    let connection: RawConnection | null = null
    try {
      connection = await within(
        RawConnection.open(this.#cluster.portOf(leader), this.#cluster.hostOf(leader)),
        ASK_MS,
      )
      while (!this.#stopped) {
        const request = connection.request(produce, 8, {
          acks: -1,
          timeoutMs: 5_000,
          topicData: [
            { name: this.#topic, partitionData: [{ index: this.partition, records: this.#records }] },
          ],
        })
        const response = await within(request, ASK_MS)
        if (response.responses[0]?.partitionResponses[0]?.errorCode !== 0) return
        this.acknowledged.note()
      }
    } catch {
      // The node is down or no longer leads, so look the leader up again.
    } finally {
      connection?.close()
    }
  }
}
