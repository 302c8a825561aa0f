/** Recognizes the parts of a JSON Schema that did not change, which the rules cannot always prove compatible. */
import { WorkBudget } from '../work-budget.ts'
import { valueKey } from './keywords.ts'
import {
  COUNT_KEYWORDS,
  NUMBER_KEYWORDS,
  SCHEMA_KEYWORDS,
  SCHEMA_LIST_KEYWORDS,
  SCHEMA_MAP_KEYWORDS,
  type SchemaNode,
} from './node.ts'

/** Nodes with the same `id` have the same constraints, apart from those of their `children`. */
interface Shape {
  readonly id: number
  readonly children: readonly SchemaNode[]
}

interface Pair {
  readonly left: Shape
  readonly right: Shape
  isSame: boolean
  /** The pairs that differ if this one does. */
  readonly parents: Pair[]
}

export class Sameness {
  /** Its own, so that looking for a shortcut takes nothing from the rules. */
  readonly #budget = new WorkBudget()
  readonly #shapeIds = new Map<string, number>()
  readonly #shapes = new Map<SchemaNode, Shape>()
  readonly #pairs = new Map<Shape, Map<Shape, Pair>>()
  #unexplored: Pair[] = []

  /**
   * Whether the two differ at most in annotations and in the order of keys. Schemas may be recursive, so a pair counts as the
   * same until a difference is found below it. Each pair is explored once.
   */
  isSame(left: SchemaNode, right: SchemaNode): boolean {
    const root = this.#pairOf(left, right)
    for (const pair of this.#unexplored) {
      this.#budget.spend(1 + pair.left.children.length)
      for (const [index, child] of pair.left.children.entries()) {
        const below = this.#pairOf(child, pair.right.children[index] as SchemaNode)
        below.parents.push(pair)
        if (!below.isSame) markDifferent(pair)
      }
    }
    this.#unexplored = []
    return root.isSame
  }

  #pairOf(leftNode: SchemaNode, rightNode: SchemaNode): Pair {
    const left = this.#shapeOf(leftNode)
    const right = this.#shapeOf(rightNode)
    if (left.id !== right.id) return { left, right, isSame: false, parents: [] }

    const pairs = this.#pairs.get(left) ?? new Map<Shape, Pair>()
    const known = pairs.get(right)
    if (known) return known

    const pair = { left, right, isSame: true, parents: [] }
    this.#pairs.set(left, pairs.set(right, pair))
    this.#unexplored.push(pair)
    return pair
  }

  #shapeOf(node: SchemaNode): Shape {
    const known = this.#shapes.get(node)
    if (known) return known

    const children = childrenOf(node)
    const text = JSON.stringify([constraintsOf(node), children.map(([step]) => step)])
    const id = this.#shapeIds.get(text) ?? this.#shapeIds.size
    const shape = { id, children: children.map(([, child]) => child) }
    this.#shapeIds.set(text, id)
    this.#shapes.set(node, shape)
    return shape
  }
}

function markDifferent(first: Pair): void {
  const pending = [first]
  for (const pair of pending) {
    if (!pair.isSame) continue
    pair.isSame = false
    for (const parent of pair.parents) pending.push(parent)
  }
}

function sortedEntries<T>(map: ReadonlyMap<string, T> | undefined): [string, T][] {
  return [...(map ?? [])].sort(([a], [b]) => (a < b ? -1 : 1))
}

function constraintsOf(node: SchemaNode): unknown[] {
  return [
    node.types?.toSorted(),
    node.values && [...node.values.keys()].sort(),
    node.unresolvedRef,
    node.pattern,
    node.uniqueItems,
    [...(node.required ?? [])].sort(),
    sortedEntries(node.dependentRequired),
    NUMBER_KEYWORDS.map((keyword) => node[keyword] && valueKey(node[keyword])),
    COUNT_KEYWORDS.map((keyword) => node[keyword]),
    // An empty anyOf accepts nothing, and has no child to show for it.
    SCHEMA_LIST_KEYWORDS.map((keyword) => node[keyword]?.length),
  ]
}

function childrenOf(node: SchemaNode): [step: string, child: SchemaNode][] {
  const children: [string, SchemaNode][] = []
  for (const keyword of ['ref', ...SCHEMA_KEYWORDS] as const)
    if (node[keyword]) children.push([keyword, node[keyword]])
  for (const keyword of SCHEMA_LIST_KEYWORDS)
    for (const child of node[keyword] ?? []) children.push([keyword, child])
  for (const keyword of SCHEMA_MAP_KEYWORDS)
    for (const [name, child] of sortedEntries(node[keyword])) children.push([`${keyword}/${name}`, child])
  return children
}
