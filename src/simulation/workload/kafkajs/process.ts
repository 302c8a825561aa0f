/** The process of a kafkajs client. In some seeds, all of them run on one host and have kafkajs's default client id. */
import type { Simulation } from '../../simulation.ts'
import type { Balancer, ClientAccess } from '../balancer.ts'

export interface KafkajsProcess extends ClientAccess {
  /** Stops its event loop for `ms`. */
  freeze(ms: number): void
}

const SHARED_ID = 'kafkajs'
const SHARED_ID_SHARE = 0.3

export function sharesClientId({ random }: Simulation): boolean {
  return random.stream('shared client id').chance(SHARED_ID_SHARE)
}

export function spawnKafkajs(
  simulation: Simulation,
  name: string,
  balancer: Balancer | null = null,
): KafkajsProcess {
  const clientId = sharesClientId(simulation) ? SHARED_ID : name
  const { cluster, freeze } = simulation.clientProcess(clientId)
  const world = { ...cluster.world, random: simulation.random.stream(name) }
  return { ...(balancer?.admit(clientId, world) ?? { world, clientId, bootstrap: null }), freeze }
}
