/** Flattens `allOf` and `$ref`, so that the rules can treat a schema as a list of conditions that all hold. */
import { type Json, JsonNumber } from '../json.ts'
import type { WorkBudget } from '../work-budget.ts'
import { valueKey } from './keywords.ts'
import { JSON_TYPES, type JsonType, type SchemaNode } from './node.ts'

/** An `anyOf` or `oneOf`. */
export interface Choice {
  readonly keyword: 'anyOf' | 'oneOf'
  readonly location: string
  readonly branches: readonly SchemaNode[]
}

export interface Conjunction {
  /** Only their own keywords count: `allOf`, `$ref`, `anyOf` and `oneOf` have been taken out. */
  readonly nodes: readonly SchemaNode[]
  readonly choices: readonly Choice[]
}

const NOT_OWN_CONSTRAINTS = [
  'location',
  'hasDefault',
  'title',
  'description',
  'format',
  'ref',
  'allOf',
  'anyOf',
  'oneOf',
]

export const ANYTHING: Conjunction = { nodes: [], choices: [] }

export class Conjunctions {
  readonly #budget: WorkBudget
  readonly #flattened = new Map<SchemaNode, Conjunction>()
  readonly #choices = new Map<readonly SchemaNode[], Choice>()
  readonly #ids = new Map<object, number>()

  constructor(budget: WorkBudget) {
    this.#budget = budget
  }

  of(schemas: readonly (SchemaNode | undefined)[], rest: Conjunction = ANYTHING): Conjunction {
    const parts = [rest, ...schemas.map((schema) => (schema ? this.#flatten(schema) : ANYTHING))]
    const nodes = parts.flatMap((part) => part.nodes)
    const choices = parts.flatMap((part) => part.choices)
    this.#budget.spend(parts.length + nodes.length + choices.length)
    return { nodes: [...new Set(nodes)], choices: [...new Set(choices)] }
  }

  /** Equal for conjunctions of the same conditions. */
  key({ nodes, choices }: Conjunction): string {
    return [...nodes, ...choices]
      .map((part) => this.id(part))
      .sort()
      .join()
  }

  id(part: object): number {
    if (!this.#ids.has(part)) this.#ids.set(part, this.#ids.size)
    return this.#ids.get(part) as number
  }

  #flatten(schema: SchemaNode): Conjunction {
    const known = this.#flattened.get(schema)
    if (known) return known
    const reached = new Set([schema])
    const choices: Choice[] = []
    for (const node of reached) {
      this.#budget.spend(1 + (node.allOf?.length ?? 0))
      if (node.ref) reached.add(node.ref)
      for (const part of node.allOf ?? []) reached.add(part)
      for (const keyword of ['anyOf', 'oneOf'] as const) {
        const branches = node[keyword]
        if (!branches) continue
        const choice = this.#choices.get(branches) ?? {
          keyword,
          branches,
          location: `${node.location}/${keyword}`,
        }
        this.#choices.set(branches, choice)
        choices.push(choice)
      }
    }
    const nodes = [...reached].filter((node) =>
      Object.keys(node).some((key) => !NOT_OWN_CONSTRAINTS.includes(key)),
    )
    this.#flattened.set(schema, { nodes, choices })
    return { nodes, choices }
  }
}

/** The schema and the subschemas that may apply to the same value. What they declare is exempt from `unevaluated…`. */
export function inPlaceSchemas(root: SchemaNode, budget: WorkBudget): SchemaNode[] {
  const reached = new Set([root])
  for (const node of reached) {
    const next = [
      node.ref,
      node.if,
      node.then,
      node.else,
      node.allOf,
      node.anyOf,
      node.oneOf,
      [...(node.dependentSchemas?.values() ?? [])],
    ].flat()
    budget.spend(next.length)
    for (const child of next) if (child) reached.add(child)
  }
  return [...reached]
}

export function typeOfValue(value: Json): JsonType {
  if (value === null) return 'null'
  if (value instanceof JsonNumber) return /\.|e-/.test(valueKey(value)) ? 'number' : 'integer'
  return Array.isArray(value) ? 'array' : (typeof value as 'boolean' | 'string' | 'object')
}

export function allowsType(node: SchemaNode, type: JsonType): boolean {
  return !node.types || node.types.includes(type) || (type === 'integer' && node.types.includes('number'))
}

/** What a list of nodes, which all hold, says about a value. */
export interface Facts {
  readonly nodes: readonly SchemaNode[]
  /** `number` stands for the numbers with a fraction. */
  readonly types: readonly JsonType[]
  /** Set if only these values are possible. */
  readonly values: readonly (readonly [key: string, value: Json])[] | undefined
}

export function factsOf(nodes: readonly SchemaNode[], budget: WorkBudget): Facts {
  const types = JSON_TYPES.filter((type) => nodes.every((node) => allowsType(node, type)))
  const [shortest] = nodes.flatMap((node) => node.values ?? []).sort((left, right) => left.size - right.size)
  if (!shortest) return { nodes, types, values: undefined }
  budget.spend(shortest.size * nodes.length)
  const values = [...shortest].filter(
    ([key, value]) =>
      types.includes(typeOfValue(value)) && nodes.every((node) => node.values?.has(key) ?? true),
  )
  const present = new Set(values.map(([, value]) => typeOfValue(value)))
  return { nodes, types: types.filter((type) => present.has(type)), values }
}
