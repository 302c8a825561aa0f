/** The untyped form of streams and tables, which the operators transform. `dsl` wraps it in typed classes. */
import type { Serializer } from '../../client/index.ts'
import type { StreamRecord, Timestamped } from '../record.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import type { Graph, GraphNode, NodeContext, TopicName } from '../topology/graph.ts'
import type { Windows } from '../windows.ts'

export interface Plan {
  readonly graph: Graph
  readonly node: GraphNode
  /** Starts the names of the nodes, stores and topics that follow. */
  readonly label: string
  /** The topics that its task reads for it. */
  readonly topics: readonly TopicName[]
  /** The serializer whose bytes chose each record's partition. Null if the key has changed since. */
  readonly partitionedBy: Serializer<unknown> | null
  /** Its keys are those of a `groupBy`, so null is one of them. It means nothing once `partitionedBy` is null. */
  readonly hasNullGroup?: boolean | undefined
}

export type StreamPlan = Plan

export type RowReader = (key: unknown, asOfMs?: number) => Timestamped<unknown> | null

/** Its records' values are `Change`s. */
export interface TablePlan extends Plan {
  readonly partitionedBy: Serializer<unknown>
  /** Set if its keys are `Windowed`. */
  readonly windows: Windows | null
  readonly isVersioned: boolean
  /** Returns whether changes will have the previous value. With `force`, it adds a store if that needs one. */
  requestOldValues(force: boolean): boolean
  /** Lets another node look up rows. It adds a store if there is none upstream. */
  reader(): TableReader
}

export interface TableReader {
  readonly stores: readonly StoreDefinition[]
  open(context: NodeContext): RowReader
}

/** Appends a node that keeps the plan's partitioning. */
export function withNode<From extends Plan>(
  from: From,
  operator: string,
  create: GraphNode['create'],
  stores: readonly StoreDefinition[] = [],
): From {
  return { ...from, node: from.graph.addNode(`${from.label}-${operator}`, [from.node], create, stores) }
}

export function passThrough({ forward }: NodeContext): { process(record: StreamRecord): void } {
  return { process: forward }
}

export function topicsOf(plans: readonly Plan[]): TopicName[] {
  return [...new Set(plans.flatMap(({ topics }) => topics))]
}

/** Counts the record as dropped if its key or its value is null. */
export function dropsNull({ key, value }: StreamRecord, context: NodeContext): boolean {
  if (key !== null && value !== null) return false
  context.drop(key === null ? 'null-key' : 'null-value')
  return true
}
