/** Starts the Schema Registry of a test cluster. It is loaded on demand, because it brings an HTTP server. */

import { silentLog } from '../../runtime/log.ts'
import { ServiceConfig } from '../../services/common/config.ts'
import type { RunningService } from '../../services/common/service.ts'
import { nodeServiceWorld } from '../../services/common/world.ts'
import { startRegistry } from '../../services/registry/registry.ts'
import type { ClientOptions } from '../security/security-options.ts'

export function startEmbeddedRegistry({ brokers, ssl, sasl }: ClientOptions): Promise<RunningService> {
  const config = new ServiceConfig([['listeners', 'http://127.0.0.1:0']])
  return startRegistry({
    config,
    log: silentLog,
    world: nodeServiceWorld,
    connection: { bootstrap: brokers, ssl, sasl },
  })
}
