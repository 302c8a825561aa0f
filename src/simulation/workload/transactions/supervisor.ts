/**
 * Runs a series of processes that share a transactional id, as an unreliable scheduler would.
 *
 * A process ends at its first client error, or is killed, or is replaced while it is frozen or still running. A
 * replaced process continues as a zombie until the broker fences it. At the end all processes are killed, which
 * leaves their transactions to the timeout.
 */
import { ClientError } from '../../../client/index.ts'
import type { Cluster } from '../../../client/internal.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import type { ClientProcess } from '../../simulation.ts'
import type { ConsumerWorld } from '../group-consumer.ts'

/** Runs until it throws. */
export type ProcessBody = (cluster: Cluster, name: string, random: SeededRandom) => Promise<void>

const POLL_MS = 200
const UPTIME_MS_MAX = 6_000
const FROZEN_MS_MAX = 2_500
const FATES = ['killed', 'frozen and replaced', 'frozen and replaced', 'replaced'] as const

export class Supervisor {
  readonly #name: string
  readonly #world: ConsumerWorld
  readonly #random: SeededRandom
  readonly #body: ProcessBody
  readonly #running = new Set<ClientProcess>()
  /** Errors other than client errors, which are bugs in the workload or the client. */
  readonly #crashes: unknown[] = []

  constructor(name: string, world: ConsumerWorld, random: SeededRandom, body: ProcessBody) {
    this.#name = name
    this.#world = world
    this.#random = random
    this.#body = body
  }

  async run(isOver: () => boolean): Promise<void> {
    const { clock } = this.#world
    for (let incarnation = 0; !isOver(); incarnation++) {
      const client = this.#spawn(`${this.#name}-${incarnation}`)
      const untilMs = clock.monotonicMs() + this.#random.between(0, UPTIME_MS_MAX)
      do await new Promise<void>((resolve) => clock.schedule(this.#random.between(1, POLL_MS), resolve))
      while (this.#running.has(client) && !isOver() && clock.monotonicMs() < untilMs)
      const fate = this.#random.pick(FATES)
      if (fate === 'killed') this.#kill(client)
      if (fate === 'frozen and replaced') client.freeze(this.#random.between(0, FROZEN_MS_MAX))
    }
    for (const client of this.#running) this.#kill(client)
    if (this.#crashes.length > 0) throw this.#crashes[0]
  }

  #spawn(name: string): ClientProcess {
    const client = this.#world.spawn(name)
    this.#running.add(client)
    this.#body(client.cluster, name, this.#random.stream(name)).catch((error: unknown) => {
      if (!(error instanceof ClientError)) this.#crashes.push(error)
      this.#kill(client)
    })
    return client
  }

  #kill(client: ClientProcess): void {
    if (this.#running.delete(client)) client.kill()
  }
}
