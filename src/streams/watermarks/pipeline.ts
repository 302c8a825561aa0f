/** Follows which stages feed an application. Those of its writers are in their manifests. */

import { Client } from '../../client/index.ts'
import { Admin, type Cluster, partitionName } from '../../client/internal.ts'
import { assert } from '../../common/assert.ts'
import type { StreamsConfig } from '../runtime/options.ts'
import { describeExisting, fetchOffsets, type TopicCatalog } from '../topics/catalog.ts'
import { type Manifest, manifestTopicOf, readManifest } from '../topics/manifest.ts'
import {
  type Application,
  type InputShape,
  linkStages,
  type Stage,
  type StageShape,
  type Writer,
  writersNamedBy,
} from './stages.ts'

/** How soon it notices that a writer has another topology, or more partitions. */
const REFRESH_INTERVAL_MS = 5_000

/** A manifest up to release 0.5.0 lists only topics. Any of them may feed any other, and none passes on its time. */
function guessShapes(applicationId: string, { entries, inputs = {} }: Manifest): StageShape[] {
  const inputOf = (topic: string, isInternal: boolean): InputShape => ({
    topic,
    isInternal,
    isLookup: false,
    keepsTime: false,
    releasesResults: false,
    reaches: [],
  })
  const all = [
    // A global table's topic never gets offsets.
    ...Object.entries(inputs).flatMap(([topic, { hasOffsets }]) => (hasOffsets ? inputOf(topic, false) : [])),
    ...entries.flatMap(({ topic, layout }) =>
      layout === 'repartition' ? inputOf(`${applicationId}-${topic}`, true) : [],
    ),
  ]
  return [{ inputs: all, outputs: [], holdsResults: false, hasWatermark: false, sharesTime: false }]
}

export class Pipeline {
  /** The application's own, linked to those upstream. They are replaced when anything has changed. */
  stages: readonly Stage[] = []
  /** A writer that has never started. Until it does, its inputs are unknown. */
  absent: Writer | null = null
  readonly #cluster: Cluster
  readonly #config: StreamsConfig
  readonly #catalog: TopicCatalog
  readonly #own: Application
  /** By application id. `end` is that of the manifest's topic. */
  readonly #manifests = new Map<string, { readonly end: number; readonly shapes: readonly StageShape[] }>()
  #writers = ''
  #linked = ''
  #refreshDueMs = 0

  constructor(cluster: Cluster, config: StreamsConfig, catalog: TopicCatalog, shapes: readonly StageShape[]) {
    this.#cluster = cluster
    this.#config = config
    this.#catalog = catalog
    this.#own = { applicationId: config.applicationId, name: 'this application', shapes }
  }

  /** Whether `stages` has the writers that the topics have now. */
  get isCurrent(): boolean {
    return this.#findWriters().key === this.#writers
  }

  async maybeRefresh(): Promise<void> {
    const nowMs = this.#cluster.world.clock.monotonicMs()
    if (nowMs < this.#refreshDueMs && this.isCurrent) return
    await this.#loadManifests()
    if (this.absent !== null) return

    const { writers, key } = this.#findWriters()
    const others = writers.map((writer) => ({
      ...writer,
      shapes: this.#manifests.get(writer.applicationId)?.shapes ?? [],
    }))
    // A writer has been added meanwhile.
    if (others.some(({ shapes }) => shapes.length === 0)) return
    const topics = others.flatMap(({ shapes }) =>
      shapes.flatMap(({ inputs }) => inputs.map(({ topic }) => topic)),
    )
    const found = topics.length === 0 ? new Map() : await describeExisting(new Admin(this.#cluster), topics)
    // A writer creates its repartition topics after its manifest. A partition without an end holds time back.
    const partitionCountOf = (topic: string): number =>
      (found.get(topic) ?? this.#catalog.get(topic))?.partitionCount ?? 1
    if (topics.every((topic) => found.has(topic))) this.#refreshDueMs = nowMs + REFRESH_INTERVAL_MS

    const linked = JSON.stringify([key, others, topics.map(partitionCountOf)])
    if (linked === this.#linked || key !== this.#findWriters().key) return
    const stages = linkStages([this.#own, ...others], this.#config.writersOf, partitionCountOf)
    const own = stages.get(this.#own.applicationId)
    assert(own !== undefined, 'each linked application has stages')
    this.stages = own
    this.#linked = linked
    this.#writers = key
    for (const id of this.#manifests.keys()) if (!stages.has(id)) this.#manifests.delete(id)
  }

  /** The applications upstream, as far as their manifests are loaded. `key` changes whenever they or their names do. */
  #findWriters(): { readonly writers: Writer[]; readonly key: string } {
    const writers = new Map<string, Writer>([[this.#own.applicationId, this.#own]])
    const links = []
    for (const id of writers.keys()) {
      const shapes = id === this.#own.applicationId ? this.#own.shapes : this.#manifests.get(id)?.shapes
      for (const input of shapes?.flatMap(({ inputs }) => inputs) ?? []) {
        const named = writersNamedBy(input, this.#config.writersOf)
        links.push(named)
        for (const writer of named ?? []) writers.set(writer.applicationId, writer)
      }
    }
    writers.delete(this.#own.applicationId)
    return { writers: [...writers.values()], key: JSON.stringify(links) }
  }

  /** Each manifest may name further writers. */
  async #loadManifests(): Promise<void> {
    const checked = new Set<string>()
    this.#refreshDueMs = 0
    for (;;) {
      const writers = this.#findWriters().writers.filter(({ applicationId }) => !checked.has(applicationId))
      for (const { applicationId } of writers) checked.add(applicationId)
      const isLoaded = await Promise.all(
        writers.map(({ applicationId }) => this.#loadManifest(applicationId)),
      )
      this.absent = writers.find((_, index) => !isLoaded[index]) ?? null
      if (writers.length === 0 || this.absent !== null) return
    }
  }

  async #loadManifest(applicationId: string): Promise<boolean> {
    const cluster = this.#cluster
    const partition = { topic: manifestTopicOf(applicationId), partition: 0 }
    if ((await describeExisting(new Admin(cluster), [partition.topic])).size === 0) return false
    const known = this.#manifests.get(applicationId)
    const end = (await fetchOffsets(cluster, [partition], 'latest')).get(partitionName(partition))
    if (end === undefined || end === known?.end) return known !== undefined

    const client = Client.untraced(cluster)
    const manifest = await readManifest(client, applicationId).finally(() => client.close())
    if (manifest === null) return false
    this.#manifests.set(applicationId, {
      end,
      shapes: manifest.stages ?? guessShapes(applicationId, manifest),
    })
    return true
  }
}
