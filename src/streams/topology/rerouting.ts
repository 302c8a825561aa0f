/**
 * Puts a repartitioning in front of inputs whose producers place keys in another way than Sluice does. The operators stay as they are, and
 * read an internal topic that has the same bytes.
 */
import type { Serializer } from '../../client/index.ts'
import { partitionOfKey } from '../../client/internal.ts'
import { reportedElsewhere } from '../../common/errors.ts'
import { whenReady } from '../encoding/windowed.ts'
import { derive, type StreamRecord } from '../record.ts'
import { defineHeldInput, heldInputAmong } from '../state/held-input.ts'
import { Graph, isInternal, type Sink, type Source, type TopicName } from './graph.ts'
import { connectedSets } from './sub-topology.ts'
import { Topology } from './topology.ts'

/** Inputs whose records are combined by key, with each other or with those of a repartition topic. */
export interface KeyedGroup {
  readonly topics: readonly string[]
  /** The serializer by which another side is repartitioned, if one is. */
  readonly routing: Serializer<unknown> | undefined
}

/** A key or a value on its way. It is decoded too, so that a record fails where its producer has written it. */
interface Carried {
  readonly bytes: Buffer
  readonly decoded: unknown
}

/** Leaves room for the application's id in a topic's name. */
const NAME_LENGTH_MAX = 120

export function routingOf(graph: Graph, topics: readonly TopicName[]): Serializer<unknown> | undefined {
  const sinks = graph.nodes.flatMap((node) => node.sinks)
  const isRouted = ({ topic, partitioner }: Sink): boolean =>
    !partitioner && topics.some((name) => name === topic && isInternal(name))
  return sinks.find(isRouted)?.key
}

export function keyedGroupsOf(graph: Graph): KeyedGroup[] {
  return connectedSets(graph.copartitioned)
    .map((set) => ({
      topics: [...set].filter((name) => !isInternal(name)),
      routing: routingOf(graph, [...set]),
    }))
    .filter(({ topics, routing }) => topics.length > (routing === undefined ? 1 : 0))
}

/** The bytes by which Sluice would place the key, which a producer may have spelled in another way. */
export function bytesToHash(
  { name, key: own }: Source,
  routing: Serializer<unknown> | undefined,
  key: unknown,
  raw: Buffer,
): Uint8Array | null {
  // The bytes may start with a schema id, and serializing them again could register a schema.
  if (routing === undefined && raw[0] === 0) return raw
  try {
    const bytes = (routing ?? own).serialize(key, { topic: name, field: 'key' })
    if (!(bytes instanceof Promise)) return typeof bytes === 'string' ? Buffer.from(bytes) : bytes
    void reportedElsewhere(bytes)
  } catch {
    // The serializer of an input need not be able to write.
  }
  return null
}

export function reroutedNameOf(topic: string): TopicName {
  return `~${topic.slice(-NAME_LENGTH_MAX)}-placed-repartition`
}

/** A serializer may depend on the topic's name, as that of a registry does. */
function readingAs(topic: string, serializer: Serializer<unknown>): Serializer<unknown> {
  return {
    serialize: (value, { field }) => serializer.serialize(value, { topic, field }),
    deserialize: (bytes, { field }) => serializer.deserialize(bytes, { topic, field }),
  }
}

function carrying(serializer: Serializer<unknown>): Serializer<unknown> {
  return {
    serialize: (carried) => (carried as Carried).bytes,
    deserialize: (bytes, context) =>
      whenReady(serializer.deserialize(bytes, context), (decoded): Carried => ({ bytes, decoded })),
  }
}

function unwrapped(record: StreamRecord): StreamRecord {
  return derive(record, (record.key as Carried | null)?.decoded, (record.value as Carried | null)?.decoded)
}

function addForwarder(graph: Graph, source: Source, routing: Serializer<unknown> | undefined): void {
  const { name, timestamp } = source
  const formats = { key: carrying(source.key), value: carrying(source.value) }
  const partitioner = (key: Carried | null, _value: unknown, count: number): number =>
    key === null
      ? 0
      : partitionOfKey(bytesToHash(source, routing, key.decoded, key.bytes) ?? key.bytes, count)
  const sink: Sink = { topic: reroutedNameOf(name), ...formats, partitioner }
  const node = graph.addNode(`${source.node.name}-reroute`, [], (context) => ({
    process: (record) => context.send(sink, record),
  }))
  node.sinks.push(sink)
  graph.sources.set(name, {
    ...source,
    ...formats,
    node,
    timestamp: timestamp && ((record) => timestamp(unwrapped(record))),
  })
}

/** It shares the nodes of `topology`, and changes none of them. */
export function rerouted(topology: Topology, groups: readonly KeyedGroup[]): Topology {
  if (groups.length === 0) return topology
  const { graph: old } = topology
  const graph = new Graph()
  const routings = new Map(groups.flatMap(({ topics, routing }) => topics.map((topic) => [topic, routing])))
  const renamed = (topic: TopicName): TopicName => (routings.has(topic) ? reroutedNameOf(topic) : topic)

  for (const { sources, nodes, stores } of topology.subTopologies) {
    // A stream must not overtake the rows of its table on the way.
    let needsOrder = nodes.some(({ role }) => role === 'lookup') && heldInputAmong(stores) === undefined
    for (const source of sources) {
      const { name } = source
      graph.sources.set(name, source)
      if (!routings.has(name)) continue

      addForwarder(graph, source, routings.get(name))
      const held = needsOrder ? [defineHeldInput(`${stores[0]?.name}-input`)] : []
      needsOrder = false
      const node = graph.addNode(
        `${source.node.name}-placed`,
        [],
        ({ forward }) => ({ process: forward }),
        held,
      )
      node.children.push(source.node)
      const formats = { key: readingAs(name, source.key), value: readingAs(name, source.value) }
      graph.sources.set(renamed(name), { name: renamed(name), ...formats, node, replaces: source })
    }
  }

  graph.nodes.push(...old.nodes)
  graph.globals.push(...old.globals)
  graph.copartitioned.push(...old.copartitioned.map((topics) => topics.map(renamed)))
  for (const store of old.stores.values()) graph.addStore(store)
  for (const [store, routing] of old.routings) graph.routings.set(store, routing)
  for (const topic of old.lookups) graph.lookups.add(renamed(topic))
  return new Topology(graph)
}
