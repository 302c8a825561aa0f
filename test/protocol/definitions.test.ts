/**
 * Compares every schema with Kafka's message definition: field order, types, versions, nullability, tags,
 * defaults, ignorable fields and flexible versions.
 */
import { describe, expect, test } from 'vitest'
import { defaultOf } from '../../src/protocol/codec/defaults.ts'
import { isNullable, isPresent } from '../../src/protocol/codec/shape.ts'
import { allApis, retiredApis } from '../../src/protocol/messages/index.ts'
import type { Field, Fields } from '../../src/protocol/schema/field.ts'
import type { Message } from '../../src/protocol/schema/message.ts'
import { ZERO_UUID } from '../../src/protocol/uuid.ts'
import { allOtherMessages } from './all-messages.ts'
import { type FieldFact, type MessageFact, readFacts } from './golden-files.ts'

const facts = readFacts()

/** The normalized form in which fields are compared. */
interface Described {
  readonly name: string
  readonly type: unknown
  readonly versions: readonly number[]
  readonly nullableVersions: readonly number[]
  readonly tag: number | null
  readonly default: unknown
  readonly ignorable: boolean
  readonly flexible: boolean
}

/** Expands a range such as `"3+"`, `"0-14"` or `"none"` to the message's versions. */
function versionsIn(range: string | undefined, all: readonly number[]): number[] {
  if (range === undefined || range === 'none') return []
  const match = /^(\d+)(\+|-(\d+))?$/.exec(range)
  if (match === null) throw new Error(`no range: ${range}`)
  const min = Number(match[1])
  const max = match[2] === '+' ? Number.POSITIVE_INFINITY : Number(match[3] ?? min)
  return all.filter((version) => version >= min && version <= max)
}

function rangeOf(range: string): number[] {
  return versionsIn(
    range,
    Array.from({ length: 100 }, (_, version) => version),
  )
}

class FactReader {
  readonly #all: readonly number[]
  readonly #structs: ReadonlyMap<string, readonly FieldFact[]>

  constructor(message: MessageFact) {
    this.#all = rangeOf(message.validVersions)
    this.#structs = new Map((message.commonStructs ?? []).map(({ name, fields }) => [name, fields]))
  }

  fields(fields: readonly FieldFact[]): Described[] {
    return fields.map((field) => this.#field(field))
  }

  #field(field: FieldFact): Described {
    const versions = versionsIn(field.versions ?? field.taggedVersions, this.#all)
    return {
      name: field.name.charAt(0).toLowerCase() + field.name.slice(1),
      type: this.#type(field),
      versions,
      nullableVersions: versionsIn(field.nullableVersions, versions),
      tag: field.tag ?? null,
      default: this.#default(field),
      ignorable: field.ignorable === true,
      flexible: field.flexibleVersions !== 'none',
    }
  }

  #type(field: FieldFact): unknown {
    const isArray = field.type.startsWith('[]')
    const name = isArray ? field.type.slice(2) : field.type
    const structFields = field.fields ?? this.#structs.get(name)
    const type = structFields === undefined ? name : this.fields(structFields)
    return isArray ? [type] : type
  }

  #default(field: FieldFact): unknown {
    // The string "null" is a null default. A JSON null means no default, as Kafka's output shows.
    const text = (field.default ?? undefined) === undefined ? undefined : String(field.default)
    if (text === 'null') return null
    if (field.type.startsWith('[]')) return []
    switch (field.type) {
      case 'bool':
        return text === 'true'
      case 'int64':
        return BigInt(text ?? 0)
      case 'string':
        return text ?? ''
      case 'uuid':
        return text ?? ZERO_UUID
      case 'bytes':
      case 'records':
        return Buffer.alloc(0)
      default:
        return /^[A-Z]/.test(field.type) ? 'struct of defaults' : Number(text ?? 0)
    }
  }
}

function describeFields(fields: Fields, versions: readonly number[]): Described[] {
  return Object.entries(fields).map(([name, field]) => {
    const present = versions.filter((version) => isPresent(field, version))
    const value = defaultOf(field)
    return {
      name,
      type: describeType(field, versions),
      versions: present,
      nullableVersions: present.filter((version) => isNullable(field, version)),
      tag: field.options.tag ?? null,
      default: field.kind === 'struct' && value !== null ? 'struct of defaults' : value,
      ignorable: field.options.ignorable === true,
      flexible: field.options.flexible !== false,
    }
  })
}

function describeType(field: Field, versions: readonly number[]): unknown {
  if (field.kind === 'struct') return describeFields(field.fields ?? {}, versions)
  if (field.kind === 'array' && field.element !== undefined) return [describeType(field.element, versions)]
  return field.kind
}

const messages = new Map<string, Message>(
  [...allApis.flatMap((api) => [api.request, api.response]), ...allOtherMessages].map((message) => [
    message.name,
    message,
  ]),
)

function versionsOf(message: Message): number[] {
  return rangeOf(`${message.versions.min}-${message.versions.max}`)
}

describe('every message matches its Kafka 4.4 definition', () => {
  const live = facts.filter((fact) => fact.validVersions !== 'none')

  test('has a schema for every definition', () => {
    expect(facts.length).toBe(286)
    expect([...messages.keys()].sort()).toEqual(live.map((fact) => fact.name).sort())
  })

  test.each(live.map((fact) => [fact.name, fact] as const))('%s', (name, fact) => {
    const message = messages.get(name)
    if (message === undefined) throw new Error(`no schema for ${name}`)
    const versions = versionsOf(message)
    expect(versions).toEqual(rangeOf(fact.validVersions))
    expect(describeFields(message.fields, versions)).toEqual(new FactReader(fact).fields(fact.fields ?? []))
    const flexible = versions.filter(
      (version) => message.flexibleSince !== null && version >= message.flexibleSince,
    )
    expect(flexible).toEqual(versionsIn(fact.flexibleVersions, versions))
  })
})

describe('every API matches its Kafka 4.4 definition', () => {
  const requests = facts.filter((fact) => fact.type === 'request')

  test('keys, names, listeners and unreleased versions', () => {
    const expected = requests
      .filter((fact) => fact.validVersions !== 'none')
      .map((fact) => ({
        key: fact.apiKey,
        name: fact.name.replace(/Request$/, ''),
        listeners: [...(fact.listeners ?? [])].sort(),
        latestVersionUnstable: fact.latestVersionUnstable === true,
      }))
    const ours = allApis.map((api) => ({
      key: api.key,
      name: api.name,
      listeners: [...api.listeners].sort(),
      latestVersionUnstable: api.latestVersionUnstable,
    }))
    const byKey = (a: { key?: number | undefined }, b: { key?: number | undefined }) =>
      Number(a.key) - Number(b.key)
    expect(ours.sort(byKey)).toEqual(expected.sort(byKey))
  })

  test('removed APIs', () => {
    const dead = requests
      .filter((fact) => fact.validVersions === 'none')
      .map((fact) => ({ key: fact.apiKey, name: fact.name.replace(/Request$/, '') }))
    expect([...retiredApis].sort((a, b) => a.key - b.key)).toEqual(
      dead.sort((a, b) => Number(a.key) - Number(b.key)),
    )
  })
})
