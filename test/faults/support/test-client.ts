/** Helpers for using Sluice's own client against real brokers. */
import { ClientError } from '../../../src/client/client-error.ts'
import { Cluster } from '../../../src/client/cluster.ts'
import { nodeNetwork } from '../../../src/runtime/node/network/network.ts'
import { nodeRandom } from '../../../src/runtime/node/random.ts'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'

/** `retryMs` is how long retriable errors are retried. With 0 the caller sees them all. */
export function connectTo(bootstrap: string, retryMs: number, requestTimeoutMs = 60_000): Cluster {
  const world = { clock: createNodeClock({ keepsAlive: true }), network: nodeNetwork, random: nodeRandom }
  return new Cluster(world, { bootstrap: bootstrap.split(','), retryMs, requestTimeoutMs })
}

/** Returns `OK` or the client error's code. Rethrows any other exception. */
export async function outcomeOf(attempt: Promise<unknown>): Promise<string> {
  try {
    await attempt
    return 'OK'
  } catch (error) {
    if (error instanceof ClientError) return error.code
    throw error
  }
}
