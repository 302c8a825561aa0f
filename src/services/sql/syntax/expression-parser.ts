/** Parses expressions by recursive descent, from the loosest operator to the tightest. */
import { DECIMAL_PRECISION_MAX, SQL_LENGTH_MAX } from '../limits.ts'
import type { ArithmeticOperator, Expression, Literal } from './ast.ts'
import { type Cursor, unitMs } from './cursor.ts'
import { column, NULL_LITERAL, operation } from './expressions.ts'
import { parseType } from './type-parser.ts'

/** Their first argument is a unit, such as DAYS. */
const INTERVAL_FUNCTIONS = /^(DATE|TIME|TIMESTAMP)(ADD|SUB)$/

export function parseExpression(cursor: Cursor): Expression {
  return cursor.nested(() =>
    parseChain(cursor, 'OR', () => parseChain(cursor, 'AND', () => parseNot(cursor))),
  )
}

function parseChain(cursor: Cursor, operator: 'AND' | 'OR', parse: () => Expression): Expression {
  const operands = [parse()]
  while (cursor.accept(operator)) operands.push(parse())
  return operands.length === 1 ? (operands[0] as Expression) : { kind: 'operator', operator, operands }
}

function parseNot(cursor: Cursor): Expression {
  return cursor.accept('NOT')
    ? operation(
        'NOT',
        cursor.nested(() => parseNot(cursor)),
      )
    : parsePredicate(cursor)
}

function parsePredicate(cursor: Cursor): Expression {
  const left = parseValue(cursor)
  const comparison = cursor.acceptOne('=', '<>', '!=', '<=', '>=', '<', '>')
  if (comparison !== null) return operation(comparison === '!=' ? '<>' : comparison, left, parseValue(cursor))
  const isTest = cursor.accept('IS')
  const isNegated = cursor.accept('NOT')
  if (!isTest && !isNegated && !['BETWEEN', 'IN', 'LIKE'].some((word) => cursor.sees(word))) return left
  const predicate = isTest ? parseTest(cursor, left) : parseMatch(cursor, left)
  return isNegated ? operation('NOT', predicate) : predicate
}

function parseTest(cursor: Cursor, left: Expression): Expression {
  return cursor.expect('NULL', 'DISTINCT FROM') === 'NULL'
    ? operation('IS NULL', left)
    : operation('IS DISTINCT FROM', left, parseValue(cursor))
}

function parseMatch(cursor: Cursor, left: Expression): Expression {
  const operator = cursor.expect('BETWEEN', 'IN', 'LIKE')
  if (operator === 'IN') {
    cursor.expect('(')
    const items = cursor.list(() => parseExpression(cursor))
    cursor.expect(')')
    return { kind: 'operator', operator, operands: [left, ...items] }
  }
  const first = parseValue(cursor)
  if (operator === 'BETWEEN') cursor.expect('AND')
  const hasSecond = operator === 'BETWEEN' || cursor.accept('ESCAPE')
  return operation(operator, left, first, ...(hasSecond ? [parseValue(cursor)] : []))
}

/** An expression without comparisons and logic. */
export function parseValue(cursor: Cursor): Expression {
  const binary = (operators: readonly (ArithmeticOperator | '||')[], parse: () => Expression): Expression => {
    let left = parse()
    for (
      let operator = cursor.acceptOne(...operators);
      operator !== null;
      operator = cursor.acceptOne(...operators)
    ) {
      cursor.deepen()
      left =
        operator === '||'
          ? { kind: 'call', name: 'CONCAT', operands: [left, parse()] }
          : operation(operator, left, parse())
    }
    return left
  }
  return cursor.scoped(() =>
    binary(['||'], () => binary(['+', '-'], () => binary(['*', '/', '%'], () => parseUnary(cursor)))),
  )
}

function parseUnary(cursor: Cursor): Expression {
  if (cursor.accept('+')) return cursor.nested(() => parseUnary(cursor))
  if (cursor.peek(1).kind !== 'number' && cursor.accept('-'))
    return operation(
      'NEGATE',
      cursor.nested(() => parseUnary(cursor)),
    )
  return cursor.scoped(() => {
    let expression = parsePrimary(cursor)
    for (; ; cursor.deepen()) {
      if (cursor.accept('[')) {
        expression = operation(
          '[]',
          expression,
          cursor.nested(() => parseValue(cursor)),
        )
        cursor.expect(']')
      } else if (!cursor.isAt(1, '*') && cursor.accept('->'))
        expression = { kind: 'field', operands: [expression], name: cursor.name() }
      else return expression
    }
  })
}

function parseNumber(cursor: Cursor): Literal {
  const token = cursor.peek()
  const text = (cursor.accept('-') ? '-' : '') + cursor.next().text
  if (text.length > DECIMAL_PRECISION_MAX)
    throw cursor.error(`a number has at most ${DECIMAL_PRECISION_MAX} digits`, token)
  if (text.includes('E')) {
    if (!Number.isFinite(Number(text))) throw cursor.error(`${text} overflows DOUBLE`, token)
    return { kind: 'literal', type: 'DOUBLE', text }
  }
  if (text.includes('.')) return { kind: 'literal', type: 'DECIMAL', text }
  const value = BigInt(text)
  if (BigInt.asIntN(64, value) !== value) throw cursor.error(`${text} overflows BIGINT`, token)
  return { kind: 'literal', type: BigInt.asIntN(32, value) === value ? 'INTEGER' : 'BIGINT', text }
}

export function parseLiteral(cursor: Cursor): Literal | null {
  if (cursor.peek(cursor.sees('-') ? 1 : 0).kind === 'number') return parseNumber(cursor)
  if (cursor.peek().kind === 'string') return { kind: 'literal', type: 'STRING', text: cursor.string() }
  const word = cursor.acceptOne('TRUE', 'FALSE', 'NULL')
  if (word === null) return null
  return word === 'NULL' ? NULL_LITERAL : { kind: 'literal', type: 'BOOLEAN', text: word.toLowerCase() }
}

function parsePrimary(cursor: Cursor): Expression {
  const expression = (): Expression => parseExpression(cursor)
  const assigned = <Left>(left: Left): [Left, Expression] => cursor.expect(':=') && [left, expression()]
  const literal = parseLiteral(cursor)
  if (literal !== null) return literal
  if (cursor.accept('(')) {
    const inner = expression()
    cursor.expect(')')
    return inner
  }

  if (cursor.accept('CASE')) return parseCase(cursor)
  if (cursor.accept('CAST (')) {
    const operand = expression()
    cursor.expect('AS')
    const type = parseType(cursor)
    cursor.expect(')')
    return { kind: 'cast', type, operands: [operand] }
  }
  if (cursor.accept('ARRAY [')) return { kind: 'array', operands: cursor.listUntil(']', expression) }
  if (cursor.accept('MAP ('))
    return { kind: 'map', operands: cursor.listUntil(')', () => assigned(expression())).flat() }
  if (cursor.accept('STRUCT (')) {
    const fields = cursor.listUntil(')', () => assigned(cursor.name()))
    return { kind: 'struct', names: fields.map(([name]) => name), operands: fields.map(([, value]) => value) }
  }

  if (!cursor.seesName()) cursor.fail('an expression')
  const name = cursor.name()
  if (cursor.accept('(')) return parseCall(cursor, name.toUpperCase())
  if (cursor.accept('.')) return column(cursor.name(), name)
  return cursor.variables.includes(name) ? { kind: 'variable', name } : column(name)
}

function parseCase(cursor: Cursor): Expression {
  const subject = cursor.sees('WHEN') ? null : cursor.nested(() => parseValue(cursor))
  const subjectSize = JSON.stringify(subject).length
  const operands: Expression[] = []
  do {
    // Each branch repeats the subject, which could multiply the size of the tree.
    if (subjectSize * operands.length > SQL_LENGTH_MAX) throw cursor.error('the CASE is too large')
    cursor.expect('WHEN')
    const condition = parseExpression(cursor)
    cursor.expect('THEN')
    operands.push(subject === null ? condition : operation('=', subject, condition), parseExpression(cursor))
  } while (cursor.sees('WHEN'))
  operands.push(cursor.accept('ELSE') ? parseExpression(cursor) : NULL_LITERAL)
  cursor.expect('END')
  return { kind: 'case', operands }
}

function seesLambda(cursor: Cursor): boolean {
  if (!cursor.sees('(')) return cursor.seesName() && cursor.isAt(1, '=>')
  let ahead = 1
  while (cursor.seesName(ahead) && cursor.isAt(ahead + 1, ',')) ahead += 2
  return cursor.isAt(ahead + 1, ')') && cursor.isAt(ahead + 2, '=>')
}

function parseLambda(cursor: Cursor): Expression {
  const parameters = cursor.accept('(') ? cursor.listUntil(')', () => cursor.name()) : [cursor.name()]
  cursor.expect('=>')
  for (const name of parameters) {
    if (cursor.variables.includes(name)) throw cursor.error(`the lambda parameter ${name} is already in use`)
    cursor.variables.push(name)
  }
  const body = parseExpression(cursor)
  cursor.variables.length -= parameters.length
  return { kind: 'lambda', parameters, operands: [body] }
}

function parseCall(cursor: Cursor, name: string): Expression {
  if (cursor.accept('* )')) return { kind: 'call', name, operands: [] }
  const operands = cursor.listUntil(')', () =>
    seesLambda(cursor) ? parseLambda(cursor) : parseExpression(cursor),
  )
  const [first] = operands
  if (INTERVAL_FUNCTIONS.test(name) && first?.kind === 'column' && unitMs(first.name) !== undefined)
    operands[0] = { kind: 'literal', type: 'UNIT', text: first.name }
  return { kind: 'call', name, operands }
}
