/** Builds, from an API's schema alone, the largest requests that its budget admits. */
import { requestBudget } from '../../../src/broker/requests/request-budgets.ts'
import { isPresent } from '../../../src/protocol/codec/shape.ts'
import { protocolLimits } from '../../../src/protocol/limits.ts'
import type { Field, Fields } from '../../../src/protocol/schema/field.ts'
import type { Api } from '../../../src/protocol/schema/message.ts'

export interface Topic {
  readonly name: string
  readonly id: string
}

/**
 * - `repeated`: every entry names the same partition of an existing topic.
 * - `distinct`: every entry has a name of its own, of the longest length that a topic may have.
 * - `longest`: every name has the longest length that the protocol allows, and differs only at its end.
 */
export const namings = ['repeated', 'distinct', 'longest'] as const
export type Naming = (typeof namings)[number]

export interface Shape {
  readonly api: Api
  readonly version: number
  /** The path to the list that is long. The lists around it have one entry, and so have all others. */
  readonly list: string
  readonly naming: Naming
}

const NAME_LENGTH = { distinct: 249, longest: protocolLimits.stringSizeBytesMax }
const TOPIC_RESOURCE = 2
const GROUP_RESOURCE = 32
/** Values that take a request past its handler's first checks. Other numbers are 0, or the entry's index. */
const VALUES: Readonly<Record<string, unknown>> = {
  acks: 1,
  replicaId: -1,
  generationIdOrMemberEpoch: -1,
  sessionEpoch: -1,
  currentLeaderEpoch: -1,
  lastFetchedEpoch: -1,
  timeoutMs: 10_000,
  sessionTimeoutMs: 10_000,
  rebalanceTimeoutMs: 1_000,
  maxBytes: 1_000_000,
  partitionMaxBytes: 1_000_000,
  numPartitions: 1,
  replicationFactor: 1,
  groupInstanceId: null,
  instanceId: null,
  serverAssignor: null,
  subscribedTopicRegex: null,
  // Ten thousand new topics are within every limit, but would take the test's whole time.
  allowAutoTopicCreation: false,
}
const INDEX = /^(partition|partitions|index|partitionIndex|partitionIndexes|partitionId)$/

/** The path of every array in the request, or one empty path if it has none. */
export function listsOf(api: Api, version: number): string[] {
  const walk = (fields: Fields, prefix: string): string[] =>
    Object.entries(fields).flatMap(([name, field]) => {
      if (!isPresent(field, version)) return []
      const inner = walk((field.element ?? field).fields ?? {}, `${prefix}${name}.`)
      return field.kind === 'array' ? [`${prefix}${name}`, ...inner] : inner
    })
  const lists = walk(api.request.fields, '')
  return lists.length === 0 ? [''] : lists
}

/** Builds one request, and adds up what the broker's reader will charge for it. */
class Builder {
  readonly cost = { elements: 0, copiedBytes: 0, longNameBytes: 0 }
  readonly #shape: Shape
  readonly #topic: Topic
  readonly #length: number

  constructor(shape: Shape, topic: Topic, length: number) {
    this.#shape = shape
    this.#topic = topic
    this.#length = length
  }

  struct(fields: Fields, prefix: string, index: number, outerNameLength: number): Record<string, unknown> {
    const struct: Record<string, unknown> = {}
    let nameLength = outerNameLength
    for (const name in fields) {
      const field = fields[name] as Field
      if (!isPresent(field, this.#shape.version)) continue
      const value = this.#value(name, field, prefix, index, nameLength)
      const isName = field.kind === 'string' && field.options.tag === undefined
      if (isName && typeof value === 'string') nameLength += value.length
      struct[name] = value
    }
    return struct
  }

  #value(name: string, field: Field, prefix: string, index: number, nameLength: number): unknown {
    const { naming } = this.#shape
    if (name in VALUES) return VALUES[name]
    switch (field.kind) {
      case 'array':
        return this.#array(name, field.element as Field, prefix, nameLength)
      case 'struct':
        return this.struct(field.fields ?? {}, `${prefix}${name}.`, index, nameLength)
      case 'string':
        return this.#string(index)
      case 'uuid':
        return naming === 'repeated' || index === 0 ? this.#topic.id : `${String(index).padStart(21, 'B')}A`
      case 'bytes':
      case 'records':
        return Buffer.alloc(0)
      case 'bool':
        return true
      case 'int64':
        return 0n
      default:
        // A group has configs whether or not it exists.
        if (name === 'resourceType') return naming === 'repeated' ? TOPIC_RESOURCE : GROUP_RESOURCE
        return naming !== 'repeated' && INDEX.test(name) ? index : 0
    }
  }

  #array(name: string, element: Field, prefix: string, nameLength: number): unknown[] {
    const length = prefix + name === this.#shape.list ? this.#length : 1
    this.cost.elements += length
    this.#chargeName(nameLength, length)
    return Array.from({ length }, (_, index) => this.#value(name, element, prefix, index, nameLength))
  }

  #string(index: number): string {
    const { naming } = this.#shape
    const text = naming === 'repeated' ? this.#topic.name : String(index).padStart(NAME_LENGTH[naming], 'n')
    this.cost.copiedBytes += text.length
    this.#chargeName(text.length, 1)
    return text
  }

  #chargeName(length: number, uses: number): void {
    this.cost.longNameBytes += Math.max(0, length - protocolLimits.ordinaryNameBytes) * uses
  }
}

export function requestOf(shape: Shape, topic: Topic, length: number): Record<string, unknown> {
  return new Builder(shape, topic, length).struct(shape.api.request.fields, '', 0, 0)
}

/** The longest that the shape's list can be within the budget. Each entry adds the same cost. */
export function longestLength(shape: Shape, topic: Topic): number {
  const costOf = (length: number): Builder['cost'] => {
    const builder = new Builder(shape, topic, length)
    builder.struct(shape.api.request.fields, '', 0, 0)
    return builder.cost
  }
  const budget = requestBudget(shape.api)
  const base = costOf(0)
  const withOne = costOf(1)
  const lengths = (['elements', 'copiedBytes', 'longNameBytes'] as const)
    .filter((kind) => withOne[kind] > base[kind])
    .map((kind) => Math.floor((budget[kind] - base[kind]) / (withOne[kind] - base[kind])))
  return Math.min(budget.arrayLength, ...lengths)
}
