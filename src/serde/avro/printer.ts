/** Prints an Avro schema as Java's `Schema.toString` does, so that ids agree with those of Confluent's registry. */
import { javaDouble } from '../../common/java-number.ts'
import { type Json, type JsonNumber, type JsonObject, printJson } from '../json.ts'
import { WorkBudget } from '../work-budget.ts'
import { type AvroType, type Field, isNamed, type NamedType, namespaceOf, simpleName } from './types.ts'

export interface AvroPrintOptions {
  /** Types that are printed by name only, because a reference defines them. */
  readonly referenced?: Iterable<NamedType>
  /** Sorts properties and aliases. */
  readonly normalize?: boolean
}

type Attribute = readonly [name: string, printed: string | undefined]

export function printAvro(type: AvroType, options: AvroPrintOptions = {}): string {
  return new Printer(options).print(type, '')
}

class Printer {
  readonly #known: Set<string>
  readonly #normalize: boolean
  readonly #budget = new WorkBudget(Number.POSITIVE_INFINITY)

  constructor({ referenced = [], normalize = false }: AvroPrintOptions) {
    this.#known = new Set([...referenced].map((type) => type.fullName))
    this.#normalize = normalize
  }

  print(type: AvroType, namespace: string): string {
    return this.#budget.descend(() => {
      if (isNamed(type)) return this.#named(type, namespace)
      if (type.kind === 'union')
        return `[${[...type.branches.values()].map((branch) => this.print(branch, namespace)).join(',')}]`
      const attributes: Attribute[] = [['type', `"${type.kind}"`]]
      if (type.kind === 'array') attributes.push(['items', this.print(type.items, namespace)])
      if (type.kind === 'map') attributes.push(['values', this.print(type.values, namespace)])
      const all = [...attributes, ...this.#properties(type.properties)]
      return all.length === 1 ? `"${type.kind}"` : object(all)
    })
  }

  #named(type: NamedType, enclosing: string): string {
    if (this.#known.has(type.fullName)) return JSON.stringify(relativeName(type.fullName, enclosing))
    this.#known.add(type.fullName)
    const namespace = namespaceOf(type.fullName)
    return object([
      ['type', type.kind === 'record' && type.isError ? '"error"' : `"${type.kind}"`],
      ['name', this.#json(simpleName(type.fullName))],
      ['namespace', namespace === enclosing ? undefined : this.#json(namespace)],
      ['doc', this.#json(type.doc)],
      ...this.#body(type, namespace),
      ...this.#properties(type.properties),
      this.#aliases(type.aliases.map((alias) => relativeAlias(alias, namespace))),
    ])
  }

  #body(type: NamedType, namespace: string): Attribute[] {
    if (type.kind === 'fixed') return [['size', String(type.size)]]
    if (type.kind === 'record')
      return [
        ['fields', `[${[...type.fields.values()].map((field) => this.#field(field, namespace)).join(',')}]`],
      ]
    return [
      ['symbols', this.#json([...type.symbols])],
      ['default', this.#json(type.default)],
    ]
  }

  #field(field: Field, namespace: string): string {
    return object([
      ['name', this.#json(field.name)],
      ['type', this.print(field.type, namespace)],
      ['doc', this.#json(field.doc)],
      ['default', this.#json(field.default)],
      ['order', field.order === 'ascending' ? undefined : this.#json(field.order)],
      this.#aliases(field.aliases),
      ...this.#properties(field.properties),
    ])
  }

  #aliases(aliases: readonly string[]): Attribute {
    if (aliases.length === 0) return ['aliases', undefined]
    return ['aliases', this.#json(this.#normalize ? aliases.toSorted() : [...aliases])]
  }

  #properties(properties: JsonObject): Attribute[] {
    const keys = Object.keys(properties)
    return (this.#normalize ? keys.sort() : keys).map((key) => [key, this.#json(properties[key])])
  }

  #json(json: Json | undefined): string | undefined {
    return json === undefined
      ? undefined
      : printJson(json, { sortKeys: this.#normalize, printNumber: javaNumber })
  }
}

function object(attributes: readonly Attribute[]): string {
  const present = attributes.filter(([, printed]) => printed !== undefined)
  return `{${present.map(([name, printed]) => `${JSON.stringify(name)}:${printed}`).join(',')}}`
}

function relativeName(fullName: string, namespace: string): string {
  return namespaceOf(fullName) === namespace ? simpleName(fullName) : fullName
}

/** Without the dot, an alias in the null namespace would be read back in that of its type. */
function relativeAlias(alias: string, namespace: string): string {
  return namespace !== '' && !alias.includes('.') ? `.${alias}` : relativeName(alias, namespace)
}

function javaNumber(number: JsonNumber): string {
  if (number.isInteger) return number.text === '-0' ? '0' : number.text
  const value = Number(number.text)
  return Number.isFinite(value) ? javaDouble(value) : `"${value}"`
}
