/** The world of a client in a user's process. */
import { createNodeClock } from '../runtime/node/clock.ts'
import { nodeCodecPool } from '../runtime/node/codec-pool.ts'
import { emitWarning, publishDiagnostic } from '../runtime/node/diagnostics.ts'
import { nodeNetwork } from '../runtime/node/network.ts'
import { nodeRandom } from '../runtime/node/random.ts'
import { nodeTls } from '../runtime/node/tls.ts'
import type { ClientWorld } from './cluster.ts'

export function createNodeClientWorld(): ClientWorld {
  return {
    // While every broker is down, only a back-off timer stands between a pending call and the exit of the process.
    clock: createNodeClock({ keepsAlive: true }),
    network: nodeNetwork,
    tls: nodeTls,
    random: nodeRandom,
    codecPool: nodeCodecPool,
    publish: publishDiagnostic,
    warn: emitWarning,
  }
}
