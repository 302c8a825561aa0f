/** Reads and validates the keywords of one schema object, and translates those of older drafts. */
import { messageOf } from '../../common/errors.ts'
import { isJsonObject, type Json, JsonNumber, type JsonObject, printJson } from '../json.ts'
import { PATTERN_LENGTH_MAX } from '../limits.ts'
import { InvalidSchemaError } from '../schema.ts'
import { Decimal } from '../values.ts'
import {
  COUNT_KEYWORDS,
  JSON_TYPES,
  type JsonType,
  NUMBER_KEYWORDS,
  SCHEMA_KEYWORDS,
  SCHEMA_LIST_KEYWORDS,
  SCHEMA_MAP_KEYWORDS,
  type SchemaNode,
} from './node.ts'

const PLAIN_DIGITS_MAX = 20

/** Compiles the subschema at `steps` below the current object. */
export type Subschema = (json: Json, ...steps: (string | number)[]) => SchemaNode

export function invalid(location: string, reason: string): InvalidSchemaError {
  return new InvalidSchemaError(`Invalid JSON Schema at ${location.slice(0, 300)}: ${reason}`)
}

/** Equal for values that JSON Schema considers equal, such as 1 and 1.0. */
export function valueKey(json: Json): string {
  return printJson(json, { sortKeys: true, printNumber: ({ text }) => numberKey(text) })
}

/** Has a point or a negative exponent exactly if the number is not an integer. */
function numberKey(text: string): string {
  const { unscaled, scale } = Decimal.from(text)
  if (unscaled === 0n) return '0'
  const digits = String(unscaled)
  let length = digits.length
  while (digits[length - 1] === '0') length--
  const shortest = new Decimal(BigInt(digits.slice(0, length)), scale - (digits.length - length))
  return Math.abs(shortest.scale) <= PLAIN_DIGITS_MAX
    ? String(shortest)
    : `${shortest.unscaled}e${-shortest.scale}`
}

export function readKeywords(node: SchemaNode, source: JsonObject, subschema: Subschema): void {
  const json = { ...source }
  translateBounds(json)
  readApplicators(node, json, subschema)
  readDependencies(node, json, subschema)
  readNumbers(node, json)
  readValues(node, json)
  if (json.required !== undefined) node.required = new Set(names(json.required, node, 'required'))
  if (json.pattern !== undefined) node.pattern = checkedPattern(json.pattern, node)
  for (const pattern of node.patternProperties?.keys() ?? []) checkedPattern(pattern, node)
  if (typeof json.format === 'string') node.format = json.format
  if (json.uniqueItems !== undefined) {
    if (typeof json.uniqueItems !== 'boolean')
      throw invalid(node.location, '"uniqueItems" must be true or false')
    node.uniqueItems = json.uniqueItems
  }
}

/** In draft 4, `exclusiveMinimum` is a flag on `minimum`. */
function translateBounds(json: JsonObject): void {
  for (const [bound, exclusive] of [
    ['minimum', 'exclusiveMinimum'],
    ['maximum', 'exclusiveMaximum'],
  ] as const) {
    const limit = json[bound]
    const flag = json[exclusive]
    if (typeof flag !== 'boolean') continue
    delete json[exclusive]
    if (!flag || limit === undefined) continue
    json[exclusive] = limit
    delete json[bound]
  }
}

function readApplicators(node: SchemaNode, json: JsonObject, subschema: Subschema): void {
  for (const keyword of SCHEMA_KEYWORDS) {
    const value = json[keyword]
    if (keyword === 'items' && Array.isArray(value)) {
      // Before 2020-12, a tuple was a list of `items`, followed by `additionalItems`.
      node.prefixItems = value.map((item, index) => subschema(item, keyword, index))
      if (json.additionalItems !== undefined) node.items = subschema(json.additionalItems, 'additionalItems')
    } else if (value !== undefined) node[keyword] = subschema(value, keyword)
  }
  for (const keyword of SCHEMA_LIST_KEYWORDS) {
    const list = json[keyword]
    if (list === undefined) continue
    if (!Array.isArray(list) || list.length === 0)
      throw invalid(node.location, `"${keyword}" must be an array of at least one schema`)
    node[keyword] = list.map((item, index) => subschema(item, keyword, index))
  }
  for (const keyword of SCHEMA_MAP_KEYWORDS) {
    if (json[keyword] === undefined) continue
    node[keyword] = new Map(
      entries(json, keyword, node).map(([name, item]) => [name, subschema(item, keyword, name)]),
    )
  }
}

function readDependencies(node: SchemaNode, json: JsonObject, subschema: Subschema): void {
  for (const keyword of ['dependencies', 'dependentRequired']) {
    for (const [name, value] of entries(json, keyword, node)) {
      if (keyword === 'dependentRequired' || Array.isArray(value))
        (node.dependentRequired ??= new Map()).set(name, names(value, node, keyword))
      else (node.dependentSchemas ??= new Map()).set(name, subschema(value, keyword, name))
    }
  }
}

function readNumbers(node: SchemaNode, json: JsonObject): void {
  for (const keyword of NUMBER_KEYWORDS) {
    const value = json[keyword]
    if (value === undefined) continue
    if (!(value instanceof JsonNumber)) throw invalid(node.location, `"${keyword}" must be a number`)
    if (Decimal.from(value.text).unscaled <= 0n && keyword === 'multipleOf')
      throw invalid(node.location, '"multipleOf" must be greater than 0')
    node[keyword] = value
  }
  for (const keyword of COUNT_KEYWORDS) {
    const value = json[keyword]
    if (value === undefined) continue
    const count = value instanceof JsonNumber ? Number(value.text) : -1
    if (!Number.isInteger(count) || count < 0)
      throw invalid(node.location, `"${keyword}" must be a non-negative integer`)
    node[keyword] = count
  }
}

function readValues(node: SchemaNode, json: JsonObject): void {
  if (json.type !== undefined) {
    const types = Array.isArray(json.type) ? json.type : [json.type]
    if (types.length === 0 || !types.every((type) => JSON_TYPES.includes(type as JsonType)))
      throw invalid(node.location, `"type" must be one or more of ${JSON_TYPES.join(', ')}`)
    node.types = [...new Set(types as JsonType[])]
  }
  if (json.enum !== undefined) {
    if (!Array.isArray(json.enum)) throw invalid(node.location, '"enum" must be an array')
    node.values = new Map(json.enum.map((value) => [valueKey(value), value]))
  }
  if (json.const !== undefined) {
    const key = valueKey(json.const)
    node.values = new Map(node.values?.has(key) === false ? [] : [[key, json.const]])
  }
}

export function entries(json: JsonObject, keyword: string, node: SchemaNode): [string, Json][] {
  const map = json[keyword] === undefined ? {} : json[keyword]
  if (!isJsonObject(map)) throw invalid(node.location, `"${keyword}" must be an object`)
  return Object.entries(map)
}

function names(json: Json, node: SchemaNode, keyword: string): string[] {
  if (Array.isArray(json) && json.every((name) => typeof name === 'string')) return json
  throw invalid(node.location, `"${keyword}" must list property names in an array`)
}

/** The built-in engine only checks the syntax. It never runs the pattern. */
function checkedPattern(pattern: Json, node: SchemaNode): string {
  if (typeof pattern !== 'string') throw invalid(node.location, '"pattern" must be a string')
  if (pattern.length > PATTERN_LENGTH_MAX)
    throw invalid(node.location, `a pattern is longer than ${PATTERN_LENGTH_MAX} characters`)
  try {
    // Java and RE2 also have inline flags, quoting and possessive quantifiers.
    new RegExp(
      pattern
        .replace(/\(\?[a-zA-Z-]+\)|\\Q.*?\\E/g, 'x')
        .replace(/\(\?[a-zA-Z-]+:|\(\?P?<\w+>|\(\?>/g, '(')
        .replace(/([*+?}])\+/g, '$1'),
    )
  } catch (error) {
    throw invalid(
      node.location,
      `a pattern is not a regular expression (${messageOf(error).split(': ').at(-1)})`,
    )
  }
  return pattern
}
