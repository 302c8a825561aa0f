/** Finds the topics that a sink's routers merge. Their partitions and offsets identify a record only with its original topic. */
import { splitList } from '../../../../common/config/keys.ts'
import {
  type ConnectRecord,
  type PluginContext,
  type Properties,
  parseConfig,
  type SinkRecord,
  type TransformPlugin,
  withPrefix,
} from '../../api/index.ts'
import { compilePattern } from '../../config/patterns.ts'
import { regexRouter, timestampRouter, topicNameMatches } from '../../transforms/records.ts'

/** Returns what one transform may turn a record into. */
type Step = (record: ConnectRecord) => ConnectRecord[]

const isOfType = (own: Properties, { name }: { readonly name: string }): boolean =>
  `.${name}`.endsWith(`.${own.type?.trim()}`)

function stepOf(properties: Properties, alias: string): Step[] {
  const own = withPrefix(properties, `transforms.${alias}.`)
  const plugin = [regexRouter, timestampRouter].find((one) => isOfType(own, one)) as
    | TransformPlugin
    | undefined
  if (plugin === undefined) return []

  const transform = plugin.create(parseConfig(plugin.config, own, () => true))
  const route: Step = (record) => [transform(record) ?? record]
  if (!own.predicate?.trim()) return [route]

  const predicate = withPrefix(properties, `predicates.${own.predicate.trim()}.`)
  // Other predicates look at the record, so it may take either way.
  if (!isOfType(predicate, topicNameMatches)) return [(record) => [record, ...route(record)]]
  const matches = topicNameMatches.create(parseConfig(topicNameMatches.config, predicate, () => true))
  const isNegated = own.negate?.trim().toLowerCase() === 'true'
  return [(record) => (matches(record) === isNegated ? [record] : route(record))]
}

/** It judges by the config and the topics' names, so all tasks agree without sharing anything. */
export class Routing {
  readonly #context: PluginContext
  readonly #steps: readonly Step[]
  readonly #merged = new Map<string, boolean>()

  constructor(context: PluginContext) {
    const { properties } = context
    this.#context = context
    this.#steps = splitList(properties.transforms ?? '').flatMap((alias) => stepOf(properties, alias))
  }

  /** Call it for each batch, before `identifyingTopic`. It waits only for a topic's first routed record. */
  async prepare(records: readonly SinkRecord[]): Promise<void> {
    for (const record of records) {
      const { topic } = record.original
      if (record.topic !== topic && !this.#merged.has(topic))
        this.#merged.set(topic, this.#isMerged(record, await this.#fetchTopics()))
    }
  }

  /** The routed topic, unless another topic's records can get that name too. */
  identifyingTopic({ topic, original }: SinkRecord): string {
    return topic === original.topic || this.#merged.get(original.topic) ? original.topic : topic
  }

  #isMerged({ topic, original, timestampMs = 0 }: SinkRecord, subscribed: readonly string[]): boolean {
    const namesOf = (from: string): string[] =>
      this.#steps
        .reduce((records, step) => records.flatMap(step), [
          { topic: from, timestampMs, value: null },
        ] as ConnectRecord[])
        .map((routed) => routed.topic)
    const own = namesOf(original.topic)
    const others = subscribed.filter((one) => one !== original.topic)

    // Another kind of transform has chosen the name, and may choose it for any topic.
    if (!own.includes(topic)) return others.length > 0
    return others.some((other) => namesOf(other).some((name) => own.includes(name)))
  }

  async #fetchTopics(): Promise<readonly string[]> {
    const { properties, signal } = this.#context
    const pattern = properties['topics.regex']?.trim()
    if (!pattern) return splitList(properties.topics ?? '')
    const compiled = compilePattern(pattern)
    return (await this.#context.client.admin.listTopics({ signal })).filter((one) => compiled.matches(one))
  }
}
