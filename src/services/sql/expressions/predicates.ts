/** Comparisons and logic. As in ksqlDB, a comparison with null is false, not null. */
import { SqlError } from '../errors.ts'
import { likeMatcher, rememberLast } from '../functions/patterns.ts'
import type { ComparisonOperator, Expression } from '../syntax/ast.ts'
import { printExpression } from '../syntax/expressions.ts'
import {
  BIGINT,
  BOOLEAN,
  isNested,
  isTemporal,
  printType,
  type SqlType,
  type SqlValue,
  TIMESTAMP,
} from '../types/sql-types.ts'
import { parseTimestamp } from '../types/text.ts'
import { compareValues, equalValues, identityOf } from '../types/values.ts'
import { coerceList, commonType } from './coercion.ts'
import { type Compile, type Compiled, cast, constant, type Scope } from './compiled.ts'

const TESTS: Readonly<Record<ComparisonOperator, (a: SqlValue, b: SqlValue) => boolean>> = {
  '=': equalValues,
  '<>': (a, b) => !equalValues(a, b),
  'IS DISTINCT FROM': (a, b) => !equalValues(a, b),
  '<': (a, b) => compareValues(a, b) < 0,
  '>': (a, b) => compareValues(a, b) > 0,
  '<=': (a, b) => compareValues(a, b) < 0 || equalValues(a, b),
  '>=': (a, b) => compareValues(a, b) > 0 || equalValues(a, b),
}

/** These are BIGINT, but can be compared with the text of a timestamp. */
function isTimeColumn(expression: Expression): boolean {
  return expression.kind === 'column' && ['ROWTIME', 'WINDOWSTART', 'WINDOWEND'].includes(expression.name)
}

function comparedAs(a: SqlType, b: SqlType): SqlType | null {
  const kinds = [a.kind, b.kind]
  if (kinds.includes('DATE') && kinds.includes('TIMESTAMP')) return TIMESTAMP
  if (kinds.includes('STRING') && (isTemporal(a) || isTemporal(b))) return isTemporal(a) ? a : b
  return commonType(a, b)
}

/** Compiles both sides, converted to one type. */
export function comparedSides(
  operator: ComparisonOperator,
  sides: readonly [Expression, Expression],
  scope: Scope,
  compile: Compile,
): [Compiled, Compiled] {
  const [left, right] = sides.map((side) =>
    side.kind === 'literal' && side.type === 'STRING' && sides.some(isTimeColumn)
      ? constant(BIGINT, BigInt(parseTimestamp(side.text)))
      : compile(side, scope),
  ) as [Compiled, Compiled]
  if (operator !== 'IS DISTINCT FROM' && [left, right].some(({ type }) => type.kind === 'NULL'))
    throw new SqlError('A comparison with NULL is never true. Use IS NULL or IS NOT NULL.')

  const type = comparedAs(left.type, right.type)
  if (type === null || (/^[<>]=?$/.test(operator) && (isNested(type) || type.kind === 'BOOLEAN')))
    throw new SqlError(
      `Cannot compare ${printExpression(sides[0])} (${printType(left.type)}) and ${printExpression(sides[1])} (${printType(right.type)}) with ${operator}`,
    )

  // A literal is converted once, so that one that is not a date fails now.
  const convert = (side: Compiled, index: number): Compiled =>
    sides[index]?.kind === 'literal' ? constant(type, cast(side, type).evaluate([])) : cast(side, type)
  return [convert(left, 0), convert(right, 1)]
}

export function compileComparison(
  operator: ComparisonOperator,
  sides: readonly [Expression, Expression],
  scope: Scope,
  compile: Compile,
): Compiled {
  const [left, right] = comparedSides(operator, sides, scope, compile)
  const test = TESTS[operator]
  const comparesNulls = operator === 'IS DISTINCT FROM'
  return {
    type: BOOLEAN,
    evaluate(row) {
      const a = left.evaluate(row)
      const b = right.evaluate(row)
      return (comparesNulls || (a !== null && b !== null)) && test(a, b)
    },
  }
}

/** The subject is compiled and evaluated once, or else nested ones would double the work at each level. */
export function compileBetween(
  [subject, low, high]: readonly [Expression, Expression, Expression],
  scope: Scope,
  compile: Compile,
): Compiled {
  const { type, evaluate } = compile(subject, scope)
  let value: SqlValue = null
  const sharing: Compile = (part, within) =>
    part === subject && part.kind !== 'literal' ? { type, evaluate: () => value } : compile(part, within)
  const test = compileLogic(
    [
      compileComparison('>=', [subject, low], scope, sharing),
      compileComparison('<=', [subject, high], scope, sharing),
    ],
    false,
  )
  return {
    type: BOOLEAN,
    evaluate(row) {
      value = evaluate(row)
      return test.evaluate(row)
    },
  }
}

export function compileIn(operands: readonly Expression[], scope: Scope, compile: Compile): Compiled {
  const [subject, ...candidates] = coerceList(operands, scope, compile).items as [Compiled, ...Compiled[]]
  const isLiteral = (index: number): boolean => operands[index + 1]?.kind === 'literal'
  const literals = new Set(
    candidates.filter((_, index) => isLiteral(index)).map(({ evaluate }) => identityOf(evaluate([]))),
  )
  const others = candidates.filter((_, index) => !isLiteral(index))
  return {
    type: BOOLEAN,
    evaluate(row) {
      const value = subject.evaluate(row)
      return (
        value !== null &&
        (literals.has(identityOf(value)) || others.some(({ evaluate }) => equalValues(value, evaluate(row))))
      )
    },
  }
}

export function requireType(
  expression: Expression,
  kind: 'BOOLEAN' | 'STRING',
  scope: Scope,
  compile: Compile,
): Compiled {
  const compiled = compile(expression, scope)
  if (compiled.type.kind === kind || compiled.type.kind === 'NULL') return compiled
  throw new SqlError(`Expected ${kind}, but ${printExpression(expression)} is ${printType(compiled.type)}`)
}

export function compileLike(operands: readonly Expression[], scope: Scope, compile: Compile): Compiled {
  const [text, pattern] = operands.map((operand) => requireType(operand, 'STRING', scope, compile)) as [
    Compiled,
    Compiled,
  ]
  const [, , escaping] = operands
  if (escaping !== undefined && (escaping.kind !== 'literal' || [...escaping.text].length !== 1))
    throw new SqlError('ESCAPE needs one character in quotes')
  const matcherOf = rememberLast((written) =>
    likeMatcher(written, escaping?.text ?? null, scope.budget, operands[1]?.kind === 'literal'),
  )
  return {
    type: BOOLEAN,
    evaluate(row) {
      const value = text.evaluate(row)
      const written = pattern.evaluate(row)
      return value === null || written === null ? null : matcherOf(written as string)(value as string)
    },
  }
}

/** `decisive` ends the evaluation: false for AND, and true for OR. */
export function compileLogic(operands: readonly Compiled[], decisive: boolean): Compiled {
  return {
    type: BOOLEAN,
    evaluate(row) {
      let result: boolean | null = !decisive
      for (const { evaluate } of operands) {
        const value = evaluate(row)
        if (value === decisive) return decisive
        if (value === null) result = null
      }
      return result
    },
  }
}
