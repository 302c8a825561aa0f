/**
 * Generates a request from its schema. Every field gets an ordinary value, except at most one that gets an edge value,
 * so a difference points to its cause.
 *
 * The same seed makes the same choices for both brokers. Only the ids that each broker assigned differ.
 */
import { defaultOf } from '../../src/protocol/codec/defaults.ts'
import { isNullable, isPresent } from '../../src/protocol/codec/shape.ts'
import type { Field, Fields } from '../../src/protocol/schema/field.ts'
import { type Api, isFlexible } from '../../src/protocol/schema/message.ts'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'
import { profileOf } from './profiles.ts'
import type { Session } from './session.ts'
import { commonFields, edgesByType, type Values } from './values.ts'
import type { Request, Struct } from './wire.ts'

const EDGE_SHARE = 0.6
/** A transaction takes several valid requests in a row. */
const TRANSACTIONAL_EDGE_SHARE = 0.3
const DUPLICATE_SHARE = 0.3
const UNKNOWN_TAG = { tag: 99, data: Buffer.from('ignored') }

export interface GeneratedRequest extends Request {
  /** Path of the field with the edge value, such as `topics.partitions.fetchOffset`. */
  readonly edge: string | null
}

export function generateRequest(api: Api, version: number, session: Session, seed: number): GeneratedRequest {
  const ordinary = new Generator(api, version, session, seed, -1)
  const request = ordinary.request()
  const random = new SeededRandom(seed, 'edge')
  if (ordinary.sites === 0 || !random.chance(session.isTransactional ? TRANSACTIONAL_EDGE_SHARE : EDGE_SHARE))
    return request
  return new Generator(api, version, session, seed, random.below(ordinary.sites)).request()
}

class Generator {
  /** How many places for an edge value have been passed. */
  sites = 0
  readonly #api: Api
  readonly #version: number
  readonly #session: Session
  readonly #random: SeededRandom
  readonly #edgeSite: number
  #edge: string | null = null
  /** The structs that are being generated, outermost first. */
  readonly #open: Struct[] = []

  constructor(api: Api, version: number, session: Session, seed: number, edgeSite: number) {
    this.#api = api
    this.#version = version
    this.#session = session
    this.#random = new SeededRandom(seed)
    this.#edgeSite = edgeSite
  }

  request(): GeneratedRequest {
    const body = this.#struct(this.#api.request.fields, '', null)
    if (isFlexible(this.#api, this.#version) && this.#isEdge('unknown tag'))
      body._unknownTaggedFields = [UNKNOWN_TAG]
    return { api: this.#api, version: this.#version, body, edge: this.#edge }
  }

  #struct(fields: Fields, path: string, position: number | null): Struct {
    const siblings: Struct = {}
    this.#open.push(siblings)
    for (const [name, field] of Object.entries(fields))
      if (isPresent(field, this.#version))
        siblings[name] = this.#value(field, path === '' ? name : `${path}.${name}`, siblings, position)
    this.#open.pop()
    return siblings
  }

  #value(field: Field, path: string, siblings: Struct, position: number | null): unknown {
    const values = this.#valuesFor(path, siblings)
    const nulls = isNullable(field, this.#version) ? [null] : []
    if (values === undefined && field.element !== undefined) return this.#array(field.element, path, nulls)
    if (values === undefined && field.fields !== undefined) return this.#struct(field.fields, path, position)

    const ordinary = values?.ordinary ?? (field.kind === 'bool' ? [false, true] : [defaultOf(field)])
    const edges = [...(values?.edge ?? edgesByType[field.kind] ?? []), ...nulls]
    if (edges.length > 0 && this.#isEdge(path)) return this.#random.pick(edges)
    return values?.isKey && position !== null
      ? ordinary[position % ordinary.length]
      : this.#random.pick(ordinary)
  }

  /** One or two distinct elements. The edge cases are none, a duplicate and null. */
  #array(element: Field, path: string, nulls: readonly null[]): unknown {
    const first = this.#random.below(1_000)
    const elementPath = element.kind === 'struct' ? path : `${path}[]`
    const { neverRepeat = [], singleElement = [] } = profileOf(this.#api)
    const length = this.#random.pick(singleElement.includes(path) ? [1] : [1, 1, 2])
    const elements = Array.from({ length }, (_, index) =>
      this.#value(element, elementPath, {}, first + index),
    )
    const mayRepeat =
      this.#random.chance(DUPLICATE_SHARE) && ![...neverRepeat, ...singleElement].includes(path)
    if (mayRepeat && this.#isEdge(`duplicate in ${path}`)) return [...elements, elements[0]]
    return this.#isEdge(path) ? this.#random.pick([[], ...nulls]) : elements
  }

  /** The API's profile wins over the common fields, and a longer path over a shorter one. */
  #valuesFor(path: string, siblings: Struct): Values | undefined {
    const suffixes = path.split('.').map((_, index, names) => names.slice(index).join('.'))
    for (const table of [profileOf(this.#api).fields ?? {}, commonFields]) {
      const source = suffixes.map((suffix) => table[suffix]).find((found) => found !== undefined)
      if (source !== undefined)
        return source({
          session: this.#session,
          random: this.#random,
          version: this.#version,
          siblings,
          enclosing: Object.assign({}, ...this.#open),
        })
    }
    return undefined
  }

  #isEdge(path: string): boolean {
    if (this.sites++ !== this.#edgeSite) return false
    this.#edge = path
    return true
  }
}
