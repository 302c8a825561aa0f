/**
 * A writer for each partition, a consumer group and a transactional producer, which each report when they last made
 * progress. They use Sluice's client, and run against Apache Kafka too.
 */
import { ClientError } from '../../../src/client/client-error.ts'
import type { Cluster } from '../../../src/client/cluster.ts'
import { Consumer } from '../../../src/client/consumer/consumer.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { createTopic } from '../../client/admin-calls.ts'
import { until, WaitTimeout } from '../../support/wait.ts'
import { healed } from './healed-cluster.ts'
import { NumberedWriter, senderTo } from './numbered-writer.ts'
import { pause } from './script.ts'
import { outcomeOf } from './test-client.ts'
import { WrittenTopic } from './written-topic.ts'

const TOPIC = 'orders'
const PARTITIONS = Array.from({ length: 12 }, (_, partition) => partition)
const TRANSACTIONS_TOPIC = 'payments'
const TRANSACTIONS_PARTITIONS = [0, 1, 2]
const GROUP = 'billing'
const RETRY_PAUSE_MS = 50
const CATCH_UP_MS_MAX = 120_000

export const ACTIVITIES = ['writes', 'group', 'transactions'] as const
type Activity = (typeof ACTIVITIES)[number]

export class ProgressLoad {
  readonly #cluster: Cluster
  readonly #writers: readonly NumberedWriter[]
  readonly #topic: WrittenTopic
  readonly #consumer: Consumer
  readonly #loops: Promise<void>[]
  /** When the latest successful operation of each partition began. One that began before a fault proves nothing. */
  readonly #progressMs: Readonly<Record<Activity, number[]>> = {
    writes: PARTITIONS.map(() => 0),
    group: PARTITIONS.map(() => 0),
    transactions: [0],
  }
  readonly #committedOffsets = PARTITIONS.map(() => 0)
  readonly #committedTransactions: number[] = []
  readonly #violations: string[] = []
  #transactional: Producer | null = null
  #transactionCount = 0
  #isEnded = false

  private constructor(cluster: Cluster) {
    this.#cluster = cluster
    this.#writers = PARTITIONS.map(
      (partition) => new NumberedWriter(`w${partition}`, partition, senderTo(TOPIC, new Producer(cluster))),
    )
    this.#topic = new WrittenTopic(TOPIC, PARTITIONS.length, this.#writers)
    this.#consumer = new Consumer(cluster, { groupId: GROUP, topics: [TOPIC], autoCommit: false })
    this.#loops = [
      ...this.#writers.map((writer) => this.#repeat(() => this.#write(writer))),
      this.#repeat(() => this.#consume()),
      this.#repeat(() => this.#transact()),
    ]
  }

  static async start(cluster: Cluster): Promise<ProgressLoad> {
    await createTopic(cluster, { name: TOPIC, partitions: PARTITIONS.length, replicationFactor: 3 })
    const partitions = TRANSACTIONS_PARTITIONS.length
    await createTopic(cluster, { name: TRANSACTIONS_TOPIC, partitions, replicationFactor: 3 })
    return new ProgressLoad(cluster)
  }

  get summary(): string {
    const records = this.#writers.reduce((sum, writer) => sum + writer.acknowledgedCount, 0)
    return `${records} records and ${this.#committedTransactions.length} transactions acknowledged`
  }

  /** The partitions in which no operation that began after `sinceMs` has succeeded. Transactions count as one. */
  stalled(activity: Activity, sinceMs: number): number[] {
    return this.#progressMs[activity].flatMap((beganMs, partition) => (beganMs > sinceMs ? [] : partition))
  }

  /** Ends the load, and compares the logs with the acknowledgements. */
  async finish(violations: string[]): Promise<void> {
    this.#isEnded = true
    await Promise.all(this.#loops)
    await this.#topic.compare(this.#cluster, violations)

    await until('the group has committed every record', CATCH_UP_MS_MAX, async () => {
      await this.#consume()
      return PARTITIONS.every(
        (partition) => this.#committedOffsets[partition] >= this.#topic.endOf(partition),
      )
    })
    await this.#consumer.close()
    await this.#compareTransactions(violations)
    violations.push(...this.#violations)
  }

  /** Lets the loops end without waiting for them. */
  abandon(): void {
    this.#isEnded = true
  }

  async #repeat(attempt: () => Promise<boolean>): Promise<void> {
    while (!this.#isEnded) if (!(await attempt())) await pause(RETRY_PAUSE_MS)
  }

  async #write(writer: NumberedWriter): Promise<boolean> {
    const beganMs = performance.now()
    const isAcknowledged = await writer.sendNext()
    if (isAcknowledged) this.#progressMs.writes[writer.partition] = beganMs
    return isAcknowledged
  }

  async #consume(): Promise<boolean> {
    const pollAndCommit = async (): Promise<void> => {
      const batches = await this.#consumer.poll({ timeoutMs: 200 })
      if (batches.length === 0) return
      for (const { partition, records } of batches) {
        const committed = this.#committedOffsets[partition]
        if (records[0].offset < committed)
          this.#violations.push(
            `the group read ${TOPIC}-${partition}@${records[0].offset} after it had committed ${committed}`,
          )
      }

      await this.#consumer.commit()
      for (const { partition, records, nextOffset } of batches) {
        this.#committedOffsets[partition] = nextOffset
        // Only a record that was sent after a fault shows that the partition can be read.
        this.#progressMs.group[partition] = records.at(-1).timestampMs - Date.now() + performance.now()
      }
    }
    return (await outcomeOf(pollAndCommit())) === 'OK'
  }

  async #transact(): Promise<boolean> {
    const beganMs = performance.now()
    const number = this.#transactionCount++
    const records = TRANSACTIONS_PARTITIONS.map((partition) => ({
      partition,
      value: Buffer.from(`${number}`),
    }))
    this.#transactional ??= new Producer(this.#cluster, { transactionalId: TRANSACTIONS_TOPIC })
    try {
      await this.#transactional.transaction((transaction) => transaction.send(TRANSACTIONS_TOPIC, records))
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      // The next producer fences this one, and ends its transaction.
      this.#transactional = null
      return false
    }
    this.#committedTransactions.push(number)
    this.#progressMs.transactions[0] = beganMs
    return true
  }

  /** Every partition must have the same transactions, each once, and all acknowledged ones among them. */
  async #compareTransactions(violations: string[]): Promise<void> {
    await until('a last transaction commits', CATCH_UP_MS_MAX, () => this.#transact())
    const last = this.#committedTransactions.at(-1)
    const logs: number[][] = TRANSACTIONS_PARTITIONS.map(() => [])
    await using consumer = new Consumer(this.#cluster, { isolation: 'read_committed' })
    consumer.assign(
      TRANSACTIONS_PARTITIONS.map((partition) => ({ topic: TRANSACTIONS_TOPIC, partition, offset: 0 })),
    )
    await until('the last transaction is readable', CATCH_UP_MS_MAX, async () => {
      for (const { partition, records } of await consumer.poll({ timeoutMs: 200 }))
        for (const { value } of records) logs[partition].push(Number(String(value)))
      return logs.every((log) => log.at(-1) === last)
    })

    const stored = new Set(logs[0])
    const lost = this.#committedTransactions.filter((number) => !stored.has(number))
    if (lost.length > 0)
      violations.push(`${lost.length} committed transactions are lost, the first ${lost[0]}`)
    if (stored.size < logs[0].length) violations.push('a transaction is stored twice')
    if (new Set(logs.map(String)).size > 1) violations.push('a transaction is in only some of its partitions')
  }
}

/** Resolves with the time that the activity took to succeed in every partition, or with null. */
export async function timeToProgress(
  load: ProgressLoad,
  activity: Activity,
  sinceMs: number,
  waitMs: number,
): Promise<number | null> {
  try {
    await until(activity, waitMs, () => load.stalled(activity, sinceMs).length === 0)
    return performance.now() - sinceMs
  } catch (error) {
    if (error instanceof WaitTimeout) return null
    throw error
  }
}

export async function awaitFullHealth(
  nodes: Parameters<typeof healed>[0],
  load: ProgressLoad,
): Promise<void> {
  await healed(nodes)
  const sinceMs = performance.now()
  for (const activity of ACTIVITIES)
    await until(
      `${activity} on three nodes`,
      CATCH_UP_MS_MAX,
      () => load.stalled(activity, sinceMs).length === 0,
    )
}
