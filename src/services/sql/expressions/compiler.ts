/** Checks the types of an expression, and turns it into closures. No user text becomes code. */

import { Decimal } from '../../../serde/values.ts'
import { SqlError } from '../errors.ts'
import type { Call, ColumnReference, Expression, Literal } from '../syntax/ast.ts'
import { unitMs } from '../syntax/cursor.ts'
import { printExpression } from '../syntax/expressions.ts'
import { typeOfDecimal } from '../types/decimals.ts'
import {
  arrayType,
  BOOLEAN,
  mapType,
  NULL,
  printType,
  type SqlMap,
  type SqlType,
  type SqlValue,
  type Struct,
  structType,
} from '../types/sql-types.ts'
import { lookUp } from '../types/values.ts'
import { compileArithmetic, compileNegation } from './arithmetic.ts'
import { VALUE_COST } from './budget.ts'
import { compileCall } from './calls.ts'
import { coerceList, commonType } from './coercion.ts'
import { type Compiled, cast, constant, metered, type Scope } from './compiled.ts'
import {
  compileBetween,
  compileComparison,
  compileIn,
  compileLike,
  compileLogic,
  requireType,
} from './predicates.ts'

type Of<Kind extends Expression['kind']> = Extract<Expression, { kind: Kind }>

function compileLiteral({ type: kind, text }: Literal): Compiled {
  if (kind === 'DECIMAL') return constant(typeOfDecimal(Decimal.from(text)), Decimal.from(text))
  const read = {
    NULL: () => null,
    BOOLEAN: () => text === 'true',
    INTEGER: () => Number(text) | 0,
    BIGINT: BigInt,
    DOUBLE: Number,
    STRING: String,
    UNIT: unitMs,
  }[kind]
  return constant({ kind }, read(text) ?? null)
}

function compileColumn(reference: ColumnReference, { columns }: Scope): Compiled {
  const index = columns.findIndex(
    ({ source, name }) => source === reference.source && name === reference.name,
  )
  const type = columns[index]?.type
  if (type === undefined) throw new SqlError(`Column ${printExpression(reference)} is not available here`)
  // A stored row may be older than the column.
  return { type, evaluate: (row) => row[index] ?? null }
}

/** An array's first position is 1, and a negative one counts from its end. */
function compileSubscript(base: Compiled, index: Compiled): Compiled {
  const { type } = base
  if (type.kind === 'MAP' && commonType(type.key, index.type)?.kind === type.key.kind) {
    const key = cast(index, type.key)
    return {
      type: type.value,
      evaluate(row) {
        const map = base.evaluate(row) as SqlMap | null
        return map && lookUp(map, key.evaluate(row))
      },
    }
  }
  if (type.kind !== 'ARRAY' || !['INTEGER', 'BIGINT'].includes(index.type.kind))
    throw new SqlError(`There is no operator ${printType(type)}[${printType(index.type)}]`)
  return {
    type: type.item,
    evaluate(row) {
      const position = Number(index.evaluate(row))
      return position === 0
        ? null
        : ((base.evaluate(row) as SqlValue[] | null)?.at(position > 0 ? position - 1 : position) ?? null)
    },
  }
}

function compileOperator({ operator, operands }: Of<'operator'>, scope: Scope): Compiled {
  const [first, second, third] = operands as [Expression, Expression, Expression]
  switch (operator) {
    case '+':
    case '-':
    case '*':
    case '/':
    case '%':
      return compileArithmetic(operator, compile(first, scope), compile(second, scope), scope)
    case 'NEGATE':
      return compileNegation(compile(first, scope))
    case 'AND':
    case 'OR':
      return compileLogic(
        operands.map((operand) => compileCondition(operand, scope)),
        operator === 'OR',
      )
    case 'NOT': {
      const { evaluate } = compileCondition(first, scope)
      const negate = (value: SqlValue): SqlValue => (value === null ? null : !value)
      return { type: BOOLEAN, evaluate: (row) => negate(evaluate(row)) }
    }
    case 'IS NULL': {
      const { evaluate } = compile(first, scope)
      return { type: BOOLEAN, evaluate: (row) => evaluate(row) === null }
    }
    case 'BETWEEN':
      return compileBetween([first, second, third], scope, compile)
    case 'IN':
      return compileIn(operands, scope, compile)
    case 'LIKE':
      return compileLike(operands, scope, compile)
    case '[]':
      return compileSubscript(compileBare(first, scope), compile(second, scope))
    default:
      return compileComparison(operator, [first, second], scope, compile)
  }
}

function compileCase({ operands }: Of<'case'>, scope: Scope): Compiled {
  const isCondition = (index: number): boolean => index % 2 === 0 && index < operands.length - 1
  const conditions = operands
    .filter((_, index) => isCondition(index))
    .map((operand) => compileCondition(operand, scope))
  const branches = operands
    .filter((_, index) => !isCondition(index))
    .map((operand) => compile(operand, scope))

  const type = branches.reduce<SqlType | null>(
    (common, branch) => common && commonType(common, branch.type),
    NULL,
  )
  if (type === null || type.kind === 'NULL')
    throw new SqlError(
      `The results of a CASE need one type, but are ${branches.map((branch) => printType(branch.type)).join(', ')}. Add a CAST.`,
    )

  const results = branches.map((branch) => cast(branch, type))
  // Without a match the index is -1, which selects the default.
  return {
    type,
    evaluate: (row) =>
      (results.at(conditions.findIndex(({ evaluate }) => evaluate(row))) as Compiled).evaluate(row),
  }
}

function compileItems(
  what: string,
  operands: readonly Expression[],
  scope: Scope,
): { type: SqlType; items: Compiled[] } {
  const list = coerceList(operands, scope, compile)
  if (list.type.kind === 'NULL')
    throw new SqlError(`The type of ${what} is unknown. Give one that is not NULL, or cast a NULL to a type.`)
  return list
}

function compileMap({ operands }: Of<'map'>, scope: Scope): Compiled {
  const keys = compileItems(
    "the map's keys",
    operands.filter((_, index) => index % 2 === 0),
    scope,
  )
  const values = compileItems(
    "the map's values",
    operands.filter((_, index) => index % 2 === 1),
    scope,
  )
  return {
    type: mapType(keys.type, values.type),
    evaluate: (row) =>
      new Map(
        keys.items.map((key, index) => [key.evaluate(row), (values.items[index] as Compiled).evaluate(row)]),
      ),
  }
}

function compileStruct({ names, operands }: Of<'struct'>, scope: Scope): Compiled {
  const fields = operands.map((operand, index) => ({
    name: names[index] as string,
    ...compile(operand, scope),
  }))
  return {
    type: structType(fields),
    evaluate: (row) => Object.fromEntries(fields.map(({ name, evaluate }) => [name, evaluate(row)])),
  }
}

function compileField({ name, operands: [operand] }: Of<'field'>, scope: Scope): Compiled {
  const { type, evaluate } = compileBare(operand as Expression, scope)
  const field = type.kind === 'STRUCT' ? type.fields.find((candidate) => candidate.name === name) : undefined
  if (field === undefined)
    throw new SqlError(
      `${printExpression(operand as Expression)} has no field ${name}. It is ${printType(type)}.`,
    )
  return { type: field.type, evaluate: (row) => (evaluate(row) as Struct | null)?.[name] ?? null }
}

function compileScalarCall(call: Call, scope: Scope): Compiled {
  const definition = scope.functions.require(call.name)
  if (definition.kind === 'SCALAR') return compileCall(call, definition, scope, compile)
  const place =
    definition.kind === 'TABLE'
      ? 'in the SELECT of a query on a stream'
      : 'in SELECT or HAVING, with GROUP BY'
  throw new SqlError(`${call.name} can only be used ${place}, and not inside another function of its kind`)
}

export function compileCondition(expression: Expression, scope: Scope): Compiled {
  return requireType(expression, 'BOOLEAN', scope, compile)
}

/** The body of a lambda runs once per item, so each of its values is charged. Elsewhere only those of calls are. */
export function compile(expression: Expression, scope: Scope): Compiled {
  const compiled = compileBare(expression, scope)
  if (scope.variables === undefined || expression.kind === 'call') return compiled
  // A column is only read, which takes less than building a value.
  return metered(compiled, scope, expression.kind === 'column' ? 1 / VALUE_COST : 1)
}

/** Also for the collection from which a subscript or a field takes one part, whatever its size. */
function compileBare(expression: Expression, scope: Scope): Compiled {
  switch (expression.kind) {
    case 'literal':
      return compileLiteral(expression)
    case 'column':
      return compileColumn(expression, scope)
    case 'variable': {
      const variable = scope.variables?.get(expression.name)
      if (variable === undefined)
        throw new SqlError(`The lambda parameter ${expression.name} is not available here`)
      return variable
    }
    case 'operator':
      return compileOperator(expression, scope)
    case 'call':
      return compileScalarCall(expression, scope)
    case 'lambda':
      throw new SqlError('A lambda can only be the argument of a function')
    case 'cast':
      return cast(compile(expression.operands[0] as Expression, scope), expression.type)
    case 'field':
      return compileField(expression, scope)
    case 'case':
      return compileCase(expression, scope)
    case 'array': {
      const { type, items } = compileItems("the array's items", expression.operands, scope)
      return { type: arrayType(type), evaluate: (row) => items.map(({ evaluate }) => evaluate(row)) }
    }
    case 'map':
      return compileMap(expression, scope)
    case 'struct':
      return compileStruct(expression, scope)
  }
}
