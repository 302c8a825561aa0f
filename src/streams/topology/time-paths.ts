/** Where the time of a source goes. It follows the records' edges, also past a node that drops the record. */
import type { GraphNode, TopicName } from './graph.ts'
import type { SubTopology } from './sub-topology.ts'

export interface TimePaths {
  /** The nodes that hold results or lead to such a node, parents first. */
  readonly nodes: readonly { readonly node: GraphNode; readonly delayMs: number }[]
  readonly topics: readonly { readonly topic: TopicName; readonly delayMs: number }[]
}

export function holdsResults({ stores }: Pick<SubTopology, 'stores'>): boolean {
  return stores.some((store) => store.holdsResults)
}

/** `delayMs` is how far the records that reach a node or a topic may be behind the source's time, because a node has held them. */
export function timePathsOf(nodes: readonly GraphNode[], source: GraphNode): TimePaths {
  const delays = new Map([[source, 0]])
  for (const node of nodes) {
    const delayMs = delays.get(node)
    if (delayMs === undefined || node.setsTime) continue
    for (const child of node.children)
      delays.set(child, Math.max(delays.get(child) ?? 0, delayMs + node.holdMs))
  }

  const leading = new Set<GraphNode>()
  for (const node of nodes.toReversed())
    if (delays.has(node) && (holdsResults(node) || node.children.some((child) => leading.has(child))))
      leading.add(node)

  const reached = nodes.flatMap((node) =>
    delays.has(node) ? { node, delayMs: delays.get(node) as number } : [],
  )
  return {
    nodes: reached.filter(({ node }) => leading.has(node)),
    topics: reached.flatMap(({ node, delayMs }) =>
      node.sinks.flatMap(({ topic }) => (typeof topic === 'string' ? { topic, delayMs } : [])),
    ),
  }
}
