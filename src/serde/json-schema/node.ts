/** A JSON Schema of any draft, in the vocabulary of 2020-12 and with its references resolved. The graph may be cyclic. */
import type { Json, JsonNumber } from '../json.ts'

export const JSON_TYPES = ['null', 'boolean', 'integer', 'number', 'string', 'array', 'object'] as const
export type JsonType = (typeof JSON_TYPES)[number]

export const SCHEMA_KEYWORDS = [
  'additionalProperties',
  'unevaluatedProperties',
  'propertyNames',
  'items',
  'unevaluatedItems',
  'contains',
  'not',
  'if',
  'then',
  'else',
] as const
export const SCHEMA_LIST_KEYWORDS = ['allOf', 'anyOf', 'oneOf', 'prefixItems'] as const
export const SCHEMA_MAP_KEYWORDS = ['properties', 'patternProperties', 'dependentSchemas'] as const
export const NUMBER_KEYWORDS = [
  'minimum',
  'maximum',
  'exclusiveMinimum',
  'exclusiveMaximum',
  'multipleOf',
] as const
export const COUNT_KEYWORDS = [
  'minLength',
  'maxLength',
  'minItems',
  'maxItems',
  'minProperties',
  'maxProperties',
  'minContains',
  'maxContains',
] as const

type Keywords<Names extends readonly string[], T> = { [Name in Names[number]]?: T }

export interface SchemaNode
  extends Keywords<typeof SCHEMA_KEYWORDS, SchemaNode>,
    Keywords<typeof SCHEMA_LIST_KEYWORDS, SchemaNode[]>,
    Keywords<typeof SCHEMA_MAP_KEYWORDS, Map<string, SchemaNode>>,
    Keywords<typeof NUMBER_KEYWORDS, JsonNumber>,
    Keywords<typeof COUNT_KEYWORDS, number> {
  /** A JSON pointer, after the name of the reference if it is in another document. */
  readonly location: string
  /** The schema `false` has no types. */
  types?: readonly JsonType[]
  /** `enum` and `const`, by `valueKey`. */
  values?: ReadonlyMap<string, Json>
  /** The target of `$ref`. */
  ref?: SchemaNode
  /** A `$ref` without a target, which only a registered schema may have. Values are not validated against it. */
  unresolvedRef?: string
  pattern?: string
  format?: string
  uniqueItems?: boolean
  required?: ReadonlySet<string>
  dependentRequired?: Map<string, readonly string[]>
  hasDefault?: boolean
  title?: string
  description?: string
}

export function isFalse(node: SchemaNode): boolean {
  return node.types?.length === 0
}
