/** A group of kafkajs consumers that reads the topic of the kafkajs transactions, with the default read_committed. */
import { type Cluster, LATEST, lookUpOffset } from '../../../../client/internal.ts'
import type { KafkajsGroupHistory } from '../../../kafkajs-group-history.ts'
import type { Simulation } from '../../../simulation.ts'
import { FINAL_READER, TransactionHistory } from '../../../transaction-history.ts'
import { KAFKAJS_LEDGER, partitionsOf } from '../../topics.ts'
import { CommittedReader } from '../../transactions/committed-reader.ts'
import type { Workload } from '../../workload.ts'
import { Group } from './group.ts'

const READER = { maxWaitMs: 200, maxBytes: 100_000 }
const POLL_MS = 200

export class KafkajsLedgerGroup implements Workload {
  readonly name = 'kafkajs read_committed group'
  readonly isConsumer = true
  readonly #cluster: Cluster
  readonly #group: Group

  constructor(simulation: Simulation, history: KafkajsGroupHistory) {
    this.#cluster = simulation.client('auditor', { retryMs: 60_000, requestTimeoutMs: 2_000 })
    this.#group = new Group(simulation, { id: 'audit', topic: KAFKAJS_LEDGER.name, fromBeginning: true })
    history.groups.push(this.#group.history)
  }

  async run(isOver: () => boolean): Promise<void> {
    const consuming = this.#group.run()
    while (!isOver()) await this.#cluster.pause(POLL_MS)

    const { promised } = this.#group.history
    for (const { topic, partition } of partitionsOf([KAFKAJS_LEDGER])) {
      const endOffset = await lookUpOffset(this.#cluster, topic, partition, LATEST)
      const reader = new CommittedReader(this.#cluster, new TransactionHistory(), FINAL_READER, READER)
      reader.assign([{ topic, partition, offset: 0 }])
      while (reader.positions.some(({ offset }) => offset < endOffset))
        promised.push(...(await reader.poll()))
      await reader.close()
    }

    await this.#group.stopAfter(promised)
    await consuming
  }
}
