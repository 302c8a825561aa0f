/**
 * Replicating brokers without a quorum: real partitions, handlers, connections and fetchers on an in-memory
 * disk, network and clock. The test acts as the controller. It builds the images and decides ISR proposals at
 * once.
 */

import { setImmediate } from 'node:timers/promises'
import { onTestFinished } from 'vitest'
import type { BrokerConfig } from '../../../src/broker/config/broker-config.ts'
import { Settings } from '../../../src/broker/config/settings.ts'
import { FetchSessions } from '../../../src/broker/fetch/fetch-sessions.ts'
import { Refetches } from '../../../src/broker/fetch/refetches.ts'
import { apiVersionsHandler } from '../../../src/broker/handlers/api-versions.ts'
import type { BrokerServices } from '../../../src/broker/handlers/common/services.ts'
import { deleteRecordsHandler } from '../../../src/broker/handlers/delete-records.ts'
import { fetchHandler } from '../../../src/broker/handlers/fetch.ts'
import { listOffsetsHandler } from '../../../src/broker/handlers/list-offsets.ts'
import { offsetForLeaderEpochHandler } from '../../../src/broker/handlers/offset-for-leader-epoch.ts'
import { produceHandler } from '../../../src/broker/handlers/produce.ts'
import { replicaPushHandler } from '../../../src/broker/handlers/replica-push.ts'
import { TopicTraffic } from '../../../src/broker/monitoring/topic-traffic.ts'
import { Listeners } from '../../../src/broker/network/listeners.ts'
import { PartitionLogStore } from '../../../src/broker/node/partition-log-store.ts'
import type { Partition } from '../../../src/broker/partitions/partition.ts'
import type { IsrProposal, PartitionController } from '../../../src/broker/partitions/partition-controller.ts'
import { PartitionRegistry } from '../../../src/broker/partitions/partition-registry.ts'
import { ReplicaFetchers } from '../../../src/broker/replication/replica-fetchers.ts'
import { SuspectedLeaders } from '../../../src/broker/replication/suspected-leaders.ts'
import { Dispatcher } from '../../../src/broker/requests/dispatcher.ts'
import { SchemaValidation } from '../../../src/broker/schemas/schema-validation.ts'
import { BrokerConnection } from '../../../src/client/network/connection.ts'
import { apply } from '../../../src/coordination/metadata/image/apply.ts'
import type { MetadataDelta } from '../../../src/coordination/metadata/image/delta.ts'
import {
  emptyImage,
  type MetadataImage,
  topicByName,
} from '../../../src/coordination/metadata/image/image.ts'
import { snapshotRecords } from '../../../src/coordination/metadata/image/snapshot.ts'
import { unchangedPartition } from '../../../src/coordination/metadata/partitions/unchanged-partition.ts'
import type { MetadataRecord } from '../../../src/coordination/metadata/record.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import type { World } from '../../../src/runtime/world.ts'
import { applied, cluster, withTopic } from '../../coordination/metadata/support.ts'
import { ManagedWorld } from '../../storage/support/managed-world.ts'
import { type TestClock, withoutTailMark } from '../../storage/support/world.ts'
import { stepUntilSettled } from '../../support/wait.ts'
import { metricLines } from '../support/metric-values.ts'
import { MemoryNetwork } from './memory-network.ts'
import { batch } from './replication-requests.ts'

export const TOPIC = 't'
const PORT = 9092

export class ReplicaNode {
  readonly id: number
  readonly storage: ManagedWorld
  readonly metrics = new MetricsRegistry()
  readonly registry: PartitionRegistry
  readonly fetchers: ReplicaFetchers
  readonly settings: Settings
  readonly #listeners: Listeners
  brokerEpoch: bigint
  /** Receives no metadata. */
  ignoresMetadata = false
  image: MetadataImage = emptyImage

  private constructor(
    id: number,
    storage: ManagedWorld,
    network: MemoryNetwork,
    controller: PartitionController,
    statics: ReadonlyMap<string, string>,
  ) {
    this.id = id
    this.storage = storage
    this.brokerEpoch = BigInt(id)
    this.settings = new Settings(id, statics)
    const { clock, disk, random } = storage
    // There is no quorum traffic.
    const world = {
      clock,
      disk,
      random,
      network: network.of(`host-${id}`),
      log: silentLog,
      descriptorsMax: 1_000,
    } as unknown as World
    const suspectedLeaders = new SuspectedLeaders(clock)
    this.fetchers = new ReplicaFetchers({
      nodeId: id,
      world,
      settings: this.settings,
      metrics: this.metrics,
      brokerEpoch: () => this.brokerEpoch,
      clusterId: () => 'cluster',
      interBrokerListener: () => 'PLAINTEXT',
      suspectedLeaders,
    })
    const logConfig = storage.config
    const settings = {
      logConfig: () => logConfig,
      leaderSettings: (topic: string) => this.settings.leaderSettings(topic),
      number: (name: string) => this.settings.number(name),
    }
    const store = {
      open: (topic: string, topicId: string, index: number) => {
        const known = storage.manager.log(topic, index)
        if (known !== null) return known
        const made = storage.manager.create(topic, index, topicId)
        return made.ok ? made.log : null
      },
      delete: (topic: string, index: number) => storage.manager.delete(topic, index),
      moveToStray: (topic: string, index: number, _hasCommitted: boolean, done: () => void) => {
        storage.manager.delete(topic, index)
        done()
      },
      lossOf: () => 'none',
      forgetLoss() {},
      syncedEpochs: new PartitionLogStore(storage.manager, silentLog, () => []).syncedEpochs,
      hasOfflineDirectory: false,
    }
    const replication = { controller, following: this.fetchers }
    this.registry = new PartitionRegistry(id, store, settings, clock, this.metrics, replication)
    const handlers = [
      apiVersionsHandler,
      deleteRecordsHandler,
      fetchHandler,
      listOffsetsHandler,
      offsetForLeaderEpochHandler,
      produceHandler,
      replicaPushHandler,
    ]
    const image = (): MetadataImage => this.image
    // The handlers under test use no other services.
    const services = {
      world,
      config: { hostGateways: [], nodeId: id, advertised: new Map() } as unknown as BrokerConfig,
      metrics: this.metrics,
      settings: this.settings,
      handlers,
      authorizer: { isEnabled: false },
      controllerLease: { holds: () => true },
      producerConnections: { gateway: { isForwarding: false }, checkDirect: () => 0 },
      partitions: this.registry,
      fetchSessions: new FetchSessions(random, () => 100),
      refetches: new Refetches(clock),
      suspectedLeaders,
      traffic: new TopicTraffic(this.metrics, image),
      clusterClock: { nearestWallMs: () => clock.wallMs() },
      schemas: new SchemaValidation(() => ({ settings: { schemaScopes: () => null } })),
      rejectedBatches: { warn() {} },
      producerAdmission: { admit: () => null },
      usage: { onProduced() {}, onFetched() {} },
      work: { count() {} },
      gateway: { serves: () => false, hidesLeadersFrom: () => false },
      quorum: {
        clusterId: 'cluster',
        get image() {
          return image()
        },
        status: { highWatermark: 0, leaderId: 1 },
      },
    } as unknown as BrokerServices
    const bounds = {
      connectionsMax: () => 100,
      connectionsPerAddressMax: () => 100,
      isForBrokers: () => false,
      idleMsMax: () => -1,
      frameSizeBytesMax: () => 100 * 1024 * 1024,
    }
    this.#listeners = new Listeners(world, this.metrics, bounds, new Dispatcher(services, handlers))
  }

  static async start(
    id: number,
    storage: ManagedWorld,
    network: MemoryNetwork,
    controller: PartitionController,
    statics: ReadonlyMap<string, string>,
  ): Promise<ReplicaNode> {
    const node = new ReplicaNode(id, storage, network, controller, statics)
    await node.#listeners.open([{ name: 'PLAINTEXT', host: `host-${id}`, port: PORT }])
    node.#listeners.admit()
    return node
  }

  hear(image: MetadataImage, delta: MetadataDelta): void {
    if (this.ignoresMetadata) return
    this.image = image
    this.settings.follow(image)
    this.registry.applyDelta(image, delta)
  }

  partition(index = 0): Partition {
    const found = this.registry.byName(TOPIC, index)
    if (typeof found === 'number') throw new Error(`no ${TOPIC}-${index} on ${this.id}: ${found}`)
    return found
  }

  /** A line of the metrics page. */
  metric(name: string): number {
    const line = metricLines(this.metrics)
      .split('\n')
      .find((candidate) => candidate.startsWith(name) && !candidate.startsWith('#'))
    return Number(line?.split(' ').at(-1))
  }

  /** Kills the process and keeps its disk. */
  async kill(): Promise<void> {
    this.ignoresMetadata = true
    this.fetchers.stop()
    this.registry.stop()
    await this.#listeners.close(0)
    for (const connection of this.#listeners.connections) connection.close('killed')
    this.storage.manager.abandon()
  }

  /** The raw bytes of a log. */
  bytes(index = 0): Buffer {
    const { log } = this.partition(index)
    return this.storage.read(log as Parameters<ManagedWorld['read']>[0], log.logStartOffset)
  }
}

export class ReplicaCluster {
  readonly clock: TestClock
  readonly network: MemoryNetwork
  readonly nodes = new Map<number, ReplicaNode>()
  readonly proposals: IsrProposal[] = []
  readonly givenUp: number[] = []
  controllerResponds = true
  image: MetadataImage
  readonly #statics: ReadonlyMap<string, string>

  private constructor(image: MetadataImage, clock: TestClock, statics: ReadonlyMap<string, string>) {
    this.image = image
    this.clock = clock
    this.network = new MemoryNetwork(clock)
    this.#statics = statics
  }

  /** Brokers 1 to 3, one for each rack, and topic `t`. */
  static async start(
    options: {
      readonly assignments?: readonly (readonly number[])[]
      readonly settings?: Readonly<Record<string, string>>
      readonly racks?: readonly (string | null)[]
      readonly logConfig?: ConstructorParameters<typeof ManagedWorld>[0]
    } = {},
  ): Promise<ReplicaCluster> {
    const racks = options.racks ?? [null, null, null]
    // A new cluster copies this static config into its metadata.
    const name = 'min.insync.replicas'
    const value = options.settings?.[name] ?? '1'
    const brokers = applied(cluster(...racks), [
      { type: 'ConfigRecord', value: { resourceType: 4, resourceName: '', name, value } },
    ])
    const image = withTopic(brokers, TOPIC, { assignments: options.assignments ?? [[1, 2, 3]] })
    const first = new ManagedWorld(options.logConfig)
    const made = new ReplicaCluster(image, first.clock, new Map(Object.entries(options.settings ?? {})))
    for (let id = 1; id <= racks.length; id++) {
      const storage = id === 1 ? first : new ManagedWorld(options.logConfig, ['/data'], id, first.clock)
      await storage.start()
      await made.#startNode(id, storage)
    }
    await made.run(50)
    return made
  }

  async #startNode(id: number, storage: ManagedWorld): Promise<ReplicaNode> {
    const controller: PartitionController = {
      proposeIsr: (proposal) => {
        this.proposals.push(proposal)
        if (this.controllerResponds) this.clock.schedule(1, () => this.decide())
      },
      resign: () => this.givenUp.push(id),
    }
    const node = await ReplicaNode.start(id, storage, this.network, controller, this.#statics)
    this.nodes.set(id, node)
    const rebuilt = apply(emptyImage, snapshotRecords(this.image))
    if (!rebuilt.ok) throw new Error(rebuilt.problem.reason)
    node.hear(rebuilt.image, rebuilt.delta)
    return node
  }

  node(id: number): ReplicaNode {
    const node = this.nodes.get(id)
    if (node === undefined) throw new Error(`no node ${id}`)
    return node
  }

  /** Restarts a killed node on its disk, as a new incarnation. */
  async restart(id: number): Promise<ReplicaNode> {
    const { storage } = this.node(id)
    await storage.start()
    const node = await this.#startNode(id, storage)
    node.brokerEpoch = this.image.brokers.get(id)?.epoch ?? -1n
    return node
  }

  /** Advances time one millisecond per turn, running promises in between. */
  async run(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed++) {
      this.clock.advance(1)
      await setImmediate()
    }
  }

  /** Runs until the condition holds, for at most `msMax`. Returns the elapsed time. */
  async until(holds: () => boolean, msMax = 5_000): Promise<number> {
    const beganMs = this.clock.nowMs
    while (!holds()) {
      if (this.clock.nowMs - beganMs > msMax) throw new Error(`it did not come to hold in ${msMax} ms`)
      await this.run(1)
    }
    return this.clock.nowMs - beganMs
  }

  settle<T>(promise: Promise<T>): Promise<T> {
    return stepUntilSettled(promise, 120_000, () => this.run(1))
  }

  connect(id: number): Promise<BrokerConnection> {
    const options = { clientId: 'test', connectTimeoutMs: 1_000, requestTimeoutMs: 60_000 }
    return this.settle(
      BrokerConnection.open(this.network.of('client'), this.clock, `host-${id}`, PORT, options),
    )
  }

  get topicId(): string {
    const topic = topicByName(this.image, TOPIC)
    if (topic === undefined) throw new Error('no topic')
    return topic.id
  }

  assigned(index = 0) {
    const found = this.image.topics.get(this.topicId)?.partitions.get(index)
    if (found === undefined) throw new Error(`no partition ${index}`)
    return found
  }

  /** Elects a leader in the next epoch. */
  elect(leader: number, index = 0, isr: readonly number[] = this.assigned(index).isr): void {
    this.#change(index, { leader, isr: [...isr] })
  }

  /** Commits metadata records. */
  commit(records: readonly MetadataRecord[]): void {
    const outcome = apply(this.image, records)
    if (!outcome.ok) throw new Error(outcome.problem.reason)
    this.image = outcome.image
    for (const node of this.nodes.values()) node.hear(outcome.image, outcome.delta)
  }

  /** Accepts the pending proposals whose epochs are current, and rejects the others. */
  decide(): void {
    for (let next = this.proposals.shift(); next !== undefined; next = this.proposals.shift()) {
      const { partitionEpoch, leaderEpoch, leader } = this.assigned(next.partition)
      const isr = next.isr.map(({ brokerId }) => brokerId)
      if (next.partitionEpoch !== partitionEpoch || next.leaderEpoch !== leaderEpoch) next.onRejected(6)
      else this.#change(next.partition, isr.includes(leader) ? { isr } : { isr, leader: isr[0] })
    }
  }

  #change(index: number, change: { leader?: number; isr: number[] }): void {
    this.commit([
      {
        type: 'PartitionChangeRecord',
        value: {
          ...unchangedPartition(this.topicId, index),
          isr: change.isr,
          leader: change.leader ?? -2,
        },
      },
    ])
  }

  async stop(): Promise<void> {
    for (const node of this.nodes.values()) await node.kill()
  }
}

/** The cluster stops when the current test ends. */
export async function startReplicas(options?: Parameters<typeof ReplicaCluster.start>[0]) {
  const cluster = await ReplicaCluster.start(options)
  onTestFinished(() => cluster.stop())
  return cluster
}

/** Appends straight to a leader's log. */
export function append(made: ReplicaCluster, id: number, count = 1, index = 0): void {
  const outcome = made
    .node(id)
    .partition(index)
    .append(batch(count), { origin: 'client', nowMs: made.clock.nowMs })
  if (!outcome.ok) throw new Error(outcome.message)
}

/** Holds a node's syncs. Each completes when the test calls its collected callback. */
export function holdSyncs(made: ReplicaCluster, id: number): (() => void)[] {
  const held: (() => void)[] = []
  // A log's first write would wait for the sync of its epoch.
  for (const log of [...made.nodes.values()].flatMap(({ storage }) => [...storage.manager.logs()]))
    if (log.state.tailMark !== null) withoutTailMark(log)
  const { storage } = made.node(id)
  const { later } = storage
  storage.later = (callback, operation) => {
    if (operation === 'sync') held.push(callback)
    else later(callback, operation)
  }
  return held
}
