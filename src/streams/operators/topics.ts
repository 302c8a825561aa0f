/** Sources, sinks and repartitioning. */
import { type Serializer, serializers, type Topic } from '../../client/index.ts'
import { defaultKeySerializer, defaultValueSerializer } from '../encoding/codec.ts'
import { checkedInteger, TopologyError } from '../errors.ts'
import { checkedName } from '../state/store-definition.ts'
import {
  type Graph,
  isInternal,
  type Partitioner,
  type Sink,
  type Source,
  type SourceOptions,
} from '../topology/graph.ts'
import { type Plan, passThrough, type StreamPlan, type TablePlan, topicsOf, withNode } from './plan.ts'

export interface RepartitionOptions<Key = unknown, Value = unknown> {
  /** The topic is `APPLICATION-NAME-repartition`. */
  readonly name?: string | undefined
  readonly key?: Serializer<Key> | undefined
  readonly value?: Serializer<Value> | undefined
  /** Default: as many as the topics that it is joined with, or else as the largest topic upstream. */
  readonly partitions?: number | undefined
}

interface InternalOptions extends RepartitionOptions {
  readonly partitioner?: Partitioner
  /** Keys are serialized as for this topic. A registry's serializer puts the id of that topic's schema into the bytes. */
  readonly keyTopic?: string | undefined
  /** Otherwise a record without a key is dropped, as in Kafka Streams, unless a left or outer join follows. */
  readonly keepsNullKeys?: boolean
  /** Null is a key like any other. */
  readonly hasNullGroup?: boolean | undefined
  readonly orderOf?: Source['orderOf']
}

function forTopic(serializer: Serializer<unknown>, topic: string | undefined): Serializer<unknown> {
  if (topic === undefined || isInternal(topic)) return serializer
  return {
    serialize: (key) => serializer.serialize(key, { topic, field: 'key' }),
    deserialize: (bytes) => serializer.deserialize(bytes, { topic, field: 'key' }),
  }
}

export function checkedTopic<Key, Value>(topic: Topic<Key, Value>): Topic<unknown, unknown> {
  const isValid = typeof topic?.key?.deserialize === 'function' && /^[\w.-]{1,249}$/.test(topic.name)
  if (!isValid)
    throw new TopologyError('Expected a topic from defineTopic(name, { key, value }), with a valid name')
  return topic as Topic<unknown, unknown>
}

function addSource(graph: Graph, label: string, topic: Omit<Source, 'node'>): StreamPlan {
  const { name } = topic
  const known = graph.sources.get(name)
  const fields = ['key', 'value', 'timestamp', 'offsetReset'] as const
  const differs = (other: Source): boolean =>
    fields.some((field) => other[field] !== topic[field]) ||
    String(other.writtenBy) !== String(topic.writtenBy)
  if (known !== undefined && (isInternal(name) || differs(known)))
    throw new TopologyError(
      isInternal(name)
        ? `Two repartition topics have the name ${name.slice(1)}`
        : `Topic ${name} is read twice, with different serializers or options`,
    )
  const node = known?.node ?? graph.addNode(`${label}-source`, [], passThrough)
  graph.sources.set(name, { ...topic, node })
  return { graph, node, label, topics: [name], partitionedBy: topic.key }
}

/** Long topic names would make the names derived from them too long. */
const LABEL_LENGTH_MAX = 60

export function labelOf(topic: string): string {
  return topic.replace(/^\W/, '_').slice(0, LABEL_LENGTH_MAX)
}

export function source(graph: Graph, topic: Topic<unknown, unknown>, options: SourceOptions): StreamPlan {
  const { timestamp, offsetReset } = options
  if (![undefined, 'earliest', 'latest'].includes(offsetReset))
    throw new TopologyError("offsetReset must be 'earliest' or 'latest'")
  const writtenBy =
    options.writtenBy === undefined
      ? undefined
      : [options.writtenBy].flat().map((id) => checkedName('writtenBy', id))
  return addSource(graph, labelOf(topic.name), { ...topic, timestamp, offsetReset, writtenBy })
}

export function hasNullGroup({ hasNullGroup = false, partitionedBy }: Plan): boolean {
  return hasNullGroup && partitionedBy !== null
}

export function sink(stream: StreamPlan, topic: Sink): void {
  const target = { ...topic, hasNullGroup: hasNullGroup(stream) }
  const { node } = withNode(stream, 'sink', (context) => ({
    process: (record) => context.send(target, record),
  }))
  node.sinks.push({ ...target, hasNewKey: stream.partitionedBy === null })
}

/** Sends the records of all `streams` through one internal topic. */
export function repartition(
  streams: readonly [StreamPlan, ...StreamPlan[]],
  options: InternalOptions = {},
): StreamPlan & { readonly partitionedBy: Serializer<unknown> } {
  const [{ graph, label }] = streams
  const { key = defaultKeySerializer, value = defaultValueSerializer, partitions, partitioner } = options
  const base =
    options.name === undefined ? graph.uniqueName(`${label}-by-key`) : checkedName('name', options.name)
  const name = `~${base}-repartition`
  const formats = { key: forTopic(key, options.keyTopic), value }
  const target: Sink = { topic: name, ...formats, partitioner, hasNullGroup: options.hasNullGroup }

  for (const stream of streams) {
    const { node } = withNode(stream, 'sink', (context) => {
      const keepsNullKeys = options.hasNullGroup || (options.keepsNullKeys ?? graph.needsNullKeys(node))
      return {
        process: (record) =>
          record.key === null && !keepsNullKeys ? context.drop('null-key') : context.send(target, record),
      }
    })
    node.sinks.push(target)
  }

  const partitionCount = partitions === undefined ? undefined : checkedInteger('partitions', partitions, 1)
  return {
    ...addSource(graph, label, { name, ...formats, partitionCount, orderOf: options.orderOf }),
    partitionedBy: key,
    hasNullGroup: options.hasNullGroup,
  }
}

/**
 * Whether equal keys may have different bytes. Two serializers of the user's are trusted to agree, as in Kafka Streams. The
 * default one was not the user's choice, and agrees only with `serializers.string`.
 */
function disagree(a: Serializer<unknown>, b: Serializer<unknown>): boolean {
  const isDefault = (serializer: unknown): boolean => serializer === defaultKeySerializer
  const isLikeDefault = (serializer: unknown): boolean =>
    isDefault(serializer) || serializer === serializers.string
  return (isDefault(a) && !isLikeDefault(b)) || (isDefault(b) && !isLikeDefault(a))
}

/** Repartitions the stream unless its records are already where `key` would put them. */
export function partitioned(
  stream: StreamPlan,
  options: InternalOptions,
): StreamPlan & { readonly partitionedBy: Serializer<unknown> } {
  const { partitionedBy } = stream
  const fits = partitionedBy !== null && (options.key === undefined || !disagree(partitionedBy, options.key))
  return fits ? { ...stream, partitionedBy } : repartition([stream], options)
}

/** How all plans should be partitioned: by a user's serializer, if one of them is. */
export function commonKeyFormat(plans: readonly Plan[]): Pick<InternalOptions, 'key' | 'keyTopic'> {
  const model = plans.find(
    ({ partitionedBy }) => partitionedBy !== null && partitionedBy !== defaultKeySerializer,
  )
  return { key: model?.partitionedBy ?? defaultKeySerializer, keyTopic: model?.topics[0] }
}

export function copartition(plans: readonly [Plan, ...Plan[]]): void {
  if (plans.some(({ graph }) => graph !== plans[0].graph))
    throw new TopologyError('Streams and tables of different builders cannot be combined')
  plans[0].graph.copartitioned.push(topicsOf(plans))
}

export function requireSamePartitioning(left: TablePlan, right: TablePlan): void {
  if (disagree(left.partitionedBy, right.partitionedBy))
    throw new TopologyError(
      `Tables ${left.label} and ${right.label} are partitioned by different key serializers. Pass the same one as "key" to groupBy or toTable.`,
    )
}

export function merge(streams: readonly [StreamPlan, ...StreamPlan[]], operator = 'merge'): StreamPlan {
  const [{ graph, label, partitionedBy }] = streams
  const isAligned = streams.every(
    (other) => other.partitionedBy && partitionedBy && !disagree(other.partitionedBy, partitionedBy),
  )
  const node = graph.addNode(
    `${label}-${operator}`,
    streams.map(({ node }) => node),
    passThrough,
  )
  return { graph, node, label, topics: topicsOf(streams), partitionedBy: isAligned ? partitionedBy : null }
}
