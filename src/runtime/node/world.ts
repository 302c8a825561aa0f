/** The production `World`: real files, sockets and clocks. */

import type { Log } from '../log.ts'
import type { PeerNetwork } from '../peers.ts'
import type { World } from '../world.ts'
import { nodeCodecPool } from './codec-pool.ts'
import { createNodeDisk } from './files/disk.ts'
import { nodeHttpClient } from './http/client.ts'
import { nodeMetricsExporter } from './metrics/exporter.ts'
import { nodeNetwork } from './network/network.ts'
import { nodeObjectStores } from './objects/stores.ts'
import { containerLimits, heapBytes } from './process/cgroup.ts'
import { descriptorsMax } from './process/descriptors.ts'
import { nodeRandom } from './random.ts'
import { findSendfileFailure } from './sendfile/system-calls.ts'
import { createNodeClock } from './timers/clock.ts'
import { nodeTls } from './tls/tls.ts'

/** The caller supplies `peers`, so that a single node never loads gRPC. */
export function createNodeWorld(log: Log, peers: PeerNetwork): World {
  const clock = createNodeClock()
  return {
    clock,
    calendar: clock,
    disk: createNodeDisk(log),
    codecPool: nodeCodecPool,
    network: nodeNetwork,
    findSendfileFailure,
    tls: nodeTls,
    peers,
    http: nodeHttpClient,
    objects: nodeObjectStores(clock),
    metricsExporter: nodeMetricsExporter,
    random: nodeRandom,
    log,
    busyMs: () => performance.eventLoopUtilization().active,
    descriptorsMax: descriptorsMax(),
    container: containerLimits(),
    heapBytes: heapBytes(),
  }
}
