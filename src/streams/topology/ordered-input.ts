/** Which sub-topologies take their input in the order of event time: those with an aggregate that asks for it, or that a stream joins. */
import { defineHeldInput } from '../state/held-input.ts'
import { type Graph, type GraphNode, isInternal, type NodeRole } from './graph.ts'
import { subTopologiesOf } from './sub-topology.ts'

function descendantsOf(node: GraphNode, isEnd: (node: GraphNode) => boolean = () => false): Set<GraphNode> {
  const reached = new Set([node])
  for (const one of reached) if (!isEnd(one)) for (const child of one.children) reached.add(child)
  return reached
}

/** The first role on each path from the source. */
export function rolesFedBy(source: GraphNode): Set<NodeRole> {
  const nodes = descendantsOf(source, ({ role }) => role !== null)
  return new Set([...nodes].flatMap(({ role }) => role ?? []))
}

/** Gives each such sub-topology one store for the records that wait, named after its first such aggregate. */
export function addHeldInputs(graph: Graph): void {
  for (const { nodes, sources } of subTopologiesOf(graph)) {
    // Otherwise the task merges its partitions by time as it reads them.
    const mayMix = sources.some(({ name, writtenBy }) => isInternal(name) || writtenBy !== undefined)
    const isJoined = (node: GraphNode): boolean =>
      [...descendantsOf(node)].some((one) => graph.joinedTables.has(one))
    const first = graph.aggregates.find(
      ({ node, inTimeOrder }) => nodes.includes(node) && (inTimeOrder ?? (mayMix && isJoined(node))),
    )
    if (first !== undefined) graph.connect(first.node, defineHeldInput(`${first.name}-input`))
  }
}
