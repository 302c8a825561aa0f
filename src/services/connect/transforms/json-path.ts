/** The part of Jayway's JsonPath that configs use: paths of names and indices, and one filter of the root. */

import { excerpt } from '../../../common/errors.ts'
import { JavaRegex } from '../../common/java/regex/java-regex.ts'
import {
  type Data,
  Decimal,
  isStruct,
  logicalTypeOf,
  type Schema,
  type SchemaAndValue,
  Timestamp,
  toPrimitive,
  toText,
} from '../api/index.ts'

/** Undefined if there is no such field. */
type Path = (root: SchemaAndValue) => Data | undefined

/** A field that a comparison needs is missing or null. */
interface Missing {
  readonly path: string
}

type Condition = (root: SchemaAndValue) => boolean | Missing

const STRING = /'((?:[^'\\]|\\.)*)'|"((?:[^"\\]|\\.)*)"/y
const NUMBER = /-?\d{1,100}(?:\.\d{1,100})?(?:[eE][+-]?\d{1,3})?/y
const ORDERS = new Map<string, readonly number[]>([
  ['<', [-1]],
  ['<=', [-1, 0]],
  ['>', [1]],
  ['>=', [0, 1]],
])

function childOf({ schema, value }: SchemaAndValue, step: string | number): SchemaAndValue | undefined {
  let child: Data | undefined
  if (typeof step === 'number') child = Array.isArray(value) ? value.at(step) : undefined
  else if (value instanceof Map) child = value.get(step)
  else if (isStruct(value) && Object.hasOwn(value, step)) child = value[step]
  return child === undefined ? undefined : { schema: schemaOfChild(schema, step), value: child }
}

function schemaOfChild(schema: Schema | null, step: string | number): Schema | null {
  if (schema?.type === 'struct') return schema.fields.find(({ name }) => name === step)?.schema ?? null
  return schema?.type === 'array' ? schema.items : schema?.type === 'map' ? schema.values : null
}

/** As JSON would have it, with every finite number as a Decimal. */
function comparable({ schema, value }: SchemaAndValue): Data {
  if (value instanceof Timestamp)
    return Decimal.from(
      schema && logicalTypeOf(schema) ? (toPrimitive(schema, value) as bigint) : value.toDate().getTime(),
    )
  return typeof value === 'bigint' || Number.isFinite(value) ? Decimal.from(toText(schema, value)) : value
}

export function fieldPath(steps: readonly (string | number)[]): Path {
  return (root) => {
    let current: SchemaAndValue | undefined = root
    for (const step of steps) current = current && childOf(current, step)
    return current && comparable(current)
  }
}

/** As in JsonPath, a number equals its text. */
function isEqual(left: Data, right: Data): boolean {
  if (!(left instanceof Decimal)) return left === (right instanceof Decimal ? String(right) : right)
  if (right instanceof Decimal) return left.compare(right) === 0
  return (
    typeof right === 'string' &&
    /^-?\d{1,100}(\.\d{1,100})?$/.test(right) &&
    isEqual(left, Decimal.from(right))
  )
}

/** NaN for values without an order. */
function compare(left: Data, right: Data): number {
  if (left instanceof Decimal && right instanceof Decimal) return left.compare(right)
  if (typeof left !== 'string' || typeof right !== 'string') return Number.NaN
  return left === right ? 0 : left < right ? -1 : 1
}

/** Evaluates from left to right, until a result differs from `neutral`. */
function chain(conditions: readonly Condition[], neutral: boolean): Condition {
  return (root) => {
    for (const condition of conditions) {
      const result = condition(root)
      if (result !== neutral) return result
    }
    return neutral
  }
}

class Parser {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  path(): Path {
    this.#expect(/[$@]/y, 'a path that starts with $ or @')
    const steps: (string | number)[] = []
    for (let step = this.#step(); step !== undefined; step = this.#step()) steps.push(step)
    return fieldPath(steps)
  }

  filter(): Condition {
    this.#expect(/\$\.?\[\s*\?\s*\(/y, '$[?(')
    const condition = this.#or()
    this.#expect(/\)\s*\]/y, 'an operator (== != < <= > >= =~ in nin && ||) or )]')
    return condition
  }

  end(): void {
    this.#expect(/$/y, 'the end')
  }

  #or(): Condition {
    const conditions = [this.#and()]
    while (this.#accept(/\|\|/y)) conditions.push(this.#and())
    return chain(conditions, false)
  }

  #and(): Condition {
    const conditions = [this.#term()]
    while (this.#accept(/&&/y)) conditions.push(this.#term())
    return chain(conditions, true)
  }

  #term(): Condition {
    if (this.#accept(/!/y)) {
      const condition = this.#term()
      return (root) => {
        const result = condition(root)
        return typeof result === 'boolean' ? !result : result
      }
    }
    if (!this.#accept(/\(/y)) return this.#comparison()
    const condition = this.#or()
    this.#expect(/\)/y, ')')
    return condition
  }

  #comparison(): Condition {
    const start = this.#at
    const path = this.path()
    const missing = { path: this.#text.slice(start, this.#at).trim() }
    const [operator] = this.#accept(/[=!<>]=|=~|[<>]|n?in\b/y) ?? []
    // These ask whether the field is there, so its absence is an answer.
    if (operator === undefined) return (root) => path(root) !== undefined
    if ((operator === '==' || operator === '!=') && this.#accept(/null\b/y))
      return (root) => (path(root) === null) === (operator === '==')

    const test = this.#test(operator)
    return (root) => {
      const value = path(root) ?? null
      return value === null ? missing : test(value)
    }
  }

  #test(operator: string): (value: Data) => boolean {
    if (operator === '=~') {
      const [, source = '', flag] = this.#expect(/\/((?:[^/\\]|\\.)*)\/(i?)/y, '/pattern/')
      const pattern = new JavaRegex(flag ? `(?i)${source}` : source)
      return (value) => [value].flat().some((item) => item !== null && pattern.matches(toText(null, item)))
    }
    if (operator.endsWith('in')) {
      const items = this.#list()
      return (value) => items.some((item) => isEqual(value, item)) === (operator === 'in')
    }

    const literal = this.#literal()
    const orders = ORDERS.get(operator)
    if (orders !== undefined) return (value) => orders.includes(compare(value, literal))
    return (value) => isEqual(value, literal) === (operator === '==')
  }

  #list(): Data[] {
    this.#expect(/\[/y, '[')
    const items = [this.#literal()]
    while (this.#accept(/,/y)) items.push(this.#literal())
    this.#expect(/\]/y, ']')
    return items
  }

  #literal(): Data {
    const [number] = this.#accept(NUMBER) ?? []
    if (number !== undefined) return Decimal.from(number)
    return (
      this.#string() ?? this.#expect(/true\b|false\b/y, 'a string, a number, true or false')[0] === 'true'
    )
  }

  #step(): string | number | undefined {
    const [, name] = this.#accept(/\.([\p{L}\p{N}_-]+)/uy) ?? []
    if (name !== undefined || !this.#accept(/\[/y)) return name
    const step = this.#string() ?? Number(this.#expect(/-?\d+/y, 'a quoted name or an index')[0])
    this.#expect(/\]/y, ']')
    return step
  }

  #string(): string | undefined {
    const [, single, double] = this.#accept(STRING) ?? []
    const text = single ?? double
    if (text !== undefined && /\\[^\\'"]/.test(text.replaceAll('\\\\', '')))
      throw new Error('only quotes and backslashes can be escaped')
    return text?.replace(/\\(.)/g, '$1')
  }

  #accept(pattern: RegExp): RegExpExecArray | null {
    while (/\s/.test(this.#text[this.#at] ?? '')) this.#at++
    pattern.lastIndex = this.#at
    const match = pattern.exec(this.#text)
    if (match !== null) this.#at = pattern.lastIndex
    return match
  }

  #expect(pattern: RegExp, what: string): RegExpExecArray {
    const match = this.#accept(pattern)
    if (match === null) throw new Error(`expected ${what} at ${excerpt(this.#text.slice(this.#at))}`)
    return match
  }
}

/** Such as `$.a['b'][0]`. */
export function compilePath(text: string): Path {
  const parser = new Parser(text)
  const path = parser.path()
  parser.end()
  return path
}

/** Such as `$[?(@.amount < 42 && @.unit in ['kg', 'g'])]`. */
export function compileCondition(text: string): Condition {
  const parser = new Parser(text)
  const condition = parser.filter()
  parser.end()
  return condition
}
