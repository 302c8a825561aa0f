/**
 * Runs applications with the transactions of kafkajs through the planned moves of `KafkajsWorkload`, and then through the faults.
 *
 * An application aborts after a failed send. It creates a new producer if a transaction cannot begin or end, or if it is fenced.
 */
import { type Cluster, committedOffsets, LATEST, lookUpOffset } from '../../../client/internal.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import type { KafkajsHistory, KafkajsTransaction } from '../../kafkajs-history.ts'
import { CLIENT_PORT } from '../../simulated-node.ts'
import type { Simulation } from '../../simulation.ts'
import { FINAL_READER, TransactionHistory } from '../../transaction-history.ts'
import type { Balancer, ClientAccess } from '../balancer.ts'
import { KAFKAJS_LEDGER, partitionsOf } from '../topics.ts'
import { CommittedReader } from '../transactions/committed-reader.ts'
import type { Workload } from '../workload.ts'
import { KafkajsError } from './connection.ts'
import { spawnKafkajs } from './process.ts'
import { KafkajsProducer, type KafkajsRecord } from './producer.ts'
import type { ProducerWorld } from './producer-cluster.ts'

/** The manual promises no repeated record only for sends that are awaited and have keys. */
type SendStyle = 'awaited' | 'concurrent' | 'without keys'

const STYLES = ['awaited', 'awaited', 'concurrent', 'without keys'] as const
/** Longer than a planned restart, and shorter than the time in which a majority must end the open transactions. */
const TRANSACTION_TIMEOUT_MS = 10_000
const PAUSE_MS_MAX = [100, 400, 1_500] as const
const WORK_MS_MAX = 60
const SENDS_MAX = 3
const RECORDS_MAX = 4
const KEYS = 60
const SHARES = { offsets: 0.3, abort: 0.2 }
/** The producer from the fault phase may be fenced, or have a dead connection. Its successor must commit. */
const RECOVERY_ATTEMPTS = 2
const POLL_MS = 200
const READER = { maxWaitMs: 200, maxBytes: 2_000 }

class TransactionalApplication {
  phase: KafkajsTransaction['phase'] = 'planned moves'
  readonly #simulation: Simulation
  readonly #history: KafkajsHistory
  readonly #name: string
  readonly #access: ClientAccess
  readonly #world: ProducerWorld
  readonly #random: SeededRandom
  readonly #style: SendStyle
  #producer: KafkajsProducer | null = null
  #producerCount = 0
  #count = 0
  #lastCommitted = -1

  constructor(
    simulation: Simulation,
    history: KafkajsHistory,
    name: string,
    balancer: Balancer | null = null,
  ) {
    this.#simulation = simulation
    this.#history = history
    this.#name = name
    this.#access = spawnKafkajs(simulation, name, balancer)
    this.#world = this.#access.world
    // A stopping node closes the connections of a shared address, and kafkajs does not retry a transaction's requests.
    if (balancer !== null) this.phase = 'faults'
    this.#random = simulation.random.stream(`transactions of ${name}`)
    this.#style = this.#random.pick(STYLES)
  }

  async run(isOver: () => boolean): Promise<void> {
    const pauseMsMax = this.#random.pick(PAUSE_MS_MAX)
    while (!isOver()) {
      await this.transact(!this.#random.chance(SHARES.abort))
      await pause(this.#world.clock, this.#random.between(0, pauseMsMax))
    }

    this.phase = 'recovered'
    for (let attempt = 0; attempt < RECOVERY_ATTEMPTS; attempt++) {
      const { outcome } = await this.transact(true)
      this.#discardProducer()
      if (outcome === 'committed') return
    }
  }

  /** Resolves when a new transaction has committed. After `run` has ended, it runs the transactions itself. */
  async awaitCommit(): Promise<void> {
    const serial = this.#count
    const hasEnded = this.phase === 'recovered'
    while (this.#lastCommitted < serial) {
      if (hasEnded) await this.transact(true)
      await pause(this.#world.clock, POLL_MS)
    }
    if (hasEnded) this.#discardProducer()
  }

  async transact(wantsCommit: boolean): Promise<KafkajsTransaction> {
    const transaction: KafkajsTransaction = {
      application: this.#name,
      serial: this.#count++,
      labels: [],
      hasOffset: false,
      isExact: this.#style === 'awaited',
      outcome: 'aborted',
      phase: this.phase,
      error: null,
    }
    this.#history.transactions.push(transaction)
    const recordError = (error: unknown): void => {
      if (!(error instanceof KafkajsError)) throw error
      transaction.error ??= error.message
    }

    try {
      const producer = this.#producer ?? (await this.#connect())
      await producer.transactions.begin()
      await this.#write(producer, transaction).catch(recordError)
      const commits = wantsCommit && transaction.error === null
      if (commits) transaction.outcome = 'unknown'
      await producer.transactions.end(commits)
      if (commits) {
        transaction.outcome = 'committed'
        this.#lastCommitted = transaction.serial
      }
      // The abort of a fenced producer succeeds, because it has added no partition and so sends nothing.
      if (transaction.error === 'INVALID_PRODUCER_EPOCH') this.#discardProducer()
    } catch (error) {
      recordError(error)
      this.#discardProducer()
    }

    transaction.phase = this.phase === 'faults' ? 'faults' : transaction.phase
    if (transaction.error !== null)
      this.#simulation.transcript.note(this.#name, `transaction ${transaction.serial}: ${transaction.error}`)
    return transaction
  }

  async #write(producer: KafkajsProducer, transaction: KafkajsTransaction): Promise<void> {
    const count = 1 + this.#random.below(SENDS_MAX)
    const send = (): Promise<void> => producer.send(this.#nextRecords(transaction))
    if (this.#style === 'concurrent') {
      // kafkajs would retry an abandoned send in the next transaction.
      const sends = Array.from({ length: count }, send)
      await Promise.allSettled(sends)
      await Promise.all(sends)
    } else
      for (let sent = 0; sent < count; sent++) {
        await send()
        await pause(this.#world.clock, this.#random.between(0, WORK_MS_MAX))
      }

    transaction.hasOffset = this.#random.chance(SHARES.offsets)
    if (transaction.hasOffset) await producer.transactions.sendOffset(this.#name, transaction.serial)
  }

  #nextRecords({ serial, labels }: KafkajsTransaction): KafkajsRecord[] {
    return Array.from({ length: 1 + this.#random.below(RECORDS_MAX) }, () => {
      const label = `${this.#name}:${serial}.${labels.length}`
      labels.push(label)
      return { label, key: this.#style === 'without keys' ? null : this.#random.below(KEYS) }
    })
  }

  async #connect(): Promise<KafkajsProducer> {
    // kafkajs cannot bootstrap past a broker with a hung disk, so each new producer lists another one first, as the manual advises.
    const addresses =
      this.#access.bootstrap ?? this.#simulation.nodes.map(({ host }) => ({ host, port: CLIENT_PORT }))
    const first = this.#producerCount++ % addresses.length
    const producer = new KafkajsProducer(this.#world, {
      clientId: this.#access.clientId,
      topic: KAFKAJS_LEDGER.name,
      bootstrap: [...addresses.slice(first), ...addresses.slice(0, first)],
      idempotent: false,
      transactions: { transactionalId: this.#name, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS },
    })
    this.#producer = producer
    await producer.connect()
    return producer
  }

  #discardProducer(): void {
    this.#producer?.disconnect()
    this.#producer = null
  }
}

export class KafkajsTransactionalWorkload implements Workload {
  readonly name = 'kafkajs transactions'
  readonly isConsumer = false
  readonly #applications: readonly TransactionalApplication[]
  #isOver = (): boolean => false
  #running: Promise<unknown> = Promise.resolve()

  constructor(simulation: Simulation, history: KafkajsHistory, balancer: Balancer | null = null) {
    this.#applications = [
      new TransactionalApplication(simulation, history, 'kafkajs-transactional', balancer),
      new TransactionalApplication(simulation, history, 'kafkajs-second-transactional'),
    ]
  }

  /** Creates the coordinators' topics, and leaves the applications running for the workloads that prepare later. */
  async prepare(): Promise<void> {
    await Promise.all(this.#applications.map((application) => application.transact(true)))
    this.#running = Promise.all(
      this.#applications.map((application) => application.run(() => this.#isOver())),
    )
  }

  async run(isOver: () => boolean): Promise<void> {
    this.#isOver = isOver
    for (const application of this.#applications) application.phase = 'faults'
    await this.#running
  }

  async awaitProgress(): Promise<void> {
    await Promise.all(this.#applications.map((application) => application.awaitCommit()))
  }
}

/** Records what read_committed returns up to the high watermarks, and each application's committed offset. */
export async function recordKafkajsTransactions(admin: Cluster, history: KafkajsHistory): Promise<void> {
  for (const { topic, partition } of partitionsOf([KAFKAJS_LEDGER])) {
    const endOffset = await lookUpOffset(admin, topic, partition, LATEST)
    const reader = new CommittedReader(admin, new TransactionHistory(), FINAL_READER, READER)
    reader.assign([{ topic, partition, offset: 0 }])
    while (reader.positions.some(({ offset }) => offset < endOffset))
      history.committedLabels.push(...(await reader.poll()).map(({ label }) => label))
    await reader.close()
  }

  for (const groupId of new Set(history.transactions.map(({ application }) => application))) {
    const [committed] = await committedOffsets(
      admin,
      groupId,
      [{ topic: KAFKAJS_LEDGER.name, partition: 0 }],
      true,
    )
    history.committedOffsets.set(groupId, committed?.offset ?? -1)
  }
}
