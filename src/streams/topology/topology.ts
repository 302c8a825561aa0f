/** A built topology: its nodes, divided into sub-topologies. Each partition of a sub-topology's sources is one task. */
import { TopologyError } from '../errors.ts'
import type { StoreDefinition } from '../state/store-definition.ts'
import { describeAsMermaid, describeAsText } from './describe.ts'
import type { Graph } from './graph.ts'
import { addHeldInputs } from './ordered-input.ts'
import { type SubTopology, subTopologiesOf } from './sub-topology.ts'

export class Topology {
  /** @internal */
  readonly graph: Graph
  /** @internal */
  readonly subTopologies: readonly SubTopology[]

  /** @internal Use `StreamsBuilder.build`. */
  constructor(graph: Graph) {
    graph.seal()
    addHeldInputs(graph)
    if (graph.sources.size === 0) throw new TopologyError('The topology has no stream and no table')
    this.graph = graph
    this.subTopologies = subTopologiesOf(graph)
  }

  /** The sub-topologies with their nodes, stores and topics. */
  describe(): string {
    return describeAsText(this.graph, this.subTopologies)
  }

  /** The same as a Mermaid flowchart. */
  toMermaid(): string {
    return describeAsMermaid(this.graph, this.subTopologies)
  }

  /** @internal */
  requireStore(store: string | { readonly name: string }): StoreDefinition {
    const name = typeof store === 'string' ? store : store.name
    const found = this.graph.stores.get(name)
    if (found !== undefined) return found
    throw new TopologyError(
      `There is no store ${JSON.stringify(name)}. The stores are: ${[...this.graph.stores.keys()].join(', ')}`,
    )
  }
}
