/** The partitions of stores that this instance has: open for its tasks, or left on disk by earlier ones. */
import type { TopicPartition } from '../../client/index.ts'
import { RESET_ADVICE, TopologyError } from '../errors.ts'
import { type Backend, MemoryBackend } from '../state/backend.ts'
import type { StateDirectory, StorePartitionId } from '../state/state-directory.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { TopicCatalog } from '../topics/catalog.ts'
import { changelogOf } from '../topics/internal-topics.ts'
import type { Topology } from '../topology/topology.ts'
import type { StreamsConfig } from './options.ts'
import { parseTaskId, taskIdOf } from './task-id.ts'

/** `topic` is its changelog. */
export interface StorePartition extends TopicPartition {
  readonly definition: StoreDefinition
  readonly topicId: string
  readonly backend: Backend
}

/** A task that has left often returns, for example during a rolling restart. */
const CLEANUP_DELAY_MS = 10 * 60_000

export class LocalState {
  readonly #topology: Topology
  readonly #config: StreamsConfig
  readonly #catalog: TopicCatalog
  readonly #directory: StateDirectory | null
  readonly #open = new Map<string, readonly StorePartition[]>()
  #unusedSinceMs = new Map<string, number>()

  /** `directory` is null if every store is in memory. */
  constructor(
    topology: Topology,
    config: StreamsConfig,
    catalog: TopicCatalog,
    directory: StateDirectory | null,
  ) {
    this.#topology = topology
    this.#config = config
    this.#catalog = catalog
    this.#directory = directory
  }

  get openTasks(): string[] {
    return [...this.#open.keys()]
  }

  /** The open tasks, and those with files. */
  get localTasks(): string[] {
    const stored = (this.#directory?.list() ?? []).flatMap((id) => this.#taskOf(id) ?? [])
    return [...new Set([...this.openTasks, ...stored])]
  }

  backendOf({ name: store, storage = this.#config.storage }: StoreDefinition, partition: number): Backend {
    return storage === 'memory' || this.#directory === null
      ? new MemoryBackend()
      : this.#directory.open({ store, partition })
  }

  /** Opens them on first use. */
  storesOf(taskId: string): readonly StorePartition[] {
    const { subTopology, partition } = parseTaskId(this.#topology, taskId)
    const stores =
      this.#open.get(taskId) ??
      subTopology.stores.map((definition) => {
        const topic = changelogOf(this.#config.applicationId, definition.name)
        const { id: topicId = '', partitionCount = 0 } = this.#catalog.get(topic) ?? {}
        if (partition >= partitionCount)
          throw new TopologyError(
            `An input of store ${definition.name} now has more than ${partitionCount} partitions. State cannot be repartitioned: ${RESET_ADVICE}.`,
          )
        return { definition, topic, topicId, partition, backend: this.backendOf(definition, partition) }
      })
    this.#open.set(taskId, stores)
    return stores
  }

  closeTask(taskId: string): void {
    for (const { backend } of this.#open.get(taskId) ?? []) backend.close()
    this.#open.delete(taskId)
  }

  /** Deletes the files that no task has used for a while, unless they may be the last copy of their store. */
  cleanUp(nowMs: number, incompleteStores: ReadonlySet<string> = new Set()): void {
    const unusedSinceMs = new Map<string, number>()
    for (const id of this.#directory?.list() ?? []) {
      const isGlobal = this.#topology.graph.globals.some(({ store }) => store.name === id.store)
      if (isGlobal || incompleteStores.has(id.store) || this.#open.has(this.#taskOf(id) ?? '')) continue
      const key = `${id.store}/${id.partition}`
      const sinceMs = this.#unusedSinceMs.get(key) ?? nowMs
      if (nowMs - sinceMs >= CLEANUP_DELAY_MS) this.#directory?.remove(id)
      else unusedSinceMs.set(key, sinceMs)
    }
    this.#unusedSinceMs = unusedSinceMs
  }

  close(): void {
    for (const taskId of this.openTasks) this.closeTask(taskId)
  }

  #taskOf({ store, partition }: StorePartitionId): string | undefined {
    const subTopology = this.#topology.subTopologies.find(({ stores }) =>
      stores.some(({ name }) => name === store),
    )
    return subTopology && taskIdOf(subTopology, partition)
  }
}
