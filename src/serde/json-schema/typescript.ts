/** The TypeScript types of the values that the JSON Schema codec decodes and encodes. */
import { arrayType, type Declarations, objectType, stringLiteral, unionType } from '../declarations.ts'
import { type Json, JsonNumber } from '../json.ts'
import { typeOfValue } from './conjunction.ts'
import { isFalse, type JsonType, type SchemaNode } from './node.ts'

export function declareJsonSchema(root: SchemaNode, declarations: Declarations): void {
  const printer = new TypePrinter(declarations)
  declarations.root(root, () => printer.print(root), root.description)
}

class TypePrinter {
  readonly #declarations: Declarations

  constructor(declarations: Declarations) {
    this.#declarations = declarations
  }

  print(node: SchemaNode | undefined): string {
    if (!node) return 'unknown'
    const { ref } = node
    const parts = [
      this.#own(node),
      ref &&
        this.#declarations.named(
          ref,
          ref.title ?? nameAt(ref.location),
          () => this.print(ref),
          ref.description,
        ),
      ...(node.allOf ?? []).map((part) => this.print(part)),
      ...[node.anyOf, node.oneOf].map(
        (branches) => branches && unionType(branches.map((branch) => this.print(branch))),
      ),
    ].filter((part): part is string => part !== undefined && part !== 'unknown')
    if (parts.length < 2) return parts[0] ?? 'unknown'
    return parts.map((part) => (part.includes('|') ? `(${part})` : part)).join(' & ')
  }

  #own(node: SchemaNode): string | undefined {
    if (node.values) return unionType([...node.values.values()].map((value) => this.#literal(value)))
    // Schemas often leave out the type where other keywords make the intent clear.
    const types =
      node.types ?? (node.properties ? ['object'] : node.items || node.prefixItems ? ['array'] : undefined)
    return types && unionType(types.map((type) => this.#ofType(type, node)))
  }

  #literal(value: Json): string {
    if (typeof value === 'string') return stringLiteral(value)
    if (
      value instanceof JsonNumber &&
      String(Number(value.text)) === value.text &&
      Math.abs(Number(value.text)) < 2 ** 53
    )
      return value.text
    return typeof value === 'boolean' ? String(value) : this.#ofType(typeOfValue(value), { location: '' })
  }

  #ofType(type: JsonType, node: SchemaNode): string {
    const { isInput } = this.#declarations
    if (isInput && node.format === 'date-time' && type === 'string')
      return this.#declarations.converted('timestamp')
    if (isInput && (type === 'integer' || type === 'number'))
      return `number | bigint | ${this.#declarations.imported('Decimal')}`

    const isSafe = [node.minimum ?? node.exclusiveMinimum, node.maximum ?? node.exclusiveMaximum].every(
      (bound) => bound && Math.abs(Number(bound.text)) <= Number.MAX_SAFE_INTEGER,
    )
    const integer = isSafe ? 'number' : 'number | bigint'
    if (type === 'integer') return integer
    if (type === 'number') return `${integer} | ${this.#declarations.imported('Decimal')}`
    if (type === 'array') return this.#array(node)
    return type === 'object' ? this.#object(node) : type
  }

  #array({ prefixItems = [], items, minItems = 0 }: SchemaNode): string {
    if (prefixItems.length === 0) return this.#declarations.arrayOf(this.print(items))
    const tuple = prefixItems.map((item, index) =>
      index < minItems ? this.print(item) : `(${this.print(item)})?`,
    )
    const modifier = this.#declarations.isInput ? 'readonly ' : ''
    return `${modifier}[${[...tuple, ...(items && isFalse(items) ? [] : [`...${arrayType(this.print(items))}`])].join(', ')}]`
  }

  #object({
    properties = new Map(),
    required = new Set(),
    additionalProperties,
    patternProperties,
  }: SchemaNode): string {
    const members = [...new Set([...properties.keys(), ...required])].map((name) => {
      const member = { name, type: this.print(properties.get(name)), doc: properties.get(name)?.description }
      return required.has(name) ? member : this.#declarations.optional(member)
    })
    const isClosed = additionalProperties !== undefined && isFalse(additionalProperties)
    if (isClosed && !patternProperties) return objectType(members)
    // An index signature must also cover the declared properties.
    if (members.length > 0 || !additionalProperties) return objectType(members, 'unknown')
    const rest = [...(patternProperties?.values() ?? []), additionalProperties].filter(
      (schema) => !isFalse(schema),
    )
    return objectType([], unionType(rest.map((schema) => this.print(schema))))
  }
}

/** The last step of a location, or the name of its document. */
function nameAt(location: string): string {
  return location
    .replace(/(\.schema)?(\.json)?#$/, '')
    .split('/')
    .at(-1) as string
}
