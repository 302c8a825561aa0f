/** A node's static configuration. Configs that can change at run time are resolved over `statics` by `Settings`. */
import type { ObjectStoreOptions } from '../../runtime/objects/object-store.ts'
import type { SecurityProtocol } from '../../security/security-protocol.ts'
import type { Endpoint } from './endpoints.ts'
import type { QuorumConfig } from './quorum-config.ts'

/** The further brokers of `sluice start --brokers`, as the supervisor passes them to the first. */
export interface HostSiblings {
  readonly staying: readonly number[]
  /** These are drained and removed, because the number was lowered. */
  readonly leaving: readonly number[]
  /** They start once the first broker is ready. False if the supervisor restarts the first broker alone. */
  readonly startLater: boolean
}

export interface BrokerConfig {
  readonly nodeId: number
  readonly rack: string | null
  /** `broker.host.id`; null makes the broker a host of its own. */
  readonly hostId: string | null
  /** Empty, except on the first broker of `sluice start --brokers`. */
  readonly hostSiblings: HostSiblings
  /** The client listeners. Empty on a dedicated controller. */
  readonly listeners: readonly Endpoint[]
  /** The protocol of each of `listeners`, by name. */
  readonly securityProtocols: ReadonlyMap<string, SecurityProtocol>
  /** Listener for replication. A broker that lacks it is reached on its first listener. */
  readonly interBrokerListener: string
  /** The advertised endpoint of `shared.listener.name`. */
  readonly sharedListener: Endpoint | null
  readonly quorum: QuorumConfig
  /** By listener name. A listener without an entry advertises the address that the client connected to. */
  readonly advertised: ReadonlyMap<string, Endpoint>
  /** Clients from these addresses run on a Docker Desktop host, and reach this node only as `localhost`. */
  readonly hostGateways: readonly string[]
  /** In the image, on any engine: the addresses from which a published port forwards. */
  readonly containerGateways: readonly string[]
  readonly logDirectories: readonly string[]
  /** `metadata.log.dir`; null keeps the metadata log in a log directory. */
  readonly metadataLogDirectory: string | null
  /** If null, the id comes from the quorum or is generated at the first start. Stored in `meta.properties`. */
  readonly clusterId: string | null
  /** The endpoint of the metrics and health checks, or null if disabled. */
  readonly observability: Endpoint | null
  /** Null without `object.store.url`. */
  readonly objectStore: ObjectStoreOptions | null
  readonly backupKey: Buffer | null
  /** `remote.log.storage.system.enable` */
  readonly tiersLogs: boolean
  /** Every static config, by Kafka's name. */
  readonly statics: ReadonlyMap<string, string>
}
