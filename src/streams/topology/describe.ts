/** Prints a topology. Internal topics appear without the application's id. */
import { type Graph, type GraphNode, isInternal, type Sink } from './graph.ts'
import type { SubTopology } from './sub-topology.ts'

function topicLabel(topic: Sink['topic']): string {
  if (typeof topic !== 'string') return '(chosen per record)'
  return isInternal(topic) ? `${topic.slice(1)} (internal)` : topic
}

export function describeAsText(graph: Graph, subTopologies: readonly SubTopology[]): string {
  const nodeLines = (node: GraphNode, { sources }: SubTopology): string[] => [
    `  ${node.name}`,
    ...sources.filter((source) => source.node === node).map(({ name }) => `    reads ${topicLabel(name)}`),
    ...node.stores.map(({ name, layout }) => `    store ${name}: ${layout}`),
    ...node.sinks.map(({ topic }) => `    writes ${topicLabel(topic)}`),
    ...node.children.map(({ name }) => `    -> ${name}`),
  ]
  const lines = [
    ...subTopologies.flatMap((sub) => [
      `Sub-topology ${sub.id}`,
      ...sub.nodes.flatMap((node) => nodeLines(node, sub)),
    ]),
    ...graph.globals.map(({ name, store }) => `Global store ${store.name} reads ${name}`),
  ]
  return `${lines.join('\n')}\n`
}

export function describeAsMermaid(graph: Graph, subTopologies: readonly SubTopology[]): string {
  const ids = new Map<string, string>()
  const lines = ['flowchart TD']
  /** Declares the shape on first use. Labels are escaped, because a topic's name comes from the user. */
  const shape = ([open, close]: readonly [string, string], label: string): string => {
    const known = ids.get(open + label)
    if (known !== undefined) return known
    const id = `n${ids.size}`
    ids.set(open + label, id)
    lines.push(
      `  ${id}${open}"${label.replace(/[^\w .()-]/gu, (character) => `#${character.codePointAt(0)};`)}"${close}`,
    )
    return id
  }
  const nodeId = ({ name }: GraphNode): string => shape(['(', ')'], name)
  const topicId = (topic: Sink['topic']): string => shape(['[[', ']]'], topicLabel(topic))
  const storeId = (name: string): string => shape(['[(', ')]'], name)

  for (const { id, nodes, stores } of subTopologies) {
    lines.push(`  subgraph s${id} ["Sub-topology ${id}"]`)
    for (const node of nodes) nodeId(node)
    for (const store of stores) storeId(store.name)
    lines.push('  end')
  }

  const edges = [
    ...[...graph.sources.values()].map(({ name, node }) => `${topicId(name)} --> ${nodeId(node)}`),
    ...graph.globals.map(({ name, store }) => `${topicId(name)} --> ${storeId(store.name)}`),
    ...graph.nodes.flatMap((node) => [
      ...node.children.map((child) => `${nodeId(node)} --> ${nodeId(child)}`),
      ...node.stores.map(({ name }) => `${nodeId(node)} -.- ${storeId(name)}`),
      ...node.sinks.map(({ topic }) => `${nodeId(node)} --> ${topicId(topic)}`),
    ]),
  ]
  return `${[...lines, ...edges.map((edge) => `  ${edge}`)].join('\n')}\n`
}
