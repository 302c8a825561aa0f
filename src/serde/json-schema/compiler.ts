/** Turns JSON Schema documents into a graph of nodes. A `$ref` resolves within these documents or not at all. */
import { isJsonObject, type Json, type JsonObject } from '../json.ts'
import { NAME_LENGTH_MAX } from '../limits.ts'
import { SerdeError } from '../schema.ts'
import { quote } from '../schema-text.ts'
import { entries, invalid, readKeywords } from './keywords.ts'
import type { SchemaNode } from './node.ts'

/** The base of documents without an absolute `$id`. Nothing is ever fetched from a URI. */
const ROOT_URI = 'schema:///'
const META_SCHEMA = /^https?:\/\/json-schema\.org\/draft[-/][\d-]+\/schema#?$/
/** Dynamic references resolve to their static target, which is right unless a schema extends a recursive one. */
const REF_KEYWORDS = ['$ref', '$dynamicRef', '$recursiveRef']

interface Scope {
  readonly base: string
  readonly location: string
  /** Up to draft 7, the keywords beside a `$ref` are ignored. */
  readonly refHidesSiblings: boolean
  /** Confluent's registry fetches URLs, so a registered document may refer to one. */
  readonly isRegistered: boolean
}

interface Resource {
  readonly json: Json
  readonly scope: Scope
}

export class JsonSchemaCompiler {
  readonly #nodes = new Map<JsonObject, SchemaNode>()
  /** By URI. An anchor's URI has a fragment. */
  readonly #resources = new Map<string, Resource>()
  readonly #byReferenceName = new Map<string, Resource>()
  readonly #unresolved: { readonly node: SchemaNode; readonly ref: string; readonly scope: Scope }[] = []

  /** `name` is that of the reference, or empty for the schema itself. */
  add(json: Json, name: string, isRegistered: boolean): SchemaNode {
    const draft = isJsonObject(json) && typeof json.$schema === 'string' ? json.$schema : ''
    const base = resolveUri(name, ROOT_URI) ?? ROOT_URI
    const scope = {
      base,
      location: `${name}#`,
      refHidesSiblings: !/\/draft\/20\d\d-/.test(draft),
      isRegistered,
    }
    this.#resources.set(base, { json, scope })
    this.#byReferenceName.set(name, { json, scope })
    return this.#compile(json, scope)
  }

  /** Call after the last `add`. */
  resolveReferences(): void {
    // A target under an unknown keyword is compiled only now, and may append to the list.
    for (const { node, ref, scope } of this.#unresolved) {
      const target = this.#find(ref, scope)
      if (target) node.ref = this.#compile(target.json, target.scope)
      else if (META_SCHEMA.test(ref)) continue
      else if (scope.isRegistered) node.unresolvedRef = ref
      else
        throw invalid(
          node.location,
          `cannot resolve the $ref ${quote(ref)}. URLs and files are never read: define the target in this schema, or add a reference with its name`,
        )
    }
  }

  #compile(json: Json, outer: Scope): SchemaNode {
    if (typeof json === 'boolean')
      return json ? { location: outer.location } : { location: outer.location, types: [] }
    if (!isJsonObject(json)) throw invalid(outer.location, 'a schema must be an object, true or false')
    const known = this.#nodes.get(json)
    if (known) return known
    const node: SchemaNode = { location: outer.location, hasDefault: json.default !== undefined }
    this.#nodes.set(json, node)
    if (typeof json.title === 'string') node.title = json.title
    if (typeof json.description === 'string') node.description = json.description
    const scope = this.#identify(json, outer)
    const subschema = (child: Json, ...steps: (string | number)[]): SchemaNode =>
      this.#compile(child, { ...scope, location: locationBelow(scope.location, steps) })
    for (const keyword of ['definitions', '$defs'])
      for (const [name, child] of entries(json, keyword, node)) subschema(child, keyword, name)
    const ref = uriOf(json, REF_KEYWORDS, scope)
    if (ref !== undefined) this.#unresolved.push({ node, ref, scope })
    try {
      if (ref === undefined || !scope.refHidesSiblings) readKeywords(node, json, subschema)
    } catch (error) {
      throw error instanceof SerdeError ? invalid(node.location, error.message) : error
    }
    return node
  }

  /** Registers the object's `$id` and anchors, and returns the scope of its contents. */
  #identify(json: JsonObject, outer: Scope): Scope {
    const id = uriOf(json, typeof json.id === 'string' ? ['$id', 'id'] : ['$id'], outer)
    const uri = id === undefined ? undefined : resolveUri(id, outer.base)
    const [base = outer.base, fragment] = uri?.split('#') ?? []
    if (base.length > NAME_LENGTH_MAX)
      throw invalid(outer.location, `a $id is longer than ${NAME_LENGTH_MAX} characters`)
    const scope = { ...outer, base }
    if (base !== outer.base) this.#resources.set(base, { json, scope: outer })
    for (const anchor of [fragment, json.$anchor, json.$dynamicAnchor])
      if (typeof anchor === 'string' && anchor !== '')
        this.#resources.set(`${base}#${anchor}`, { json, scope: outer })
    return scope
  }

  #find(ref: string, scope: Scope): Resource | undefined {
    const [address = '', fragment = ''] = ref.split('#')
    const uri = address === '' ? scope.base : resolveUri(address, scope.base)
    const resource = this.#resources.get(uri ?? '') ?? this.#byReferenceName.get(address)
    if (!resource || fragment === '') return resource
    const inner = isJsonObject(resource.json) ? this.#identify(resource.json, resource.scope) : resource.scope
    const base = uri !== undefined && this.#resources.has(`${uri}#${fragment}`) ? uri : inner.base
    if (!fragment.startsWith('/')) return this.#resources.get(`${base}#${fragment}`)
    let json: Json | undefined = resource.json
    for (const step of fragment.split('/').slice(1).map(unescapeStep))
      json =
        (isJsonObject(json) || Array.isArray(json)) && Object.hasOwn(json, step)
          ? (json as JsonObject)[step]
          : undefined
    return json === undefined
      ? undefined
      : { json, scope: { ...inner, location: `${inner.location}${fragment}` } }
  }
}

function uriOf(json: JsonObject, keywords: readonly string[], scope: Scope): string | undefined {
  const keyword = keywords.find((name) => json[name] !== undefined)
  if (keyword === undefined) return undefined
  const uri = json[keyword]
  if (typeof uri === 'string' && uri.length <= NAME_LENGTH_MAX) return uri
  throw invalid(scope.location, `"${keyword}" must be a string of at most ${NAME_LENGTH_MAX} characters`)
}

function resolveUri(uri: string, base: string): string | undefined {
  return URL.canParse(uri, base) ? new URL(uri, base).href : undefined
}

/** A long location is abbreviated, because it is only for messages. */
function locationBelow(location: string, steps: readonly (string | number)[]): string {
  return location.length > NAME_LENGTH_MAX ? location : `${location}/${steps.map(escapeStep).join('/')}`
}

function escapeStep(step: string | number): string {
  return String(step).slice(0, 100).replaceAll('~', '~0').replaceAll('/', '~1')
}

function unescapeStep(step: string): string {
  let decoded = step
  try {
    decoded = decodeURIComponent(step)
  } catch {
    // A bare % is taken literally.
  }
  return decoded.replaceAll('~1', '/').replaceAll('~0', '~')
}
