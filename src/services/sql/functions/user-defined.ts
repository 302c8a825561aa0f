/** Loads the functions of the modules in `ksql.extension.dir`. They run in the server's process, with its rights. */

import { readdir } from 'node:fs/promises'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { messageOf, reportedElsewhere } from '../../../common/errors.ts'
import { Decimal } from '../../../serde/values.ts'
import { EvaluationError } from '../errors.ts'
import { fitDecimal } from '../types/decimals.ts'
import { arrayType, printType, type SqlType, type SqlValue, type Struct } from '../types/sql-types.ts'
import type { Accumulator, SqlFunction } from './definition.ts'
import { parseSignature } from './signature.ts'

/** What a module exports by default, alone or in an array. Entries with one name are its overloads. */
interface Exported extends Accumulator<unknown> {
  readonly name: string
  readonly kind?: 'scalar' | 'table' | 'aggregate'
  readonly signature: string
  readonly description?: string
  readonly takesNulls?: boolean
  run(...values: unknown[]): unknown
}

const METHODS = { scalar: ['run'], table: ['run'], aggregate: ['initial', 'add', 'merge', 'result'] } as const

function isOfKind(value: unknown, { kind }: SqlType): boolean {
  if (kind === 'INTEGER') return typeof value === 'number' && (value | 0) === value
  if (kind === 'BIGINT') return typeof value === 'bigint' && BigInt.asIntN(64, value) === value
  if (kind === 'DOUBLE') return typeof value === 'number'
  if (kind === 'BYTES') return Buffer.isBuffer(value)
  return kind === 'STRING' || kind === 'BOOLEAN'
    ? typeof value === kind.toLowerCase()
    : /^(DATE|TIME)/.test(kind) &&
        (Number.isSafeInteger(value) || (kind === 'TIMESTAMP' && (value === Infinity || value === -Infinity)))
}

/** A value of another type would corrupt the output, or fail far from its cause. */
function checked(value: unknown, type: SqlType): SqlValue {
  if (value === null || value === undefined) return null
  if (value instanceof Promise) {
    // The error below replaces its outcome.
    void reportedElsewhere(value)
    throw new EvaluationError('It returned a promise, but must be synchronous')
  }
  if (type.kind === 'DECIMAL')
    return fitDecimal(Decimal.from(typeof value === 'object' ? String(value) : (value as string)), type)
  if (type.kind === 'BIGINT' && Number.isSafeInteger(value)) return BigInt(value as number)
  if (type.kind === 'ARRAY' && Array.isArray(value)) return value.map((item) => checked(item, type.item))
  if (type.kind === 'MAP' && value instanceof Map)
    return new Map([...value].map(([key, item]) => [checked(key, type.key), checked(item, type.value)]))
  if (type.kind === 'STRUCT' && typeof value === 'object')
    return Object.fromEntries(
      type.fields.map((field) => [field.name, checked((value as Struct)[field.name], field.type)]),
    )

  if (!isOfKind(value, type))
    throw new EvaluationError(`It returned a ${typeof value} that is not ${printType(type)}`)
  return value as SqlValue
}

function definitionOf(exported: Exported, path: string): SqlFunction {
  const { name, kind = 'scalar', signature, description = '', takesNulls = false } = exported ?? {}
  if (
    typeof name !== 'string' ||
    !/^[A-Za-z_]\w*$/.test(name) ||
    typeof signature !== 'string' ||
    !Object.hasOwn(METHODS, kind)
  )
    throw new Error(
      'the default export needs a name, a signature, and as its kind scalar, table or aggregate',
    )
  const missing = METHODS[kind].find((method) => typeof exported[method] !== 'function')
  if (missing !== undefined) throw new Error(`${name} needs the function ${missing}`)
  parseSignature(signature)

  const described = { name: name.toUpperCase(), description, path }
  if (kind === 'aggregate')
    return {
      ...described,
      kind: 'AGGREGATE',
      overloads: [
        {
          signature,
          create: ({ result }) => ({
            ...exported,
            result: (state) => checked(exported.result(state), result),
          }),
        },
      ],
    }

  const create =
    ({ result }: { result: SqlType }) =>
    (...values: unknown[]): SqlValue =>
      kind === 'scalar'
        ? checked(exported.run(...values), result)
        : checked([...((exported.run(...values) ?? []) as Iterable<unknown>)], arrayType(result))
  return {
    ...described,
    kind: kind === 'table' ? 'TABLE' : 'SCALAR',
    overloads: [{ signature, takesNulls, create }],
  }
}

async function loadModule(path: string): Promise<SqlFunction[]> {
  try {
    const { default: exported } = (await import(pathToFileURL(path).href)) as {
      default: Exported | Exported[]
    }
    const byName = Map.groupBy(
      [exported].flat().map((each) => definitionOf(each, path)),
      ({ name, kind }) => `${name} ${kind}`,
    )
    return [...byName.values()].map(
      (same) =>
        ({
          ...same[0],
          overloads: same.flatMap(({ overloads }): readonly unknown[] => overloads),
        }) as SqlFunction,
    )
  } catch (error) {
    throw new Error(`Cannot load the functions of ${path}: ${messageOf(error)}`)
  }
}

/** Subdirectories are not searched, so they can hold what the modules import. */
export async function loadFunctions(directory: string): Promise<SqlFunction[]> {
  const names = (await readdir(directory)).filter(
    (name) => /\.[cm]?[jt]s$/.test(name) && !/\.(d|test)\.\w+$/.test(name),
  )
  return (await Promise.all(names.sort().map((name) => loadModule(resolve(directory, name))))).flat()
}
