/** Makes one broker after another report that it is busy, because that decides where the balancer gathers leaders. */
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { Simulation } from '../simulation.ts'
import type { Workload } from './workload.ts'

/** Long enough for the balancer to take the broker for steadily busy. */
const TURN_MS = 10_000
const POLL_MS = 500

export class BusyBrokers implements Workload {
  readonly name = 'busy brokers'
  readonly isConsumer = false
  readonly #simulation: Simulation

  constructor(simulation: Simulation) {
    this.#simulation = simulation
  }

  async run(isOver: () => boolean): Promise<void> {
    const { clock } = this.#simulation.client('busy').world
    const random = this.#simulation.random.stream('busy brokers')
    while (!isOver()) {
      const node = random.pick(this.#simulation.nodes)
      node.busyShare = 1
      for (let ms = 0; ms < TURN_MS && !isOver(); ms += POLL_MS) await pause(clock, POLL_MS)
      node.busyShare = 0
    }
  }
}
