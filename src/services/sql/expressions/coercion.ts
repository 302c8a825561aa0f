/** Brings the items of an array, a map or an IN list to one type. A literal may change its type further than a column. */
import { Decimal } from '../../../serde/values.ts'
import { SqlError } from '../errors.ts'
import type { Expression, Literal } from '../syntax/ast.ts'
import { Cursor } from '../syntax/cursor.ts'
import { parseLiteral } from '../syntax/expression-parser.ts'
import { printExpression } from '../syntax/expressions.ts'
import { assignmentOf } from '../types/casts.ts'
import {
  arrayType,
  isNumeric,
  isTemporal,
  mapType,
  NULL,
  printType,
  type SqlType,
  sameType,
  structType,
  widerNumber,
} from '../types/sql-types.ts'
import { parseBoolean } from '../types/text.ts'
import { type Compile, type Compiled, cast, constant, type Scope } from './compiled.ts'

function numberIn(text: string): Literal | null {
  try {
    const cursor = new Cursor(text.trim().replace(/^\+/, ''))
    const literal = parseLiteral(cursor)
    if (literal === null || cursor.peek().kind !== 'end' || !isNumeric({ kind: literal.type } as SqlType))
      return null
    return literal.type === 'DOUBLE'
      ? { kind: 'literal', type: 'DECIMAL', text: String(Decimal.from(literal.text)) }
      : literal
  } catch {
    // It is not a number, which the caller reports as a mismatch of types.
    return null
  }
}

/** Rewrites the literals in `expression` towards `target`. The caller checks the resulting type. */
function adaptLiterals(expression: Expression, target: SqlType): Expression {
  const within = (typeAt: (index: number) => SqlType | undefined): Expression =>
    'operands' in expression
      ? {
          ...expression,
          operands: expression.operands.map((operand, index) =>
            adaptLiterals(operand, typeAt(index) ?? NULL),
          ),
        }
      : expression
  if (expression.kind === 'array' && target.kind === 'ARRAY') return within(() => target.item)
  if (expression.kind === 'map' && target.kind === 'MAP')
    return within((index) => (index % 2 === 0 ? target.key : target.value))
  if (expression.kind === 'struct' && target.kind === 'STRUCT')
    return within((index) => target.fields.find(({ name }) => name === expression.names[index])?.type)

  if (expression.kind !== 'literal' || target.kind === 'NULL') return expression
  if (expression.type === 'NULL') return { kind: 'cast', type: target, operands: [expression] }
  if (target.kind === 'STRING') return { ...expression, type: 'STRING' }
  if (expression.type !== 'STRING') return expression
  if (isTemporal(target)) return { kind: 'cast', type: target, operands: [expression] }
  const truth = target.kind === 'BOOLEAN' ? parseBoolean(expression.text) : null
  if (truth !== null) return { kind: 'literal', type: 'BOOLEAN', text: String(truth) }
  return (isNumeric(target) ? numberIn(expression.text) : null) ?? expression
}

/** Numbers widen, also inside other types, and structs get the fields of both. */
export function commonType(a: SqlType, b: SqlType): SqlType | null {
  if (a.kind === 'NULL' || b.kind === 'NULL') return a.kind === 'NULL' ? b : a
  if (isNumeric(a) && isNumeric(b)) return widerNumber(a, b)
  if (a.kind === 'ARRAY' && b.kind === 'ARRAY') {
    const item = commonType(a.item, b.item)
    return item && arrayType(item)
  }
  if (a.kind === 'MAP' && b.kind === 'MAP') {
    const key = commonType(a.key, b.key)
    const value = commonType(a.value, b.value)
    return key && value && mapType(key, value)
  }
  if (a.kind !== 'STRUCT' || b.kind !== 'STRUCT') return sameType(a, b) ? a : null

  const types = new Map<string, SqlType>()
  for (const { name, type } of [...a.fields, ...b.fields]) {
    const common = commonType(types.get(name) ?? NULL, type)
    if (common === null) return null
    types.set(name, common)
  }
  return structType([...types].map(([name, type]) => ({ name, type })))
}

/** The first item that has a type decides what literals are read as. */
export function coerceList(
  items: readonly Expression[],
  scope: Scope,
  compile: Compile,
): { type: SqlType; items: Compiled[] } {
  let type = NULL
  const compiled = items.map((item) => {
    const result = compile(adaptLiterals(item, type), scope)
    const common = commonType(type, result.type)
    if (common === null)
      throw new SqlError(
        `${printExpression(item)} is ${printType(result.type)}, but the values before it are ${printType(type)}. Add a CAST.`,
      )
    type = common
    return result
  })
  return { type, items: compiled.map((item) => cast(item, type)) }
}

/** Evaluates an expression without columns, for a column of `type`. Fails if the value would change. */
export function constantFor(expression: Expression, type: SqlType, scope: Scope, compile: Compile): Compiled {
  const given = compile(expression, scope)
  if (!isAssignable(given.type, type))
    throw new SqlError(
      `Expected ${printType(type)}, but ${printExpression(expression)} is ${printType(given.type)}`,
    )
  return constant(type, assignmentOf(given.type, type)?.(given.evaluate([])) ?? null)
}

function isAssignable(from: SqlType, to: SqlType): boolean {
  if (from.kind === 'NULL' || (from.kind === 'STRING' && (isTemporal(to) || to.kind === 'BYTES'))) return true
  if (from.kind === 'ARRAY' && to.kind === 'ARRAY') return isAssignable(from.item, to.item)
  if (from.kind === 'MAP' && to.kind === 'MAP')
    return isAssignable(from.key, to.key) && isAssignable(from.value, to.value)
  if (from.kind === 'STRUCT' && to.kind === 'STRUCT')
    return from.fields.every((field) =>
      to.fields.some(({ name, type }) => name === field.name && isAssignable(field.type, type)),
    )
  return isNumeric(from) && isNumeric(to) ? widerNumber(from, to).kind === to.kind : from.kind === to.kind
}
