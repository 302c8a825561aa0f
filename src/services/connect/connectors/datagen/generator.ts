/** Compiles an Avro schema with the `arg.properties` of Confluent's Avro Random Generator into a function that generates datums. */
import { messageOf } from '../../../../common/errors.ts'
import { randomUuidBytes } from '../../../../runtime/random.ts'
import { type Datum, JsonReader, wrap } from '../../../../serde/avro/datum.ts'
import { logicalTypeOf } from '../../../../serde/avro/logical-types.ts'
import type { AvroType, RecordType, UnionType } from '../../../../serde/avro/types.ts'
import { isJsonObject, type Json, JsonNumber, type JsonObject, printJson } from '../../../../serde/json.ts'
import { Decimal } from '../../../../serde/values.ts'
import { WorkBudget } from '../../../../serde/work-budget.ts'
import { type Domain, type Draw, INTS, inRange, iterating, LONGS, REALS, readBounds } from './numbers.ts'
import { textPattern } from './text-pattern.ts'

/** The most values, characters and bytes in a record. */
export const RECORD_SIZE_MAX = 100_000
const REGEX_LENGTH_MAX = 1_000
const ANNOTATION = 'arg.properties'
const LENGTHS: Domain = { ...INTS, min: 0n }
const DAY_MS = 86_400_000
const LETTERS = [...'abcdefghijklmnopqrstuvwxyz']
const UNITS_PER_MS = { millis: 1n, micros: 1_000n, nanos: 1_000_000n }

type Generate<Result = Datum> = (draw: Draw) => Result
type Annotated = Exclude<AvroType, UnionType>

/** Where a type is in the schema. */
interface Place {
  readonly path: string
  /** How often a record can hold it, because of the arrays and maps around it. */
  readonly copies: number
  readonly records: readonly RecordType[]
}

const NUMERIC = ['range', 'iteration']
const AFFIXES = ['prefix', 'suffix']
/** Each type also takes `options`. */
const ANNOTATIONS: Partial<Record<AvroType['kind'] | 'decimal', readonly string[]>> = {
  boolean: ['odds'],
  int: NUMERIC,
  long: NUMERIC,
  float: NUMERIC,
  double: NUMERIC,
  decimal: NUMERIC,
  bytes: ['length'],
  string: ['length', 'regex', 'iteration', ...AFFIXES],
  array: ['length'],
  map: ['length', 'keys'],
}

class GeneratorError extends Error {}

function annotationsOf(type: Annotated): JsonObject {
  const annotations = type.properties[ANNOTATION] ?? {}
  if (!isJsonObject(annotations)) throw new Error(`${ANNOTATION} must be an object`)

  const kind = logicalTypeOf(type)?.kind === 'decimal' ? 'decimal' : type.kind
  const supported = ['options', ...(ANNOTATIONS[kind] ?? [])]
  const names = Object.keys(annotations)
  const unknown = names.find((name) => !supported.includes(name))
  if (unknown !== undefined)
    throw new Error(`${unknown} is not supported for the type ${kind}, which takes ${supported.join(', ')}`)

  const rules = names.filter((name) => !AFFIXES.includes(name) && name !== 'keys')
  if (rules.length > 1) throw new Error(`${rules.join(' and ')} cannot be combined`)
  return annotations
}

function numbers({ range, iteration }: JsonObject, domain: Domain): Generate<bigint> {
  return iteration === undefined ? inRange(range ?? {}, domain) : iterating(iteration, domain)
}

/** Undefined unless the type is a date or a time. */
function currentTime({ properties: { logicalType } }: Annotated): Generate<bigint> | undefined {
  if (logicalType === 'date') return ({ nowMs }) => BigInt(Math.floor(nowMs / DAY_MS))
  const [, kind, unit] = /(time|timestamp)-(millis|micros|nanos)$/.exec(String(logicalType)) ?? []
  if (kind === undefined) return undefined
  const factor = UNITS_PER_MS[unit as keyof typeof UNITS_PER_MS]
  return ({ nowMs }) => BigInt(Math.floor(kind === 'time' ? nowMs % DAY_MS : nowMs)) * factor
}

function booleans({ odds }: JsonObject): Generate {
  const probability = odds === undefined ? 0.5 : Number(printJson(odds))
  if (!(probability >= 0 && probability <= 1)) throw new Error('odds must be a number from 0 to 1')
  return ({ random }) => random.chance(probability)
}

function lengthsOf({ length = {} }: JsonObject): { max: number; next: Generate<number> } {
  const isFixed = length instanceof JsonNumber
  const given = readBounds('length', isFixed ? { min: length } : length, ['min', 'max'], LENGTHS)
  const min = Number(given.min ?? (given.max === undefined ? 8 : 0))
  const max = isFixed ? min + 1 : Number(given.max ?? min + 8)
  if (min >= max) throw new Error('length.min must be less than length.max')
  return { max: max - 1, next: ({ random }) => min + random.below(max - min) }
}

const uuids: Generate<string> = ({ random }) =>
  randomUuidBytes(random)
    .toString('hex')
    .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')

class Compiler {
  size = 0

  compile(type: AvroType, place: Place): Generate {
    try {
      this.#reserve(1, place)
      if (type.kind === 'union') return this.#union(type, place)
      const annotations = annotationsOf(type)
      if (type.kind === 'string') return this.#string(type, annotations, place)
      if (annotations.options !== undefined) return this.#options(type, annotations.options, place)
      return this.#value(type, annotations, place)
    } catch (error) {
      if (error instanceof GeneratorError) throw error
      throw new GeneratorError(`cannot generate ${place.path}: ${messageOf(error)}`)
    }
  }

  #reserve(size: number, { copies }: Place): void {
    this.size += size * copies
    if (this.size > RECORD_SIZE_MAX)
      throw new Error(`a record could exceed ${RECORD_SIZE_MAX} values and characters; lower the lengths`)
  }

  #value(type: Annotated, annotations: JsonObject, place: Place): Generate {
    const isPlain = Object.keys(annotations).length === 0
    switch (type.kind) {
      case 'boolean':
        return booleans(annotations)
      case 'int':
      case 'long': {
        const domain = type.kind === 'int' ? INTS : LONGS
        const next = (isPlain ? currentTime(type) : undefined) ?? numbers(annotations, domain)
        return type.kind === 'int' ? (draw) => Number(next(draw)) : next
      }
      case 'float':
      case 'double': {
        const next = numbers(annotations, isPlain ? { ...REALS, min: 0n, max: 10n ** 9n } : REALS)
        return (draw) => new Decimal(next(draw), REALS.scale).toNumber()
      }
      case 'bytes':
      case 'fixed':
        return this.#bytes(type, annotations, place)
      case 'enum': {
        const symbols = [...type.symbols]
        if (symbols.length === 0) throw new Error('the enum has no symbols')
        return ({ random }) => random.pick(symbols)
      }
      case 'array':
        return this.#repeated(annotations, place, (inner) => this.compile(type.items, inner))
      case 'map': {
        const keyType: AvroType = { kind: 'string', properties: { [ANNOTATION]: annotations.keys ?? {} } }
        const entries = this.#repeated(annotations, place, (inner) => {
          const key = this.compile(keyType, inner)
          const value = this.compile(type.values, inner)
          return (draw) => [key(draw), value(draw)]
        })
        return (draw) => Object.fromEntries(entries(draw))
      }
      case 'record':
        return this.#record(type, place)
      default:
        return () => null
    }
  }

  #options(type: AvroType, options: Json, place: Place): Generate {
    if (!Array.isArray(options) || options.length === 0)
      throw new Error('options must be a list of values; a file of options is not supported')
    const longest = options.reduce<number>((max, option) => Math.max(max, printJson(option).length), 0)
    this.#reserve(longest, place)

    const reader = new JsonReader(new WorkBudget(), 'default')
    const datums = options.map((option) => reader.read(type, option))
    return ({ random }) => datums[random.below(datums.length)] as Datum
  }

  #string(type: Annotated, annotations: JsonObject, place: Place): Generate {
    const { prefix = '', suffix = '' } = annotations
    if (typeof prefix !== 'string' || typeof suffix !== 'string')
      throw new Error('prefix and suffix must be strings')
    this.#reserve(prefix.length + suffix.length, place)

    const text = this.#text(type, annotations, place)
    return (draw) => `${prefix}${text(draw)}${suffix}`
  }

  #text(type: Annotated, annotations: JsonObject, place: Place): Generate {
    const { options, iteration, regex, length } = annotations
    if (options !== undefined) return this.#options(type, options, place)
    if (iteration !== undefined) return iterating(iteration, LONGS)
    if (regex !== undefined) {
      if (typeof regex !== 'string' || regex.length > REGEX_LENGTH_MAX)
        throw new Error(`regex must be a string of at most ${REGEX_LENGTH_MAX} characters`)
      const pattern = textPattern(regex)
      this.#reserve(pattern.size, place)
      return ({ random }) => pattern.generate(random)
    }
    if (length === undefined && type.properties.logicalType === 'uuid') return uuids

    const { max, next } = lengthsOf(annotations)
    this.#reserve(max, place)
    return (draw) => Array.from({ length: next(draw) }, () => draw.random.pick(LETTERS)).join('')
  }

  #bytes(type: Annotated, annotations: JsonObject, place: Place): Generate {
    const fixedBytes = type.kind === 'fixed' ? type.size : undefined
    const logical = logicalTypeOf(type)
    if (logical?.kind === 'decimal') {
      const { precision, scale } = logical
      this.#reserve(fixedBytes ?? precision, place)
      const max = 10n ** BigInt(precision)
      const next = numbers(annotations, { min: 1n - max, max, scale })
      return (draw) => new Decimal(next(draw), scale).toBytes(fixedBytes)
    }

    const { max, next } = lengthsOf(annotations)
    this.#reserve(fixedBytes ?? max, place)
    return (draw) => draw.random.bytes(fixedBytes ?? next(draw))
  }

  #repeated<Item>(
    annotations: JsonObject,
    place: Place,
    compileItem: (inner: Place) => Generate<Item>,
  ): Generate<Item[]> {
    const { max, next } = lengthsOf(annotations)
    const item = compileItem({ ...place, path: `${place.path}[]`, copies: place.copies * Math.max(1, max) })
    return (draw) => Array.from({ length: next(draw) }, () => item(draw))
  }

  #union(type: UnionType, place: Place): Generate {
    const branches = [...type.branches.values()].map((branch): Generate => {
      const generate = this.compile(branch, place)
      return (draw) => wrap(branch, generate(draw))
    })
    if (branches.length === 0) throw new Error('the union has no branches')
    return (draw) => draw.random.pick(branches)(draw)
  }

  #record(type: RecordType, place: Place): Generate {
    if (place.records.includes(type)) throw new Error('a Connect schema cannot be recursive')
    const records = [...place.records, type]
    const fields = [...type.fields.values()].map(({ name, key, type: fieldType, properties }) => {
      if (properties[ANNOTATION] !== undefined)
        throw new Error(`the ${ANNOTATION} of the field ${name} belong inside its type`)
      return { key, generate: this.compile(fieldType, { ...place, path: `${place.path}.${name}`, records }) }
    })
    return (draw) => Object.fromEntries(fields.map(({ key, generate }) => [key, generate(draw)]))
  }
}

/** `size` is the most values and characters that a record can have. */
export function compileGenerator(type: RecordType): { readonly size: number; readonly generate: Generate } {
  const compiler = new Compiler()
  const generate = compiler.compile(type, { path: type.fullName, copies: 1, records: [] })
  return { size: compiler.size, generate }
}
