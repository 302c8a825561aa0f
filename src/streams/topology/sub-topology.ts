/** Finds the parts of a graph that only topics connect. */
import type { StoreDefinition } from '../state/store-definition.ts'
import type { Graph, GraphNode, Source } from './graph.ts'

export interface SubTopology {
  readonly id: number
  /** Parents come before their children. */
  readonly nodes: readonly GraphNode[]
  readonly sources: readonly Source[]
  /** Without the global ones. */
  readonly stores: readonly StoreDefinition[]
}

/** Merges the sets that share an item. The result is in the order of first appearance. */
export function connectedSets<Item>(sets: Iterable<readonly Item[]>): Set<Item>[] {
  const merged: Set<Item>[] = []
  for (const items of sets) {
    const [first, ...others] = merged.filter((set) => items.some((item) => set.has(item)))
    for (const other of others) merged.splice(merged.indexOf(other), 1)
    if (first === undefined) merged.push(new Set(items))
    else for (const item of [...items, ...others.flatMap((other) => [...other])]) first.add(item)
  }
  return merged
}

export function subTopologyOf(graph: Graph, id: number, nodes: readonly GraphNode[]): SubTopology {
  const sources = [...graph.sources.values()].filter(({ node }) => nodes.includes(node))
  return { id, nodes, sources, stores: [...new Set(nodes.flatMap((node) => node.stores))] }
}

export function subTopologiesOf(graph: Graph): SubTopology[] {
  const links = graph.nodes.map((node): (GraphNode | StoreDefinition)[] => [
    node,
    ...node.children,
    ...node.stores,
  ])
  return connectedSets(links).map((members, id) =>
    subTopologyOf(
      graph,
      id,
      graph.nodes.filter((node) => members.has(node)),
    ),
  )
}
