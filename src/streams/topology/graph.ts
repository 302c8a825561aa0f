/** The nodes that the DSL adds, and what a running node receives from its task. */
import type { Serializer, Topic } from '../../client/index.ts'
import { TopologyError } from '../errors.ts'
import type { StreamRecord } from '../record.ts'
import type { EventTime, Mark } from '../state/event-time.ts'
import type { StoreDefinition } from '../state/store-definition.ts'

export type DropReason = 'late' | 'null-key' | 'null-value' | 'duplicate'
export type PunctuationClock = 'stream-time' | 'wall-clock'

export interface RecordSource {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** One task's instance of a node. */
export interface Operator {
  process(record: StreamRecord): void
  /** Time has advanced, perhaps without a record that reaches this operator. */
  advanceTime?(streamTimeMs: number): void
  /** The watermark of its stores has risen, so it emits what has closed. */
  onWatermark?(): void
  /** Returns `targetMs`, or a lower watermark if that would release too many results at once. */
  stepTowards?(targetMs: number): number
  close?(): void
}

export interface AsyncWork {
  /** Starts the work. At most `concurrency` run at once, and those with equal `order` run one after another. */
  submit(order: string | null, work: () => Promise<() => void>): void
}

export interface NodeContext {
  readonly partition: number
  readonly streamTimeMs: number
  /** Null in a punctuation. */
  readonly source: RecordSource | null
  forward(record: StreamRecord): void
  /** For a result of earlier records, such as a closed window. Skipping the current record would lose both. */
  forwardHeld(record: StreamRecord): void
  store<Store>(definition: StoreDefinition<Store>): Store
  eventTime(definition: StoreDefinition, name: string): EventTime
  mark(definition: StoreDefinition, name: string): Mark
  /** Whether the state behind this repartition topic has counted the null group from its start. */
  hasNullGroup(topic: TopicName): boolean
  /** `unprocessable` is for a failure that the operator has handled itself. */
  drop(reason: DropReason | 'unprocessable', cause?: unknown): void
  send(sink: Sink, record: StreamRecord): void
  schedule(
    intervalMs: number,
    clock: PunctuationClock,
    callback: (timeMs: number) => void,
  ): { cancel(): void }
  /** Each piece of work resolves to a continuation. The task runs those in the order of submission. */
  asyncWork(concurrency: number): AsyncWork
}

/** What a node's result depends on: a table on the order of offsets, an aggregate's history on that of time, and a lookup on the rows so far. */
export type NodeRole = 'table' | 'aggregate' | 'lookup'

export interface GraphNode {
  readonly name: string
  readonly children: GraphNode[]
  /** Nodes that share a store run in one task. */
  readonly stores: StoreDefinition[]
  /** The topics that it writes. */
  readonly sinks: Sink[]
  /** Set on left and outer joins, which have a result for a record without a key. */
  usesNullKeys: boolean
  /** It may give its records other timestamps, so the time of its input says nothing about them. */
  setsTime: boolean
  /** How far the results that it holds back may be behind the time of its input. */
  holdMs: number
  role: NodeRole | null
  create(context: NodeContext): Operator
}

/** A name that starts with `~` is internal, and stands for the application's id, a dash and the rest. */
export type TopicName = string

export type Partitioner = (key: never, value: never, partitionCount: number) => number

export interface Sink {
  /** A function chooses the topic of each record. */
  readonly topic: TopicName | ((record: StreamRecord) => string)
  readonly key: Serializer<unknown>
  readonly value: Serializer<unknown>
  readonly partitioner?: Partitioner | undefined
  /** The key has changed since the task read the record. */
  readonly hasNewKey?: boolean
  /** A null key is a group like any other, so its records go to one partition. */
  readonly hasNullGroup?: boolean | undefined
}

/** A producer would spread the records without a key over all partitions. */
export const NULL_GROUP_PARTITION = 0

export interface SourceOptions<Key = unknown, Value = unknown> {
  /** Takes event time from the record instead of its timestamp. */
  readonly timestamp?: ((record: StreamRecord<Key | null, Value | null>) => number) | undefined
  /** Where the application starts if it has no committed offset. Default: `earliest`. */
  readonly offsetReset?: 'earliest' | 'latest' | undefined
  /** The `applicationId` of each application that writes the topic. Windows then wait for their progress, as after a repartitioning. */
  readonly writtenBy?: string | readonly string[] | undefined
}

export interface Source extends Topic<unknown, unknown>, SourceOptions {
  readonly node: GraphNode
  /** For an internal topic, the count that the user chose. */
  readonly partitionCount?: number | undefined
  /** For a task that takes its input in the order of time, it replaces the record's timestamp. */
  readonly orderOf?: ((record: StreamRecord) => number) | undefined
  /** The input that the task read in place, until that was rerouted through this topic. */
  readonly replaces?: Source | undefined
}

export interface GlobalSource extends Topic<unknown, unknown> {
  readonly store: StoreDefinition<{ put(key: unknown, value: unknown, timestampMs: number): void }>
}

/** How a store's keys are spread: by the hash of this serializer's bytes. */
export interface KeyRouting {
  readonly topic: TopicName
  readonly key: Serializer<unknown>
}

export function isInternal(topic: TopicName): boolean {
  return topic.startsWith('~')
}

export function topicOf(applicationId: string, topic: TopicName): string {
  return isInternal(topic) ? `${applicationId}-${topic.slice(1)}` : topic
}

export class Graph {
  /** Parents come before their children. */
  readonly nodes: GraphNode[] = []
  readonly sources = new Map<TopicName, Source>()
  readonly globals: GlobalSource[] = []
  readonly stores = new Map<string, StoreDefinition>()
  /** By store name. A query for a store without routing asks every partition. */
  readonly routings = new Map<string, KeyRouting>()
  /** Sets of topics whose partitions must match, because an operator combines their records by key. */
  readonly copartitioned: (readonly TopicName[])[] = []
  /** The topics of the tables that keep their history for a stream's join. Their records go first, and leave stream time alone. */
  readonly lookups = new Set<TopicName>()
  /** The aggregates without windows, with the names of their stores. */
  readonly aggregates: {
    readonly node: GraphNode
    readonly name: string
    readonly inTimeOrder: boolean | undefined
  }[] = []
  /** The tables that a stream joins. */
  readonly joinedTables = new Set<GraphNode>()
  /** Run once before the topology is built. A table's store is only added when something needs it. */
  readonly finishers: (() => void)[] = []
  readonly #nameCounts = new Map<string, number>()
  #isSealed = false

  /**
   * Derives a name from a node's source and operator instead of its position, so that most changes of a topology keep the names of
   * its stores and topics.
   */
  uniqueName(base: string): string {
    const count = (this.#nameCounts.get(base) ?? 0) + 1
    this.#nameCounts.set(base, count)
    return count === 1 ? base : this.uniqueName(`${base}-${count}`)
  }

  addNode(
    name: string,
    parents: readonly GraphNode[],
    create: GraphNode['create'],
    stores: readonly StoreDefinition[] = [],
  ): GraphNode {
    if (this.#isSealed) throw new TopologyError('The topology is already built, and cannot change')
    if (parents.some((parent) => !this.nodes.includes(parent)))
      throw new TopologyError('Streams and tables of different builders cannot be combined')
    const node: GraphNode = {
      name: this.uniqueName(name),
      children: [],
      stores: [],
      sinks: [],
      usesNullKeys: false,
      setsTime: false,
      holdMs: 0,
      role: null,
      create,
    }
    for (const parent of parents) parent.children.push(node)
    for (const store of stores) this.connect(node, store)
    this.nodes.push(node)
    return node
  }

  connect(node: GraphNode, store: StoreDefinition): void {
    this.addStore(store)
    if (!node.stores.includes(store)) node.stores.push(store)
  }

  addStore(store: StoreDefinition): void {
    if ((this.stores.get(store.name) ?? store) !== store)
      throw new TopologyError(`Two different stores have the name ${store.name}`)
    this.stores.set(store.name, store)
  }

  /** Whether `node` or a node that receives its records, also through a repartition topic, uses null keys. */
  needsNullKeys(node: GraphNode): boolean {
    const reached = new Set([node])
    for (const { usesNullKeys, children, sinks } of reached) {
      if (usesNullKeys) return true
      for (const child of children) reached.add(child)
      for (const { topic } of sinks) {
        const source = typeof topic === 'string' && isInternal(topic) ? this.sources.get(topic) : undefined
        if (source !== undefined) reached.add(source.node)
      }
    }
    return false
  }

  seal(): void {
    for (const finish of this.finishers.splice(0)) finish()
    this.#isSealed = true
  }
}
