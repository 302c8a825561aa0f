/** A Kafka connection with one user's rights, and everything that was read through it. Sessions share no data. */

import { Client } from '../../../client/index.ts'
import type { Cluster, Remedies } from '../../../client/internal.ts'
import { closeQuietly } from '../../../common/resources.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { HttpError } from '../../common/http/errors.ts'
import { Rights } from '../../common/security/rights.ts'
import type { KafkaConnection } from '../../common/service.ts'
import type { ServiceWorld } from '../../common/world.ts'
import { Monitor } from '../monitoring/monitor.ts'

const CLIENT_ID = 'sluice-console'
/** A page waits for these, so they are shorter than the client's defaults. */
const TIMING = { connectTimeoutMs: 3_000, requestTimeoutMs: 15_000, retryMs: 5_000 }
const REMEDIES: Remedies = {
  enableTls: "set the console's kafka.security.protocol to SSL or SASL_SSL",
  disableTls: "set the console's kafka.security.protocol to PLAINTEXT or SASL_PLAINTEXT",
  trustCa: "add the broker's CA to the console's kafka.ssl.truststore.location",
  supplyCertificate: "check the console's kafka.ssl.keystore.location",
  enableSasl: (usesTls) =>
    `set the console's kafka.security.protocol to ${usesTls ? 'SASL_SSL' : 'SASL_PLAINTEXT'}, which enables its login`,
}

export class Session {
  /** Null if the cluster needs no login. */
  readonly user: string | null
  readonly identity: string
  readonly connection: KafkaConnection
  readonly clock: Clock
  readonly cluster: Cluster
  readonly client: Client
  /** For reads that the controller serves. Without a quorum, they would hold up every later request on a shared connection. */
  readonly controllerReads: Cluster
  readonly rights: Rights
  readonly monitor: Monitor
  readonly #end = new AbortController()

  constructor(world: ServiceWorld, connection: KafkaConnection, user: string | null, log: Log) {
    this.user = user
    this.identity = user === null ? '' : `user ${user}`
    this.connection = connection
    this.clock = world.clock
    this.cluster = world.connect({ ...connection, ...TIMING, clientId: CLIENT_ID }, REMEDIES)
    this.client = new Client(this.cluster)
    this.controllerReads = this.cluster.fork()
    this.rights = new Rights(this.cluster)
    this.monitor = new Monitor(this.cluster, world.clock, log)
  }

  get ended(): AbortSignal {
    return this.#end.signal
  }

  async close(): Promise<void> {
    this.#end.abort(new HttpError(401, 'The session has ended.'))
    this.monitor.close()
    await closeQuietly({ close: () => this.client.close({ signal: AbortSignal.abort() }) })
    await Promise.all([this.cluster.close(), this.controllerReads.close()])
  }
}
