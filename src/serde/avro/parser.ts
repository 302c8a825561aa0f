/** Parses and validates an Avro schema by the rules of Java's `Schema.Parser`, which Confluent's registry uses. */
import { isJsonObject, type Json, JsonNumber, type JsonObject, printJson } from '../json.ts'
import { NAME_LENGTH_MAX, SCHEMA_DEPTH_MAX } from '../limits.ts'
import { InvalidSchemaError } from '../schema.ts'
import { quote } from '../schema-text.ts'
import {
  type AvroType,
  type EnumType,
  type Field,
  type FixedType,
  keyOf,
  type NamedType,
  nameOf,
  namespaceOf,
  PRIMITIVES,
  type RecordType,
  simpleName,
  type UnionType,
} from './types.ts'

const TYPE_ATTRIBUTES = [
  'type',
  'name',
  'namespace',
  'doc',
  'aliases',
  'fields',
  'symbols',
  'items',
  'values',
  'size',
]
const FIELD_ATTRIBUTES = ['name', 'type', 'doc', 'default', 'order', 'aliases']
const ORDERS = ['ascending', 'descending', 'ignore']
const IDENTIFIER = /^[\p{L}_][\p{L}\p{Nd}_]*$/u

const BARE = new Map<string, AvroType>(PRIMITIVES.map((kind) => [kind, { kind, properties: {} }]))

/** Where a type is written: the enclosing namespace, and the path for messages. */
interface Scope {
  readonly namespace: string
  readonly path: string
}

interface Definition {
  readonly json: JsonObject
  readonly namespace: string
}

type Naming = Pick<NamedType, 'fullName' | 'key' | 'doc' | 'aliases' | 'properties'>

export class AvroParser {
  /** The named types of this and all earlier documents. */
  readonly names = new Map<string, NamedType>()
  /** The source of each type of the current document, and its text once another definition was compared with it. */
  #definedHere = new Map<string, { readonly json: JsonObject; text?: string }>()
  /** Since Avro 1.12, a name may be used before its definition. */
  #inDocument = new Map<string, Definition>()
  /** The records whose fields are being parsed. */
  readonly #open = new Set<NamedType>()
  #depth = 0
  #checksNames = true
  #namedCount = 0

  /** A document may use and redefine the names of earlier ones, since two references can hold the same type. */
  parse(document: Json, checksNames: boolean): AvroType {
    this.#definedHere = new Map()
    this.#inDocument = new Map()
    findDefinitions(document, '', this.#inDocument)
    this.#checksNames = checksNames
    return this.#type(document, { namespace: '', path: 'the schema' })
  }

  #type(json: Json | undefined, scope: Scope): AvroType {
    if (++this.#depth > SCHEMA_DEPTH_MAX)
      throw invalid(scope.path, `types are nested more than ${SCHEMA_DEPTH_MAX} levels deep`)
    const type = this.#typeOf(json, scope)
    this.#depth--
    return type
  }

  #typeOf(json: Json | undefined, scope: Scope): AvroType {
    if (typeof json === 'string') return this.#lookUp(json, scope)
    if (Array.isArray(json)) return this.#union(json, scope)
    if (!isJsonObject(json)) throw invalid(scope.path, 'expected a type name, an object or a union')
    const kind = json.type
    if (typeof kind !== 'string') throw invalid(scope.path, '"type" must be the name of a type')
    const properties = without(json, TYPE_ATTRIBUTES)
    switch (kind) {
      case 'record':
      case 'error':
      case 'enum':
      case 'fixed':
        return this.#definition(json, scope)
      case 'array':
        if (json.items === undefined) throw invalid(scope.path, 'an array needs "items"')
        return { kind, items: this.#type(json.items, scope), properties }
      case 'map':
        if (json.values === undefined) throw invalid(scope.path, 'a map needs "values"')
        return { kind, values: this.#type(json.values, scope), properties }
      default: {
        const type = this.#lookUp(kind, scope)
        return BARE.has(kind) ? ({ ...type, properties } as AvroType) : type
      }
    }
  }

  #lookUp(name: string, { namespace, path }: Scope): AvroType {
    const type = BARE.get(name) ?? this.names.get(qualify(name, namespace))
    if (type) return type
    const later = this.#inDocument.get(qualify(name, namespace))
    const unqualified = this.names.get(name)
    if (unqualified && !(later && this.#open.has(unqualified))) return unqualified
    if (later) return this.#definition(later.json, { namespace: later.namespace, path })
    throw invalid(path, `unknown type ${quote(name)}. Define it, or add a reference to it`)
  }

  #union(json: readonly Json[], scope: Scope): UnionType {
    const branches = new Map<string, AvroType>()
    for (const item of json) {
      const branch = this.#type(item, scope)
      if (branch.kind === 'union') throw invalid(scope.path, 'a union cannot contain a union')
      if (branches.has(nameOf(branch)))
        throw invalid(scope.path, `the union has ${quote(nameOf(branch))} twice`)
      branches.set(nameOf(branch), branch)
    }
    return {
      kind: 'union',
      branches,
      byKey: new Map([...branches.values()].map((branch) => [keyOf(branch), branch])),
    }
  }

  #definition(json: JsonObject, scope: Scope): NamedType {
    const named = this.#named(json, scope)
    const earlier = this.#definedHere.get(named.fullName)
    if (earlier) {
      earlier.text ??= structureOf(earlier.json)
      if (earlier.text === structureOf(json)) return this.names.get(named.fullName) as NamedType
      throw invalid(named.fullName, 'the type is defined twice, in different ways')
    }
    this.#definedHere.set(named.fullName, { json })
    if (json.type === 'enum') return this.#enum(json, named)
    return json.type === 'fixed' ? this.#fixed(json, named) : this.#record(json, named)
  }

  #record(json: JsonObject, named: Naming): RecordType {
    const record = this.#define<RecordType>({
      ...named,
      kind: 'record',
      isError: json.type === 'error',
      fields: new Map(),
    })
    if (!Array.isArray(json.fields)) throw invalid(named.fullName, 'a record needs an array "fields"')
    this.#open.add(record)
    for (const item of json.fields) {
      const field = this.#field(item, `f${record.fields.size}`, named.fullName)
      if (record.fields.has(field.name))
        throw invalid(named.fullName, `two fields are named ${quote(field.name)}`)
      record.fields.set(field.name, field)
    }
    this.#open.delete(record)
    return record
  }

  #field(json: Json, key: string, recordName: string): Field {
    if (!isJsonObject(json) || typeof json.name !== 'string')
      throw invalid(recordName, 'each field must be an object with a "name"')
    this.#checkIdentifier(json.name, recordName)
    const path = `${recordName}.${json.name}`
    if (json.type === undefined) throw invalid(path, 'the field needs a "type"')
    const order = json.order === undefined ? 'ascending' : text(json.order)?.toLowerCase()
    if (order === undefined || !ORDERS.includes(order))
      throw invalid(path, `"order" must be one of ${ORDERS.join(', ')}`)
    const type = this.#type(json.type, { namespace: namespaceOf(recordName), path })
    return {
      name: json.name,
      key,
      type,
      doc: text(json.doc),
      default: withNumericDefault(json.default, type),
      order,
      aliases: [...new Set(strings(json, 'aliases', path))],
      properties: without(json, FIELD_ATTRIBUTES),
    }
  }

  #enum(json: JsonObject, named: Naming): EnumType {
    if (json.symbols === undefined) throw invalid(named.fullName, 'an enum needs an array "symbols"')
    const symbols = new Set<string>()
    for (const symbol of strings(json, 'symbols', named.fullName)) {
      this.#checkIdentifier(symbol, named.fullName)
      if (symbols.has(symbol)) throw invalid(named.fullName, `the symbol ${quote(symbol)} appears twice`)
      symbols.add(symbol)
    }
    const fallback = text(json.default)
    if (fallback !== undefined && !symbols.has(fallback))
      throw invalid(named.fullName, `the default ${quote(fallback)} is not one of the symbols`)
    const properties = without(named.properties, ['default'])
    return this.#define<EnumType>({ ...named, kind: 'enum', symbols, default: fallback, properties })
  }

  #fixed(json: JsonObject, named: Naming): FixedType {
    const size = json.size instanceof JsonNumber && json.size.isInteger ? Number(json.size.text) : -1
    if (size < 0 || size >= 2 ** 31)
      throw invalid(named.fullName, '"size" must be a non-negative 32-bit integer')
    return this.#define<FixedType>({ ...named, kind: 'fixed', size })
  }

  #named(json: JsonObject, scope: Scope): Naming {
    if (typeof json.name !== 'string')
      throw invalid(scope.path, `the ${printJson(json.type ?? null)} needs a "name"`)
    const fullName = qualify(json.name, text(json.namespace) ?? scope.namespace)
    if (fullName.length > NAME_LENGTH_MAX)
      throw invalid(scope.path, `a name is longer than ${NAME_LENGTH_MAX} characters`)
    // Java did not check namespaces before Avro 1.12, and Debezium writes some with hyphens.
    this.#checkIdentifier(simpleName(fullName), scope.path)
    if (BARE.has(fullName)) throw invalid(scope.path, `a type cannot be named ${quote(fullName)}`)
    const aliases = strings(json, 'aliases', fullName).map((alias) => qualify(alias, namespaceOf(fullName)))
    const properties = without(json, TYPE_ATTRIBUTES)
    return {
      fullName,
      key: `T${this.#namedCount++}`,
      doc: text(json.doc),
      aliases: [...new Set(aliases)],
      properties,
    }
  }

  #define<T extends NamedType>(type: T): T {
    this.names.set(type.fullName, type)
    return type
  }

  #checkIdentifier(name: string, path: string): void {
    if (name.length > NAME_LENGTH_MAX)
      throw invalid(path, `a name is longer than ${NAME_LENGTH_MAX} characters`)
    if (this.#checksNames && !IDENTIFIER.test(name))
      throw invalid(
        path,
        `the name ${quote(name)} must consist of letters, digits and _, and not start with a digit`,
      )
  }
}

function invalid(path: string, reason: string): InvalidSchemaError {
  return new InvalidSchemaError(`Invalid Avro schema at ${path}: ${reason}`)
}

function findDefinitions(json: Json | undefined, namespace: string, found: Map<string, Definition>): void {
  if (Array.isArray(json)) for (const branch of json) findDefinitions(branch, namespace, found)
  if (!isJsonObject(json)) return
  findDefinitions(json.items ?? json.values, namespace, found)
  if (typeof json.name !== 'string' || !['record', 'error', 'enum', 'fixed'].includes(json.type as string))
    return
  const fullName = qualify(json.name, text(json.namespace) ?? namespace)
  if (fullName.length > NAME_LENGTH_MAX) return
  if (!found.has(fullName)) found.set(fullName, { json, namespace })
  for (const field of Array.isArray(json.fields) ? json.fields : [])
    if (isJsonObject(field)) findDefinitions(field.type, namespaceOf(fullName), found)
}

function structureOf(json: JsonObject): string {
  return printJson(without(json, ['name', 'namespace', 'doc', 'aliases', 'default']), { sortKeys: true })
}

function qualify(name: string, namespace: string): string {
  if (name.includes('.')) return name.startsWith('.') ? name.slice(1) : name
  return namespace === '' ? name : `${namespace}.${name}`
}

function text(json: Json | undefined): string | undefined {
  return typeof json === 'string' ? json : undefined
}

function strings(json: JsonObject, attribute: string, path: string): string[] {
  const list = json[attribute] ?? []
  if (Array.isArray(list) && list.every((item) => typeof item === 'string')) return list
  throw invalid(path, `"${attribute}" must be an array of strings`)
}

function without(json: JsonObject, attributes: readonly string[]): JsonObject {
  return Object.fromEntries(Object.entries(json).filter(([key]) => !attributes.includes(key)))
}

/** Java reads the default "1.5" of a float or double as a number. */
function withNumericDefault(json: Json | undefined, type: AvroType): Json | undefined {
  if (typeof json !== 'string' || (type.kind !== 'float' && type.kind !== 'double')) return json
  const number = Number(json)
  return json.trim() !== '' && Number.isFinite(number)
    ? new JsonNumber(number.toExponential().replace(/^(-?\d)e/, '$1.0e'))
    : json
}
