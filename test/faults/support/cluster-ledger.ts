/**
 * A workload that tracks every acknowledgement and checks it after a fault.
 *
 * Its loops produce records, create and delete topics, and commit offsets. `compare` pauses them, reads the
 * cluster's state and reports each violation.
 */
import { alterGroupOffsets } from '../../../src/client/admin/groups/group-offsets.ts'
import { describeTopics } from '../../../src/client/admin/topics.ts'
import type { Cluster } from '../../../src/client/cluster.ts'
import { committedOffsets } from '../../../src/client/group/offsets.ts'
import { Producer } from '../../../src/client/producer/producer.ts'
import { initProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { createTopic, deleteTopic } from '../../client/admin-calls.ts'
import { Gate } from './gate.ts'
import { NumberedWriter, senderTo } from './numbered-writer.ts'
import { pause } from './script.ts'
import { connectTo, outcomeOf } from './test-client.ts'
import { WrittenTopic } from './written-topic.ts'

export const LEDGER_TOPIC = 'ledger'
export const LEDGER_PARTITIONS = 4
const TOPIC = LEDGER_TOPIC
const PARTITIONS = LEDGER_PARTITIONS
const WRITERS = 8
const GROUPS = 3
const LOOPS = WRITERS + GROUPS + 1
/** Keeps startup time from growing during a long run. */
const TOPICS_MAX = 300

interface CommittingGroup {
  readonly name: string
  sent: number
  acknowledged: number
}

export class ClusterLedger {
  readonly #retrying: Cluster
  readonly #nonRetrying: Cluster
  readonly #gate = new Gate(LOOPS)
  readonly #writers: NumberedWriter[] = []
  readonly #groups: CommittingGroup[] = []
  readonly #loops: Promise<void>[] = []
  readonly #topicsMade = new Set<string>()
  readonly #topicsGone = new Set<string>()
  readonly #producerIds = new Set<bigint>()
  readonly #topic = new WrittenTopic(TOPIC, PARTITIONS, this.#writers)
  /** Client exceptions that were not broker errors. */
  readonly #unexpectedErrors: string[] = []
  /** The errors of sends that failed despite retries. */
  readonly errorsAfterRetries: string[] = []
  #topicsTried = 0

  readonly #replicas: number

  private constructor(bootstrap: string, replicas: number, requestTimeoutMs: number) {
    this.#replicas = replicas
    this.#retrying = connectTo(bootstrap, 120_000, requestTimeoutMs)
    this.#nonRetrying = connectTo(bootstrap, 0, requestTimeoutMs)
  }

  /**
   * Creates the topic and starts the workload. Use a short `requestTimeoutMs` if the network drops packets.
   */
  static async open(bootstrap: string, replicas = 1, requestTimeoutMs = 60_000): Promise<ClusterLedger> {
    const ledger = new ClusterLedger(bootstrap, replicas, requestTimeoutMs)
    await createTopic(ledger.#retrying, {
      name: TOPIC,
      partitions: PARTITIONS,
      replicationFactor: replicas,
      configs: { 'min.insync.replicas': String(Math.min(2, replicas)) },
    })
    for (let index = 0; index < WRITERS; index++) {
      const idempotent = index % 2 === 0
      // A non-idempotent producer does not retry, so it must not cause duplicates either.
      const producer = idempotent
        ? new Producer(ledger.#retrying)
        : new Producer(ledger.#nonRetrying, { idempotent, retries: 0 })
      const writer = new NumberedWriter(`w${index}`, (index >> 1) % PARTITIONS, senderTo(TOPIC, producer))
      ledger.#writers.push(writer)
      ledger.#loops.push(
        ledger.#loop(async () => {
          const isSent = await writer.sendNext()
          if (idempotent && !isSent) ledger.errorsAfterRetries.push(`${writer.lastOutcome} at ${writer.name}`)
          return isSent
        }),
      )
    }
    for (let index = 0; index < GROUPS; index++) {
      const group = { name: `group-${index}`, sent: 0, acknowledged: -1 }
      ledger.#groups.push(group)
      ledger.#loops.push(ledger.#loop(() => ledger.#commit(group)))
    }
    ledger.#loops.push(ledger.#loop(() => ledger.#changeTopics()))
    return ledger
  }

  summary(): string {
    const records = this.#writers.reduce((sum, writer) => sum + writer.acknowledgedCount, 0)
    const commits = this.#groups.reduce((sum, group) => sum + group.acknowledged + 1, 0)
    return `${records} records, ${commits} commits, ${this.#topicsMade.size} topics and ${this.#topicsGone.size} deletions acknowledged`
  }

  /** Pauses the workload until `resume`, and compares after `settled` resolves. */
  async compare(
    violations: string[],
    settled: () => Promise<unknown> = () => Promise.resolve(),
  ): Promise<void> {
    await this.#gate.close()
    await settled()
    violations.push(...this.#unexpectedErrors.splice(0))
    await this.#topic.compare(this.#retrying, violations)
    await this.#compareGroups(violations)
    await this.#compareTopics(violations)
    await this.#compareProducerIds(violations)
  }

  resume(): void {
    this.#gate.open()
  }

  /** Ends the workload and compares again, including everything read earlier. */
  async close(violations: string[]): Promise<void> {
    await this.compare(violations)
    this.#gate.end()
    await Promise.all(this.#loops)
    await this.#topic.readAgain(this.#retrying, violations)
    await this.#retrying.close()
    await this.#nonRetrying.close()
  }

  async #loop(round: () => Promise<boolean>): Promise<void> {
    while (await this.#gate.pass()) {
      try {
        if (!(await round())) await pause(20)
      } catch (error) {
        this.#unexpectedErrors.push(error instanceof Error ? (error.stack ?? error.message) : String(error))
        await pause(20)
      }
    }
  }

  async #commit(group: CommittingGroup): Promise<boolean> {
    const offset = group.sent++
    const done =
      (await outcomeOf(
        alterGroupOffsets(this.#nonRetrying, group.name, [{ topic: TOPIC, partition: 0, offset }]),
      )) === 'OK'
    if (done) group.acknowledged = offset
    else this.#nonRetrying.forgetCoordinator(group.name)
    return done
  }

  /** Creates a topic. Deletes an older one every third time, or when there are too many. */
  async #changeTopics(): Promise<boolean> {
    const number = this.#topicsTried++
    const name = `made-${number}`
    const config = { 'retention.ms': String(86_400_000 + number) }
    const isMade =
      (await outcomeOf(
        createTopic(this.#nonRetrying, {
          name,
          partitions: 2,
          replicationFactor: this.#replicas,
          configs: config,
        }),
      )) === 'OK'
    if (isMade) this.#topicsMade.add(name)
    const [oldest] = this.#topicsMade
    if (oldest !== undefined && (number % 3 === 0 || this.#topicsMade.size > TOPICS_MAX)) {
      this.#topicsMade.delete(oldest)
      if ((await outcomeOf(deleteTopic(this.#nonRetrying, oldest))) === 'OK') this.#topicsGone.add(oldest)
    }
    await pause(20)
    return isMade
  }

  async #compareGroups(violations: string[]): Promise<void> {
    for (const group of this.#groups) {
      const [committed] = await committedOffsets(this.#retrying, group.name, [{ topic: TOPIC, partition: 0 }])
      const offset = committed?.offset ?? -1
      if (offset < group.acknowledged || offset >= group.sent)
        violations.push(
          `${group.name} has ${offset}; ${group.acknowledged} was acknowledged, ${group.sent - 1} sent`,
        )
    }
  }

  async #compareTopics(violations: string[]): Promise<void> {
    const present = new Map((await describeTopics(this.#retrying, null)).map((topic) => [topic.name, topic]))
    for (const name of this.#topicsMade) {
      const topic = present.get(name)
      if (topic === undefined) violations.push(`topic ${name} is missing`)
      else if (topic.partitions.length !== 2 || topic.partitions.some((one) => one.leaderId < 0))
        violations.push(`topic ${name} is incomplete: ${JSON.stringify(topic.partitions)}`)
    }
    for (const name of this.#topicsGone)
      if (present.has(name)) violations.push(`topic ${name} reappeared after its deletion`)
    const newest = [...this.#topicsMade].at(-1)
    if (newest !== undefined)
      await new Producer(this.#retrying).send(newest, [{ partition: 1, value: Buffer.from('served') }])
  }

  async #compareProducerIds(violations: string[]): Promise<void> {
    const response = await this.#retrying.retrying(() =>
      this.#retrying.request(null, initProducerId, { transactionalId: null, transactionTimeoutMs: 0 }),
    )
    if (response.errorCode !== 0 || this.#producerIds.has(response.producerId))
      violations.push(`producer id ${response.producerId} (error ${response.errorCode}) was allocated twice`)
    this.#producerIds.add(response.producerId)
  }
}
