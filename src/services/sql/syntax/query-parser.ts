/** Parses SELECT. */
import { SqlError, TOPIC_ADVICE } from '../errors.ts'
import { JOINS_MAX } from '../limits.ts'
import type {
  Expression,
  Join,
  JoinWindow,
  Ordering,
  Query,
  Relation,
  SelectItem,
  WindowClause,
} from './ast.ts'
import type { Cursor } from './cursor.ts'
import { parseExpression, parseValue } from './expression-parser.ts'

const JOINS = {
  JOIN: 'INNER',
  'INNER JOIN': 'INNER',
  'LEFT JOIN': 'LEFT',
  'LEFT OUTER JOIN': 'LEFT',
  'RIGHT JOIN': 'RIGHT',
  'RIGHT OUTER JOIN': 'RIGHT',
  'FULL JOIN': 'OUTER',
  'FULL OUTER JOIN': 'OUTER',
} as const

function parseAlias(cursor: Cursor): string | null {
  if (cursor.accept('AS')) return cursor.name()
  const startsClause = ['EMIT CHANGES', 'EMIT FINAL', 'PARTITION BY', 'ORDER BY'].some((phrase) =>
    cursor.sees(phrase),
  )
  return cursor.seesName() && !startsClause ? cursor.name() : null
}

function parseSelectItem(cursor: Cursor): SelectItem {
  if (cursor.accept('*')) return { kind: 'all', source: null }
  if (cursor.isAt(1, '.') && cursor.isAt(2, '*')) {
    const source = cursor.name()
    cursor.expect('. *')
    return { kind: 'all', source }
  }
  const expression = parseExpression(cursor)
  return cursor.accept('-> *')
    ? { kind: 'fields', expression }
    : { kind: 'expression', expression, alias: parseAlias(cursor) }
}

function parseRelation(cursor: Cursor): Relation {
  if (!cursor.accept('(')) {
    const name = cursor.name()
    if (cursor.sees('.') || cursor.sees('-'))
      throw new SqlError(`FROM takes a stream or a table, and not a topic. ${TOPIC_ADVICE}`)
    return { from: name, alias: parseAlias(cursor) ?? name }
  }
  const from = cursor.nested(() => parseQuery(cursor))
  cursor.expect(')')
  return { from, alias: parseAlias(cursor) ?? 'SUBQUERY' }
}

function parseWithin(cursor: Cursor): JoinWindow {
  const hasTwo = cursor.accept('(')
  const beforeMs = cursor.durationMs()
  if (hasTwo) cursor.expect(',')
  const afterMs = hasTwo ? cursor.durationMs() : beforeMs
  if (hasTwo) cursor.expect(')')
  return { beforeMs, afterMs, graceMs: cursor.accept('GRACE PERIOD') ? cursor.durationMs() : null }
}

function parseJoins(cursor: Cursor): Join[] {
  const joins: Join[] = []
  for (;;) {
    const phrase = cursor.acceptOne(...(Object.keys(JOINS) as (keyof typeof JOINS)[]))
    if (phrase === null) return joins
    if (joins.length === JOINS_MAX) throw cursor.error(`a query has at most ${JOINS_MAX} joins`)
    const right = parseRelation(cursor)
    const within = cursor.accept('WITHIN') ? parseWithin(cursor) : null
    cursor.expect('ON')
    joins.push({ kind: JOINS[phrase], right, within, on: parseExpression(cursor) })
  }
}

function parseWindow(cursor: Cursor): WindowClause {
  // A window may have a name, which nothing refers to.
  if (!cursor.isAt(1, '(')) cursor.name()
  const kind = cursor.expect('TUMBLING', 'HOPPING', 'SESSION')
  cursor.expect(kind === 'SESSION' ? '(' : '( SIZE')
  const sizeMs = cursor.durationMs()
  if (kind === 'HOPPING') cursor.expect(', ADVANCE BY')
  const advanceMs = kind === 'HOPPING' ? cursor.durationMs() : sizeMs
  const retentionMs = cursor.accept(', RETENTION') ? cursor.durationMs() : null
  const graceMs = cursor.accept(', GRACE PERIOD') ? cursor.durationMs() : null
  cursor.expect(')')
  return { kind, sizeMs, advanceMs, retentionMs, graceMs }
}

/** The list may be in parentheses. */
function parseKeys(cursor: Cursor): Expression[] {
  let depth = 0
  let isList = false
  for (let ahead = 0; ahead === 0 || (depth > 0 && cursor.peek(ahead).kind !== 'end'); ahead++) {
    if (cursor.isAt(ahead, '(') || cursor.isAt(ahead, '[')) depth++
    if (cursor.isAt(ahead, ')') || cursor.isAt(ahead, ']')) depth--
    isList ||= depth === 1 && cursor.isAt(ahead, ',')
  }
  if (isList) cursor.expect('(')
  const keys = cursor.list(() => parseValue(cursor))
  if (isList) cursor.expect(')')
  return keys
}

function parseOrdering(cursor: Cursor): Ordering {
  return { expression: parseExpression(cursor), isDescending: cursor.acceptOne('ASC', 'DESC') === 'DESC' }
}

export function parseQuery(cursor: Cursor): Query {
  const clause = <Result>(phrase: string, parse: (cursor: Cursor) => Result): Result | null =>
    cursor.accept(phrase) ? parse(cursor) : null
  cursor.expect('SELECT')
  const select = cursor.list(() => parseSelectItem(cursor))
  cursor.expect('FROM')
  return {
    select,
    from: parseRelation(cursor),
    joins: parseJoins(cursor),
    window: clause('WINDOW', parseWindow),
    where: clause('WHERE', parseExpression),
    groupBy: clause('GROUP BY', parseKeys) ?? [],
    partitionBy: clause('PARTITION BY', parseKeys) ?? [],
    having: clause('HAVING', parseExpression),
    emit: clause('EMIT', () => cursor.expect('CHANGES', 'FINAL')),
    orderBy: clause('ORDER BY', () => cursor.list(() => parseOrdering(cursor))) ?? [],
    limit: clause('LIMIT', () => cursor.integer()),
  }
}
