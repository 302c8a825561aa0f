/**
 * Runs kafkajs applications through planned moves, which must cost them nothing, and then through the faults.
 *
 * A crash can make a send fail or repeat records. So the planned moves have a phase of their
 * own, before the first fault.
 */
import { AdminError } from '../../../client/index.ts'
import { Admin, type Cluster, callBalancer } from '../../../client/internal.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import { awaitFullIsr } from '../../final-state.ts'
import type { KafkajsHistory } from '../../kafkajs-history.ts'
import type { Simulation } from '../../simulation.ts'
import type { Balancer } from '../balancer.ts'
import { KAFKAJS, KAFKAJS_LEDGER, TRANSACTION_STATE } from '../topics.ts'
import type { Workload } from '../workload.ts'
import { KafkajsApplication } from './application.ts'
import { ignoreKafkajsError } from './producer-cluster.ts'

const MOVES = ['restart', 'restart', 'election', 'election', 'refresh', 'gathering'] as const
const MOVES_PER_RUN = 3
const BETWEEN_MOVES_MS_MAX = 150
const PLANNED_PAUSE_MS_MAX = [0, 30, 100, 2_000] as const
const FAULT_PAUSE_MS_MAX = 400
/** The balancer needs three reports of steady writes. */
const GATHERING_MS = 4_500
/** Stands in for `metadataMaxAge`, after which a producer follows its topic to another gateway. */
const REFRESH_MS_MAX = 6_000
/** Two of each, so that a restart is likely to hit a gateway. */
const KINDS = [
  { name: 'kafkajs', idempotent: false, mayUseBalancer: true },
  { name: 'kafkajs-idempotent', idempotent: true, mayUseBalancer: true },
  { name: 'kafkajs-second', idempotent: false, mayUseBalancer: false },
  { name: 'kafkajs-second-idempotent', idempotent: true, mayUseBalancer: false },
] as const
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
          hasKeys: random.chance(0.5),
          concurrency: random.pick(CONCURRENCY),
        }),
    )
  }

  async prepare(topics: readonly string[]): Promise<void> {
    for (const { producer } of this.#applications) await producer.connect()
    if (this.#simulation.nodes.length < NODES_MIN) return

    let isOver = false
    const running = this.#applications.map((application) =>
      application.run('planned moves', this.#random.pick(PLANNED_PAUSE_MS_MAX), () => isOver),
    )
    for (let move = 0; move < MOVES_PER_RUN; move++) {
      await this.#operator.pause(this.#random.between(0, BETWEEN_MOVES_MS_MAX))
      await this.#move(this.#random.pick(MOVES))
      await awaitFullIsr(this.#simulation, this.#operator, topics)
    }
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
    const refresh = async ({ producer }: KafkajsApplication): Promise<void> => {
      while (!isOver()) {
        await producer.refresh().catch(ignoreKafkajsError)
        await this.#operator.pause(this.#random.between(0, REFRESH_MS_MAX))
      }
    }
    await Promise.all([...this.#applications.map(run), ...this.#applications.map(refresh)])
  }

  async #move(kind: (typeof MOVES)[number]): Promise<void> {
    const node = this.#random.pick(this.#simulation.nodes)
    this.#simulation.transcript.note('planner', `${kind} ${node.host}`)
    if (kind === 'restart') {
      await node.stop()
      await node.start()
    } else if (kind === 'refresh') for (const { producer } of this.#applications) await producer.refresh()
    else if (kind === 'gathering') await this.#operator.pause(GATHERING_MS)
    else await this.#rotateLeaders()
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
