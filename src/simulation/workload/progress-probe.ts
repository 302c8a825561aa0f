/**
 * Checks that partitions, groups and transactions make progress while one node is absent.
 *
 * A partition must regain its minimum ISR, serve offsets, end its open transactions, and acknowledge a new write if it has a
 * retrying producer. On each coordinator, a group must rebalance and commit, and a transaction must commit.
 */
import { ClientError } from '../../client/index.ts'
import { type Cluster, LATEST, lookUpOffset, Producer } from '../../client/internal.ts'
import { sizeOf } from '../cluster-size.ts'
import type { History } from '../history.ts'
import { currentAssignment, parseTopicPartition } from '../nemesis/partition-copies.ts'
import type { SimulatedNode } from '../simulated-node.ts'
import type { ClientProcess, Simulation } from '../simulation.ts'
import { ManualMember } from './manual-member.ts'
import { TOPIC } from './topics.ts'
import { TRANSACTION_TIMEOUT_MS } from './transactions/writer.ts'

/** Their hashes differ by one, so they cover both partitions of a coordinator's topic. */
const COORDINATOR_KEYS = ['probe0', 'probe1']
const CLIENT = { retryMs: 0, requestTimeoutMs: 1_000, connectTimeoutMs: 500 }
const SESSION_MS = 1_000
const POLL_MS = 200
const OFFSET = { topic: TOPIC, partition: 0, offset: 0 }

export class ProgressProbe {
  readonly #simulation: Simulation
  readonly #history: History
  readonly #absentId: number
  readonly #majority: readonly SimulatedNode[]
  readonly #client: ClientProcess
  readonly #cluster: Cluster
  readonly #startMs: number
  /** What has not made progress yet. */
  readonly pending = new Set<string>()

  constructor(simulation: Simulation, history: History, absentId: number) {
    this.#simulation = simulation
    this.#history = history
    this.#absentId = absentId
    this.#majority = simulation.nodes.filter(({ id }) => id !== absentId)
    this.#client = simulation.clientProcess('progress', CLIENT)
    this.#cluster = this.#client.cluster
    this.#startMs = simulation.queue.nowMs
  }

  /** Resolves when everything has made progress. */
  async run(withTransactions: boolean): Promise<void> {
    const partitions = new Set(
      this.#majority
        .flatMap(({ image }) => [...image.topics.values()])
        .flatMap(({ name, partitions }) => [...partitions.keys()].map((index) => `${name}-${index}`)),
    )
    await Promise.all([...partitions].map((name) => this.#probePartition(name)))

    await Promise.all([
      ...COORDINATOR_KEYS.map((id) => this.#until(`group ${id}`, () => this.#joinAndCommit(id))),
      ...(withTransactions ? COORDINATOR_KEYS : []).map((id) =>
        this.#until(`transaction ${id}`, () => this.#commitTransaction(id)),
      ),
    ])
  }

  /** `run` never settles after this. */
  stop(): void {
    this.#client.kill()
  }

  #probePartition(name: string): Promise<void> {
    const { topic, partition } = parseTopicPartition(name)
    const { insyncMin } = sizeOf(this.#simulation.nodes.length)
    let highWatermark: number | null = null

    return this.#until(name, async () => {
      // A workload may have deleted the topic, or reassigned the partition to too few replicas of the majority.
      const { replicas = [], isr = [] } = currentAssignment(this.#majority, name) ?? {}
      if (replicas.filter((id) => id !== this.#absentId).length < insyncMin) return true
      if (isr.includes(this.#absentId) || isr.length < insyncMin || this.#awaitsWrite(topic, partition))
        return false

      highWatermark ??= await lookUpOffset(this.#cluster, topic, partition, LATEST)
      return (await lookUpOffset(this.#cluster, topic, partition, LATEST, true)) >= highWatermark
    })
  }

  #awaitsWrite(topic: string, partition: number): boolean {
    const sends = this.#history.sends.filter(
      (sent) => sent.isRetrying && sent.topic === topic && sent.partition === partition,
    )
    return (
      sends.length > 0 &&
      !sends.some(({ invokedMs, outcome }) => invokedMs >= this.#startMs && outcome === 'acknowledged')
    )
  }

  async #joinAndCommit(groupId: string): Promise<boolean> {
    const options = { groupId, topics: [TOPIC], sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: SESSION_MS }
    const member = new ManualMember(this.#cluster, options)
    try {
      await member.join()
      return await member.commit([OFFSET])
    } finally {
      member.close()
    }
  }

  async #commitTransaction(transactionalId: string): Promise<boolean> {
    const producer = new Producer(this.#cluster, {
      transactionalId,
      transactionTimeoutMs: TRANSACTION_TIMEOUT_MS,
    })
    await producer.initTransactions()
    const transaction = await producer.beginTransaction()
    await transaction.sendOffsets([OFFSET], { groupId: `${transactionalId} offsets` })
    await transaction.commit()
    return true
  }

  /** A client error counts as false. */
  async #until(subject: string, hasProgressed: () => Promise<boolean>): Promise<void> {
    this.pending.add(subject)
    for (;;) {
      try {
        if (await hasProgressed()) break
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
      }
      await this.#cluster.pause(POLL_MS)
    }
    this.pending.delete(subject)
  }
}
