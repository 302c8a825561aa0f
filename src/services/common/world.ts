/** Everything through which a service reaches time and the network, so that tests can run it in virtual time. */

import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { Cluster, type ClusterOptions, createNodeClientWorld, type Remedies } from '../../client/internal.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { StreamingHttpClient } from '../../runtime/http-client.ts'
import type { ContainerLimits } from '../../runtime/limits.ts'
import { nodeHttpClient } from '../../runtime/node/http/client.ts'
import { containerLimits } from '../../runtime/node/process/cgroup.ts'
import { nodeRandom } from '../../runtime/node/random.ts'
import { createNodeClock } from '../../runtime/node/timers/clock.ts'
import type { Random } from '../../runtime/random.ts'

export interface ServiceWorld {
  /** Its timers keep no process alive, so a deadline need not be cancelled. The launcher keeps the process running. */
  readonly clock: Clock
  /** Measures idle time. It is the same as `clock`, except in tests that skip days without timing out requests. */
  readonly calendar: Clock
  readonly random: Random
  readonly http: StreamingHttpClient
  /** Unset in virtual time. */
  readonly container?: ContainerLimits
  /** Pass the result to `new Client()`, and close it after that client. */
  connect(options: ClusterOptions, remedies?: Remedies): Cluster
  /** Serves until `app` closes. Resolves to the port that was bound. */
  listen(app: FastifyInstance, host: string, port: number): Promise<number>
}

const nodeClock = createNodeClock()

export const nodeServiceWorld: ServiceWorld = {
  clock: nodeClock,
  calendar: nodeClock,
  random: nodeRandom,
  http: nodeHttpClient,
  container: containerLimits(),
  connect: (options, remedies) => new Cluster(createNodeClientWorld(), options, remedies),
  async listen(app, host, port) {
    await app.listen({ host, port })
    return (app.server.address() as AddressInfo).port
  },
}
