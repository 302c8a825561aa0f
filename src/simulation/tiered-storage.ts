/** The object store of a simulation with tiered topics: its faults, the operator who enables tiering, and a reader of its own. */

import type { BrokerOptions } from '../broker/node/broker.ts'
import { ClientError } from '../client/index.ts'
import { changeConfigs } from '../client/internal.ts'
import type { MetadataImage } from '../coordination/metadata/image/image.ts'
import { type TierState, tierStateOf } from '../coordination/tiering/tier-state.ts'
import { batchSizeBytes, lastOffset } from '../protocol/records/batch.ts'
import { tierKeys, tierManifest } from '../protocol/stored/tier.ts'
import type { Clock } from '../runtime/clock.ts'
import { MemoryStore, type StoreFaults } from '../runtime/objects/memory-store.ts'
import type { ObjectStores } from '../runtime/objects/object-store.ts'
import { pause } from '../runtime/scheduling/waiting.ts'
import { decodeObject, openBlocks } from '../storage/object-store/blocks.ts'
import type { SimulationHooks } from './simulated-node.ts'
import type { Simulation } from './simulation.ts'
import type { Workload } from './workload/workload.ts'

const LOSSY = { lostResponseChance: 0.03, lateChance: 0.03 }
const STORE_FAULTS: readonly StoreFaults[] = [
  {},
  {},
  LOSSY,
  { ...LOSSY, latencyMsMax: 300 },
  { isDown: true },
]
const FAULT_MS_MAX = 2_500
/** Half of the topics are tiered from their first record on. */
const ENABLE_MS_MAX = [0, 3_000] as const
const RETRY_MS = 300

export function tieringConfigs(seed: number): Record<string, string> {
  return {
    'object.store.url': 's3://simulated',
    'remote.log.storage.system.enable': 'true',
    'remote.log.manager.task.interval.ms': '100',
    'follower.fetch.last.tiered.offset.enable': String(seed % 2 === 0),
  }
}

export function tieringHooks(
  tiering: () => SimulatedTiering,
  optionsOf: (nodeId: number) => BrokerOptions,
): SimulationHooks {
  return {
    objects: (clock) => tiering().connect(clock),
    tieredBatches: (topic, partition, offset) => tiering().batchesBelow(topic, partition, offset),
    brokerOptions(nodeId) {
      const options = optionsOf(nodeId)
      const followed: BrokerOptions['followed'] = (image, delta) => {
        tiering().onImage(nodeId, image)
        options.followed?.(image, delta)
      }
      return { ...options, followed }
    },
  }
}

export class SimulatedTiering {
  readonly #simulation: Simulation
  readonly #store: MemoryStore
  /** The last one that each node applied. */
  readonly #images = new Map<number, MetadataImage>()

  constructor(simulation: Simulation) {
    this.#simulation = simulation
    this.#store = new MemoryStore(simulation.clientClock(), simulation.random.stream('store'))
  }

  connect(clock: Clock): ObjectStores {
    return { open: ({ url }) => this.#store.connect(clock, url) }
  }

  onImage(nodeId: number, image: MetadataImage): void {
    this.#images.set(nodeId, image)
  }

  async injectFaults(durationMs: number): Promise<void> {
    const clock = this.#simulation.clientClock()
    const random = this.#simulation.random.stream('store faults')
    for (let leftMs = durationMs; leftMs > 0;) {
      const lastsMs = Math.min(leftMs, random.between(1, FAULT_MS_MAX))
      this.#store.faults = random.pick(STORE_FAULTS)
      await pause(clock, lastsMs)
      leftMs -= lastsMs
    }
    this.#store.faults = {}
  }

  /** Enables tiering for the topic, once it exists. */
  operator(topic: string): Workload {
    const name = `tiering of ${topic}`
    const cluster = this.#simulation.client(name, { retryMs: 0, requestTimeoutMs: 2_000 })
    const random = this.#simulation.random.stream(name)
    const changes = Object.entries({
      'remote.storage.enable': 'true',
      'segment.ms': random.pick(['300', '1500']),
      'local.retention.ms': random.pick(['1', '200']),
    }).map(([config, value]) => ({ kind: 'set' as const, name: config, value }))

    const run = async (isOver: () => boolean): Promise<void> => {
      await cluster.pause(random.between(0, random.pick(ENABLE_MS_MAX)))
      while (!isOver()) {
        try {
          return void (await changeConfigs(cluster, 'topic', topic, changes))
        } catch (error) {
          if (!(error instanceof ClientError)) throw error
          await cluster.pause(RETRY_MS)
        }
      }
    }
    return { name: 'tiering', isConsumer: false, run }
  }

  /** The partition's uploaded batches below `offset`. Throws if the newest state refers to an object that is gone. */
  batchesBelow(topic: string, partition: number, offset: number): Buffer {
    const { manifestKey = null, startOffset = 0 } = this.#newestState(topic, partition) ?? {}
    if (manifestKey === null) return Buffer.alloc(0)

    const { directories, segments } = decodeObject(manifestKey, tierManifest, this.#blocksOf(manifestKey))
    const bytes = Buffer.concat(
      segments
        .filter(({ endOffset }) => endOffset > startOffset)
        .map((segment) => tierKeys.segment({ ...segment, directory: directories[segment.directory] ?? '' }))
        .flatMap((key) => this.#blocksOf(key).slice(0, -1)),
    )
    let end = 0
    while (end < bytes.length && lastOffset(bytes, end) < offset) end += batchSizeBytes(bytes, end)
    return bytes.subarray(0, end)
  }

  #newestState(topic: string, partition: number): TierState | undefined {
    return [...this.#images.values()]
      .flatMap((image) => tierStateOf(image, image.topicIds.get(topic) ?? '-', partition) ?? [])
      .sort((a, b) => b.revision - a.revision || b.startOffset - a.startOffset)[0]
  }

  #blocksOf(key: string): Buffer[] {
    const body = this.#store.objects.get(key)
    if (body === undefined) throw new Error(`The referenced object ${key} was deleted`)
    return [...openBlocks(null, key, 0, body)]
  }
}
