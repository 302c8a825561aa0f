/**
 * Detects inputs that are combined by key, although their producers have put equal keys into different partitions. It is for
 * the inputs that cannot be rerouted, because their stores were filled without `PlacementGuard`.
 *
 * It compares a sample of each input with where Sluice would put the keys. Inputs that all deviate may share another partitioner. So it
 * warns only if one deviates and another conforms, as a repartition topic does.
 */

import type { ConsumerRecord, Serializer } from '../../client/index.ts'
import { partitionOfKey } from '../../client/internal.ts'
import { assert } from '../../common/assert.ts'
import type { Warning } from '../runtime/events.ts'
import type { Input } from '../tasks/input.ts'
import { type Graph, isInternal, type Source } from '../topology/graph.ts'
import { bytesToHash, routingOf } from '../topology/rerouting.ts'
import type { TopicCatalog } from './catalog.ts'
import type { PlacementGuard } from './placement.ts'

/** Every record of the first ones is checked, and then one in `SAMPLE_INTERVAL`. */
const FIRST_RECORDS = 1_000
const SAMPLE_INTERVAL = 101
/** Another partitioner agrees on so many keys by chance at most once in 65,000 times. */
const CONFORMING_KEYS_MIN = 16

interface Sample {
  readonly topic: string
  readonly partitionCount: number
  /** The serializer by which the other side is repartitioned, if it is. */
  readonly routing: Serializer<unknown> | undefined
  readonly source: Source
  readonly partners: Sample[]
  readonly conformingKeys: Set<string>
  recordCount: number
  deviation: { readonly partition: number; readonly offset: number; readonly expected: number } | null
}

export class PlacementCheck {
  readonly #samples = new Map<string, Sample>()
  readonly #warn: (warning: Warning) => void

  constructor(graph: Graph, catalog: TopicCatalog, warn: (warning: Warning) => void, guard?: PlacementGuard) {
    this.#warn = warn
    for (const topics of graph.copartitioned) {
      const routing = routingOf(graph, topics)
      const inputs = topics.filter(
        (name) => !isInternal(name) && !guard?.covers(name) && (catalog.get(name)?.partitionCount ?? 0) > 1,
      )
      if (routing === undefined && inputs.length < 2) continue

      const samples = inputs.map((topic): Sample => {
        const known = this.#samples.get(topic)
        return Object.assign(
          known ?? { partners: [], conformingKeys: new Set<string>(), recordCount: 0, deviation: null },
          {
            topic,
            partitionCount: catalog.get(topic)?.partitionCount ?? 0,
            routing: routing ?? known?.routing,
            source: graph.sources.get(topic) as Source,
          },
        )
      })
      for (const sample of samples) {
        sample.partners.push(...samples.filter((other) => other !== sample))
        this.#samples.set(sample.topic, sample)
      }
    }
  }

  check({ raw, record }: Input): void {
    const sample = this.#samples.get(raw.topic)
    if (sample === undefined || sample.deviation !== null || record === null || raw.key === null) return
    if (++sample.recordCount > FIRST_RECORDS && sample.recordCount % SAMPLE_INTERVAL !== 0) return
    const bytes = bytesToHash(sample.source, sample.routing, record.key, raw.key)
    if (bytes !== null) this.#compare(sample, raw, partitionOfKey(bytes, sample.partitionCount))
  }

  #compare(sample: Sample, { key, partition, offset }: ConsumerRecord, expected: number): void {
    assert(sample.deviation === null, 'an input is checked until its first deviation')
    if (expected !== partition) sample.deviation = { partition, offset, expected }
    else if (sample.conformingKeys.size < CONFORMING_KEYS_MIN)
      sample.conformingKeys.add(String(key?.toString('latin1')))
    else return

    for (const one of [sample, ...sample.partners]) this.#maybeWarn(one)
  }

  #maybeWarn({ topic, routing, partners, deviation }: Sample): void {
    const conforms = (other: Sample): boolean =>
      other.deviation === null && other.conformingKeys.size >= CONFORMING_KEYS_MIN
    if (deviation === null || (routing === undefined && !partners.some(conforms))) return

    const { partition, offset, expected } = deviation
    const message = `A join misses matches: the key at offset ${offset} of ${topic}-${partition} is in partition ${expected} on the other side. Its producer hashes or spells keys in another way. In Streams, reset the application, or read the topic with stream(topic).repartition(). In SQL, drop the query and create it again.`
    this.#warn({ kind: 'misplaced-key', message, topic, partition, offset })
  }
}
