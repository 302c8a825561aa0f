/**
 * Runs kafkajs applications in three phases:
 *
 * 1. `steady`: leaders gather and move, and the clients freeze and use a further topic. Each key keeps its order, also among overlapping sends.
 * 2. `planned moves`: nodes restart too. No send fails, and none is stored twice.
 * 3. `faults`: a crash can make a send fail or repeat records.
 */
import { AdminError } from '../../../client/index.ts'
import { Admin, type Cluster, callBalancer, ONCE } from '../../../client/internal.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import { awaitFullIsr } from '../../final-state.ts'
import type { KafkajsHistory, KafkajsSend } from '../../kafkajs-history.ts'
import { CLIENT_PORT } from '../../simulated-node.ts'
import type { Simulation } from '../../simulation.ts'
import type { Balancer } from '../balancer.ts'
import { KAFKAJS, KAFKAJS_LEDGER, TRANSACTION_STATE } from '../topics.ts'
import type { Workload } from '../workload.ts'
import { KafkajsApplication } from './application.ts'
import { spawnKafkajs } from './process.ts'
import { KafkajsProducer } from './producer.ts'
import { ignoreKafkajsError } from './producer-cluster.ts'

const MOVES = [
  'restart',
  'restart',
  'restart',
  'election',
  'election',
  'refresh',
  'gathering',
  'freeze',
] as const
const MOVES_PER_RUN = 3
const LATE_START_SHARE = 0.6
const STEADY_PAUSE_MS_MAX = 400
const BETWEEN_MOVES_MS_MAX = 150
const PLANNED_PAUSE_MS_MAX = [0, 30, 100, 2_000] as const
const FAULT_PAUSE_MS_MAX = 400
/** The balancer needs three reports of steady writes. */
const GATHERING_MS = 4_500
const GATHERING_SEND_MS = 250
const FREEZE_SHARE = 0.3
/** Stands in for `metadataMaxAge`. */
const REFRESH_MS_MAX = 6_000
/** Two of each, so that a restart is likely to hit a gateway. */
const KINDS = [
  { name: 'kafkajs', idempotent: false, mayUseBalancer: true },
  { name: 'kafkajs-idempotent', idempotent: true, mayUseBalancer: true },
  { name: 'kafkajs-second', idempotent: false, mayUseBalancer: false },
  { name: 'kafkajs-second-idempotent', idempotent: true, mayUseBalancer: false },
] as const
const KEYS_SHARE = 0.65
const CONCURRENCY = [1, 1, 4] as const
/** A smaller cluster cannot take writes while a node restarts. */
const NODES_MIN = 3

export class KafkajsWorkload implements Workload {
  readonly name = 'kafkajs producers'
  readonly isConsumer = false
  readonly #simulation: Simulation
  readonly #random: SeededRandom
  readonly #operator: Cluster
  readonly #applications: readonly KafkajsApplication[]

  constructor(simulation: Simulation, history: KafkajsHistory, balancer: Balancer | null = null) {
    const random = simulation.random.stream('kafkajs')
    this.#simulation = simulation
    this.#random = random
    this.#operator = simulation.client('planner')
    this.#applications = KINDS.map(
      (kind) =>
        new KafkajsApplication(simulation, history, {
          ...kind,
          balancer: kind.mayUseBalancer ? balancer : null,
          topic: KAFKAJS.name,
          hasKeys: random.chance(KEYS_SHARE),
          concurrency: random.pick(CONCURRENCY),
        }),
    )
  }

  async prepare(topics: readonly string[]): Promise<void> {
    for (const { producer } of this.#applications) await producer.connect()
    if (this.#simulation.nodes.length < NODES_MIN) return

    const further = {
      name: `audit-${this.#random.below(10)}`,
      partitions: 1,
      replicationFactor: -1,
      configs: {},
    }
    await new Admin(this.#operator).createTopics([further], ONCE)
    const gathered = this.#writeUntilGathered(further.name)
    // Otherwise the leaders of the applications' own topic gather too.
    if (this.#random.chance(LATE_START_SHARE)) await gathered
    await this.#sendDuring('steady', [STEADY_PAUSE_MS_MAX], async () => {
      await gathered
      if (this.#random.chance(0.5)) await this.#move('election')
      await Promise.all(this.#applications.map((application) => application.sendAroundRefresh(further.name)))
    })
    await awaitFullIsr(this.#simulation, this.#operator, topics)

    await this.#sendDuring('planned moves', PLANNED_PAUSE_MS_MAX, async () => {
      for (let move = 0; move < MOVES_PER_RUN; move++) {
        await this.#operator.pause(this.#random.between(0, BETWEEN_MOVES_MS_MAX))
        await this.#move(this.#random.pick(MOVES))
        await awaitFullIsr(this.#simulation, this.#operator, topics)
      }
    })
  }

  async #writeUntilGathered(topic: string): Promise<void> {
    const { world, clientId } = spawnKafkajs(this.#simulation, topic)
    const bootstrap = this.#simulation.nodes.map(({ host }) => ({ host, port: CLIENT_PORT }))
    const producer = new KafkajsProducer(world, { clientId, topic, idempotent: false, bootstrap })
    await producer.connect()
    for (let ms = 0; ms < GATHERING_MS; ms += GATHERING_SEND_MS) {
      await producer.send([{ label: topic, key: null }])
      await this.#operator.pause(GATHERING_SEND_MS)
    }
    producer.disconnect()
  }

  async #sendDuring(
    phase: KafkajsSend['phase'],
    pausesMsMax: readonly number[],
    work: () => Promise<void>,
  ): Promise<void> {
    let isOver = false
    const running = this.#applications.map((application) =>
      application.run(phase, this.#random.pick(pausesMsMax), () => isOver),
    )
    await work()
    isOver = true
    await Promise.all(running)
  }

  async run(isOver: () => boolean): Promise<void> {
    const run = async (application: KafkajsApplication): Promise<void> => {
      const { concurrency } = application.options
      await application.run('faults', FAULT_PAUSE_MS_MAX * concurrency, isOver)
      await application.producer.awaitRequests()
      await application.send('recovered')
      application.producer.disconnect()
    }
    const refresh = async (application: KafkajsApplication): Promise<void> => {
      while (!isOver()) {
        await application.producer.refresh().catch(ignoreKafkajsError)
        if (this.#random.chance(FREEZE_SHARE)) application.freeze()
        await this.#operator.pause(this.#random.between(0, REFRESH_MS_MAX))
      }
    }
    await Promise.all([...this.#applications.map(run), ...this.#applications.map(refresh)])
  }

  async #move(kind: (typeof MOVES)[number]): Promise<void> {
    const node = this.#random.pick(this.#simulation.nodes)
    this.#simulation.transcript.note('planner', `${kind} ${node.host}`)
    switch (kind) {
      case 'restart':
        await node.stop()
        return await node.start()
      case 'election':
        return await this.#rotateLeaders()
      case 'refresh':
        for (const { producer } of this.#applications) await producer.refresh()
        return
      case 'freeze':
        return this.#random.pick(this.#applications).freeze()
      case 'gathering':
        return await this.#operator.pause(GATHERING_MS)
    }
  }

  async #rotateLeaders(): Promise<void> {
    const admin = new Admin(this.#operator)
    const topics = await admin.describeTopics([KAFKAJS.name, KAFKAJS_LEDGER.name, TRANSACTION_STATE.name])
    const changes = topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partition, replicas }) => ({
        topic: name,
        partition,
        replicas: [...replicas.slice(1), ...replicas.slice(0, 1)],
      })),
    )
    await admin.alterReassignments(changes)
    await admin.electLeaders(changes).catch((error: unknown) => {
      // A preferred leader may just have left the ISR.
      if (!(error instanceof AdminError)) throw error
    })
    await callBalancer(this.#operator, 'release', [KAFKAJS.name])
  }
}
