/** Builds, walks and prints expressions. */
import { printType, quoteName } from '../types/sql-types.ts'
import type { ColumnReference, Expression, Literal, Operator } from './ast.ts'
import { RESERVED_WORDS } from './reserved-words.ts'

export const NULL_LITERAL: Literal = { kind: 'literal', type: 'NULL', text: 'null' }

export function column(name: string, source: string | null = null): ColumnReference {
  return { kind: 'column', source, name }
}

export function operation(operator: Operator, ...operands: Expression[]): Expression {
  return { kind: 'operator', operator, operands }
}

/** The expression, and then everything inside it. */
export function* partsOf(expression: Expression): Generator<Expression> {
  yield expression
  if ('operands' in expression) for (const operand of expression.operands) yield* partsOf(operand)
}

export function columnsIn(expression: Expression): ColumnReference[] {
  return [...partsOf(expression)].filter((part) => part.kind === 'column')
}

/** Replaces the outermost parts for which `replace` returns something. */
export function rewrite(
  expression: Expression,
  replace: (part: Expression) => Expression | undefined,
): Expression {
  const replaced = replace(expression)
  if (replaced !== undefined || !('operands' in expression)) return replaced ?? expression
  return { ...expression, operands: expression.operands.map((operand) => rewrite(operand, replace)) }
}

export function sameExpression(a: Expression, b: Expression): boolean {
  return a.kind === b.kind && printExpression(a) === printExpression(b)
}

/** Quotes a name only if it needs it. */
export function printName(name: string): string {
  return /^[A-Z_][A-Z\d_]*$/.test(name) && !RESERVED_WORDS.has(name) ? name : quoteName(name)
}

export function quoteString(text: string): string {
  return `'${text.replaceAll("'", "''")}'`
}

function printOperation(operator: Operator, [first, ...others]: readonly string[]): string {
  switch (operator) {
    case 'NOT':
      return `(NOT ${first})`
    case 'NEGATE':
      return `-(${first})`
    case 'IS NULL':
      return `(${first} IS NULL)`
    case 'BETWEEN':
      return `(${first} BETWEEN ${others.join(' AND ')})`
    case 'IN':
      return `(${first} IN (${others.join(', ')}))`
    case 'LIKE':
      return `(${first} LIKE ${others.join(' ESCAPE ')})`
    case '[]':
      return `${first}[${others[0]}]`
    default:
      return `(${[first, ...others].join(` ${operator} `)})`
  }
}

function pairsOf(parts: readonly string[], print: (first: string, second: string) => string): string[] {
  return parts.flatMap((part, index) => (index % 2 === 1 ? [print(parts[index - 1] as string, part)] : []))
}

/** The result parses to an equal expression. */
export function printExpression(expression: Expression): string {
  const parts = 'operands' in expression ? expression.operands.map(printExpression) : []
  switch (expression.kind) {
    case 'literal':
      return expression.type === 'STRING' ? quoteString(expression.text) : expression.text
    case 'column':
      return (
        (expression.source === null ? '' : `${printName(expression.source)}.`) + printName(expression.name)
      )
    case 'variable':
      return printName(expression.name)
    case 'operator':
      return printOperation(expression.operator, parts)
    case 'call':
      return `${printName(expression.name)}(${parts.join(', ')})`
    case 'lambda':
      return `(${expression.parameters.map(printName).join(', ')}) => ${parts[0]}`
    case 'cast':
      return `CAST(${parts[0]} AS ${printType(expression.type)})`
    case 'field':
      return `${parts[0]}->${printName(expression.name)}`
    case 'case':
      return `(CASE ${pairsOf(parts, (when, result) => `WHEN ${when} THEN ${result}`).join(' ')} ELSE ${parts.at(-1)} END)`
    case 'array':
      return `ARRAY[${parts.join(', ')}]`
    case 'map':
      return `MAP(${pairsOf(parts, (key, value) => `${key}:=${value}`).join(', ')})`
    case 'struct':
      return `STRUCT(${expression.names.map((name, index) => `${printName(name)}:=${parts[index]}`).join(', ')})`
  }
}
