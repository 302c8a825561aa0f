/**
 * Starts a deterministic simulated cluster, for code that uses Sluice's own client.
 *
 * Time moves only during `settled` and `advance`, which run the brokers and the clients. The same seed and
 * calls produce the same history.
 */
import { hostTurn } from '../runtime/node/timers/host-turn.ts'
import { requireRealTimers } from '../runtime/node/timers/real-timers.ts'
import type { TestClusterOptions } from './cluster-options.ts'
import type { SimulatedCluster } from './test-cluster.ts'
import { openSimulation } from './virtual/open-simulation.ts'

export type { SimulatedCluster }

/** Like `startCluster`, but without sockets. The default `seed` is 1. */
export async function startSimulation(options: TestClusterOptions = {}): Promise<SimulatedCluster> {
  requireRealTimers('startSimulation')
  return (await openSimulation(options, hostTurn)).cluster
}
