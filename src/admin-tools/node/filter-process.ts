/** The entry point of a process that evaluates one CEL filter. `filter.ts` starts it. */

import { createContext, Script } from 'node:vm'
import { Environment } from '@marcbachmann/cel-js'
import { parseJsonValue } from '../../serde/json-values.ts'
import { parseIso } from '../../serde/readable/times.ts'
import { Decimal, Timestamp } from '../../serde/values.ts'
import type { FilterBatch, FilterReply, FilterRequest } from './filter-messages.ts'
import { filterLimits } from './filter-messages.ts'
import { startMemoryGuard } from './memory-guard.ts'

type Predicate = (variables: object) => unknown

const ARITHMETIC: Readonly<Record<string, (a: number, b: number) => number>> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '%': (a, b) => a % b,
}
const COMPARISONS: Readonly<Record<string, (a: bigint, b: bigint) => boolean>> = {
  '<': (a, b) => a < b,
  '<=': (a, b) => a <= b,
  '>': (a, b) => a > b,
  '>=': (a, b) => a >= b,
}
const TIMESTAMP = 'google.protobuf.Timestamp'
const MAY_BE_JSON = /^\s*([[{"]|-?\d[\d.eE+-]*\s*$|(true|false|null)\s*$)/
const MAY_EXCEED_DOUBLE = /\d{16}/

function createEnvironment(keyType: 'dyn' | 'string'): Environment {
  const environment = new Environment({ enableOptionalTypes: true, homogeneousAggregateLiterals: false })
    .registerVariable('key', keyType)
    .registerVariable('value', 'dyn')
    .registerVariable('text', 'string')
    .registerVariable('headers', 'map')
    .registerVariable('partition', 'int')
    .registerVariable('offset', 'int')
    .registerVariable('timestamp', TIMESTAMP)
  // JSON numbers are doubles in CEL, which would refuse `value.count % 2`.
  for (const [operator, apply] of Object.entries(ARITHMETIC))
    environment
      .registerOperator(`double ${operator} int`, (a: number, b: bigint) => apply(a, Number(b)))
      .registerOperator(`int ${operator} double: double`, (a: bigint, b: number) => apply(Number(a), b))

  // Times are strings in JSON, so CEL would refuse `value.placed > timestamp(…)`.
  for (const [operator, apply] of Object.entries(COMPARISONS))
    environment
      .registerOperator(`string ${operator} ${TIMESTAMP}`, (a: string, b: Date) =>
        apply(nanosOf(a), nanosOf(b)),
      )
      .registerOperator(`${TIMESTAMP} ${operator} string`, (a: Date, b: string) =>
        apply(nanosOf(a), nanosOf(b)),
      )
  // The text 131337 is parsed as a number, although its producer may have meant a string.
  environment
    .registerOperator('double == string', (a: number, b: string) => String(a) === b)
    .registerOperator('int == string', (a: bigint, b: string) => String(a) === b)
  // The library derives the other order and `!=` from this.
  return environment.registerOperator(
    `string == ${TIMESTAMP}`,
    (a: string, b: Date) => nanosOf(a) === nanosOf(b),
  )
}

/** A date, and a time without an offset, count as UTC. */
function nanosOf(time: string | Date): bigint {
  if (time instanceof Date) return Timestamp.from(time).epochNanos
  if (!time.includes(':')) return parseIso('date', time)
  return parseIso(/(Z|[+-][\d:]{2,5})$/.test(time) ? 'instant' : 'local', time)
}

function withoutDecimals(value: unknown): unknown {
  if (value instanceof Decimal) return value.toNumber()
  if (Array.isArray(value)) return value.map(withoutDecimals)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withoutDecimals(item)]))
}

/** JSON is parsed, with exact 64-bit integers. Anything else stays a string. */
function contentOf(text: string | null | undefined): unknown {
  if (typeof text !== 'string' || !MAY_BE_JSON.test(text)) return text ?? null
  try {
    return MAY_EXCEED_DOUBLE.test(text) ? withoutDecimals(parseJsonValue(text)) : JSON.parse(text)
  } catch {
    // It only starts like JSON.
    return text
  }
}

function evaluate(predicate: Predicate, batch: FilterBatch): FilterReply {
  const result = { matches: [] as number[], failedCount: 0, firstFailure: null as string | null }
  let index = 0
  let value: unknown
  // Getters, so that only what the filter reads is parsed.
  const variables = {
    partition: BigInt(batch.partition),
    get offset() {
      return BigInt(batch.offsets[index] ?? 0)
    },
    get timestamp() {
      return new Date(batch.timestampsMs[index] ?? 0)
    },
    get key() {
      const key = contentOf(batch.keys[index])
      return usesKeyAsText && (typeof key === 'number' || typeof key === 'bigint') ? batch.keys[index] : key
    },
    get value() {
      return (value ??= contentOf(batch.values[index]))
    },
    get text() {
      return batch.values[index] ?? ''
    },
    get headers() {
      return new Map(batch.headers[index])
    },
  }
  for (; index < batch.offsets.length; index++, value = undefined) {
    try {
      const verdict = predicate(variables)
      if (typeof verdict !== 'boolean') throw new Error('the result is not true or false')
      if (verdict) result.matches.push(index)
    } catch (error) {
      result.failedCount++
      result.firstFailure ??= summaryOf(error)
    }
  }
  return result
}

function summaryOf(error: unknown): string {
  const { summary, message } = error as Error & { summary?: string }
  return (summary ?? message).slice(0, filterLimits.errorLengthMax)
}

function compile(source: string): Predicate {
  usesKeyAsText = createEnvironment('string').parse(source).check().error === undefined
  const parsed = createEnvironment('dyn').parse(source)
  const { error, type } = parsed.check()
  if (error !== undefined) throw error
  if (type !== 'bool' && type !== 'dyn') throw new Error(`its result is of type ${type}, not true or false`)
  return parsed
}

let predicate: Predicate = () => false
/** The filter is valid for a key that is a string, as `key.startsWith("13")` is, and `key > 5` is not. */
let usesKeyAsText = false
// The script's timeout interrupts any JavaScript, also if the parent has died and cannot kill this process.
const sandbox = createContext({ work: null })
const runWork = new Script('work()')

function respond(request: FilterRequest): FilterReply {
  try {
    if ('source' in request) {
      predicate = compile(request.source)
      return { matches: [], failedCount: 0, firstFailure: null }
    }
    sandbox.work = () => evaluate(predicate, request)
    return runWork.runInContext(sandbox, { timeout: filterLimits.batchTimeoutMs }) as FilterReply
  } catch (error) {
    if ('source' in request) return { error: `The filter is invalid: ${summaryOf(error)}` }
    return {
      error: `The filter took more than ${filterLimits.batchTimeoutMs} ms for one batch. Simplify it.`,
    }
  }
}

// A filter may fail on every record, and stack traces would dominate its time.
Error.stackTraceLimit = 0
const guarded = await startMemoryGuard(filterLimits.residentMiB * 2 ** 20)
process.on('message', (request: FilterRequest) => process.send?.(guarded(() => respond(request))))
