/** Where a topology starts. */
import type { Topic } from '../../client/index.ts'
import type { Materialized, TableOptions } from '../operators/materialized.ts'
import { checkedTopic, labelOf, source } from '../operators/topics.ts'
import { stores } from '../state/store-definition.ts'
import { Graph, type SourceOptions } from '../topology/graph.ts'
import { Topology } from '../topology/topology.ts'
import { type GlobalKTable, KStream, type KTable } from './fluent.ts'

export class StreamsBuilder {
  readonly #graph = new Graph()

  /** Any record of a topic may lack a key or a value. `nonNull()` drops those. */
  stream<Key, Value>(
    topic: Topic<Key, Value>,
    options: SourceOptions<Key, Value> = {},
  ): KStream<Key | null, Value | null> {
    return new KStream(source(this.#graph, checkedTopic(topic), options as SourceOptions))
  }

  /** Rows follow the order of offsets, not of timestamps, unless `historyMs` is set. */
  table<Key, Value>(
    topic: Topic<Key, Value>,
    options: SourceOptions<Key, Value> & TableOptions<NonNullable<Key>, NonNullable<Value>> = {},
  ): KTable<NonNullable<Key>, NonNullable<Value>> {
    return this.stream(topic, options).toTable(options)
  }

  /** It is loaded before processing starts, and then follows its topic without regard to stream time. */
  globalTable<Key, Value>(
    topic: Topic<Key, Value>,
    options: Materialized<Key, Value> = {},
  ): GlobalKTable<Key, Value> {
    const checked = checkedTopic(topic)
    const store = stores.keyValue(
      options.name ?? this.#graph.uniqueName(`${labelOf(topic.name)}-global`),
      options,
    )
    this.#graph.addStore(store)
    this.#graph.globals.push({ ...checked, store })
    return { store }
  }

  /** Returns the topology, for `Streams` or a `TestDriver`. */
  build(): Topology {
    return new Topology(this.#graph)
  }
}
