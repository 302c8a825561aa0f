/** Parses a statement by its first keyword. */
import type { SqlType } from '../types/sql-types.ts'
import type {
  ColumnDefinition,
  CreateAsSelect,
  CreateSource,
  InsertValues,
  Literal,
  Properties,
  Statement,
} from './ast.ts'
import { Cursor } from './cursor.ts'
import { parseExpression, parseLiteral } from './expression-parser.ts'
import { parseQuery } from './query-parser.ts'
import { parseType } from './type-parser.ts'

/** `keepsCase` is for connectors, whose keys are case-sensitive. */
function parseProperties(cursor: Cursor, keepsCase = false): Properties {
  const properties = new Map<string, Literal>()
  if (!cursor.accept('WITH')) return properties
  cursor.expect('(')
  cursor.list(() => {
    const token = cursor.peek()
    const written = token.kind === 'string' ? cursor.string() : cursor.name()
    const name = keepsCase ? written : written.toUpperCase()
    cursor.expect('=')
    if (properties.has(name)) throw cursor.error(`the property ${name} is set twice`, token)
    properties.set(name, parseLiteral(cursor) ?? cursor.fail('a string, a number, TRUE or FALSE'))
  })
  cursor.expect(')')
  return properties
}

function parseColumn(cursor: Cursor): ColumnDefinition {
  const name = cursor.name()
  const type = parseType(cursor)
  const constraint = cursor.acceptOne('KEY', 'PRIMARY KEY', 'HEADERS', 'HEADER')
  if (constraint !== 'HEADER') return { name, type, constraint }
  cursor.expect('(')
  const headerKey = cursor.string()
  cursor.expect(')')
  return { name, type, constraint, headerKey }
}

function parseSource(cursor: Cursor, orReplace: boolean): CreateSource | CreateAsSelect {
  const isReadOnly = cursor.accept('SOURCE')
  const sourceKind = cursor.expect('STREAM', 'TABLE')
  const ifNotExists = cursor.accept('IF NOT EXISTS')
  const name = cursor.name()
  const columns = cursor.accept('(') ? cursor.list(() => parseColumn(cursor)) : []
  if (columns.length > 0 && !cursor.accept(')')) cursor.fail('a comma or )')
  const common = { sourceKind, name, orReplace, ifNotExists, properties: parseProperties(cursor) }
  return columns.length === 0 && !isReadOnly && cursor.accept('AS')
    ? { kind: 'create-as-select', ...common, query: parseQuery(cursor) }
    : { kind: 'create-source', ...common, isReadOnly, columns }
}

function parseCreate(cursor: Cursor): Statement {
  if (cursor.accept('TYPE')) {
    const ifNotExists = cursor.accept('IF NOT EXISTS')
    const name = cursor.name()
    cursor.expect('AS')
    return { kind: 'create-type', ifNotExists, name, type: parseType(cursor) }
  }
  const connector = cursor.acceptOne('SOURCE CONNECTOR', 'SINK CONNECTOR')
  if (connector === null) return parseSource(cursor, cursor.accept('OR REPLACE'))
  const type = connector === 'SINK CONNECTOR' ? 'SINK' : 'SOURCE'
  return {
    kind: 'create-connector',
    type,
    ifNotExists: cursor.accept('IF NOT EXISTS'),
    name: cursor.name(),
    properties: parseProperties(cursor, true),
  }
}

function parseRow(cursor: Cursor, name: string, keyword: 'VALUES' | 'KEY'): InsertValues {
  const columns = cursor.accept('(') ? cursor.listUntil(')', () => cursor.name()) : null
  cursor.expect(keyword)
  cursor.expect('(')
  return {
    kind: 'insert-values',
    name,
    columns,
    values: cursor.listUntil(')', () => parseExpression(cursor)),
  }
}

function parseInsert(cursor: Cursor): Statement {
  cursor.expect('INTO')
  const name = cursor.name()
  if (cursor.sees('(') || cursor.sees('VALUES')) return parseRow(cursor, name, 'VALUES')
  return { kind: 'insert-into', name, properties: parseProperties(cursor), query: parseQuery(cursor) }
}

function parseDrop(cursor: Cursor): Statement {
  const what = cursor.expect('STREAM', 'TABLE', 'TYPE', 'CONNECTOR')
  const target = { ifExists: cursor.accept('IF EXISTS'), name: cursor.name() }
  if (what === 'TYPE') return { kind: 'drop-type', ...target }
  if (what === 'CONNECTOR') return { kind: 'drop-connector', ...target }
  return { kind: 'drop-source', sourceKind: what, ...target, deletesTopic: cursor.accept('DELETE TOPIC') }
}

function assignedString(cursor: Cursor): string {
  cursor.expect('=')
  return cursor.string()
}

function parseAlter(cursor: Cursor): Statement {
  const what = cursor.expect('STREAM', 'TABLE', 'SYSTEM')
  if (what === 'SYSTEM') return { kind: 'alter-system', name: cursor.string(), value: assignedString(cursor) }
  const name = cursor.name()
  const columns = cursor.list((): ColumnDefinition => {
    cursor.expect('ADD COLUMN', 'ADD')
    return { name: cursor.name(), type: parseType(cursor), constraint: null }
  })
  return { kind: 'alter-source', sourceKind: what, name, columns }
}

function parseShow(cursor: Cursor): Statement {
  const listing = cursor.expect(
    'STREAMS',
    'TABLES',
    'QUERIES',
    'TOPICS',
    'ALL TOPICS',
    'FUNCTIONS',
    'TYPES',
    'PROPERTIES',
    'VARIABLES',
    'CONNECTORS',
    'SOURCE CONNECTORS',
    'SINK CONNECTORS',
    'CONNECTOR PLUGINS',
  )
  return { kind: 'show', listing, isExtended: cursor.accept('EXTENDED') }
}

function parseDescribe(cursor: Cursor): Statement {
  if (cursor.seesName(1) && cursor.accept('FUNCTION'))
    return { kind: 'describe-function', name: cursor.name().toUpperCase() }
  if (cursor.seesName(1) && cursor.accept('CONNECTOR'))
    return { kind: 'describe-connector', name: cursor.name() }
  const all = cursor.acceptOne('STREAMS', 'TABLES')
  if (all !== null)
    return {
      kind: 'describe-sources',
      sourceKind: all === 'STREAMS' ? 'STREAM' : 'TABLE',
      isExtended: cursor.accept('EXTENDED'),
    }
  // Older versions of ksqlDB have EXTENDED before the name.
  const isExtended = cursor.seesName(1) && cursor.accept('EXTENDED')
  return { kind: 'describe-source', name: cursor.name(), isExtended: isExtended || cursor.accept('EXTENDED') }
}

/** A topic or subject keeps its case, and needs no quotes for dots and dashes. */
function parseResource(cursor: Cursor): string {
  if (cursor.peek().kind === 'string' || cursor.peek().kind === 'name') return cursor.next().text
  if (cursor.peek().kind !== 'word') cursor.fail('a name')
  const first = cursor.next()
  let { end } = first
  while (cursor.peek().start === end && /^[\w.-]+$/.test(cursor.sourceOf(cursor.peek())))
    end = cursor.next().end
  return cursor.sourceOf({ ...first, end })
}

function parsePrint(cursor: Cursor): Statement {
  return {
    kind: 'print',
    topic: parseResource(cursor),
    fromBeginning: cursor.accept('FROM BEGINNING'),
    interval: cursor.acceptOne('INTERVAL', 'SAMPLE') ? Math.max(1, cursor.integer()) : 1,
    limit: cursor.accept('LIMIT') ? cursor.integer() : null,
  }
}

function parseAssert(cursor: Cursor): Statement {
  const timeoutMs = (): number | null => (cursor.accept('TIMEOUT') ? cursor.durationMs() : null)
  if (cursor.accept('VALUES'))
    return { kind: 'assert-values', row: parseRow(cursor, cursor.name(), 'VALUES'), isTombstone: false }
  if (cursor.accept('NULL VALUES'))
    return { kind: 'assert-values', row: parseRow(cursor, cursor.name(), 'KEY'), isTombstone: true }
  if (cursor.sees('STREAM') || cursor.sees('TABLE')) {
    const expected = parseSource(cursor, false)
    return expected.kind === 'create-source'
      ? { kind: 'assert-source', expected }
      : cursor.fail('columns instead of a query')
  }
  const exists = !cursor.accept('NOT EXISTS')
  if (cursor.expect('TOPIC', 'SCHEMA') === 'TOPIC')
    return {
      kind: 'assert-topic',
      exists,
      topic: parseResource(cursor),
      properties: parseProperties(cursor),
      timeoutMs: timeoutMs(),
    }
  const subject = cursor.accept('SUBJECT') ? parseResource(cursor) : null
  const id = cursor.accept('ID') ? cursor.integer() : null
  if (subject === null && id === null) cursor.fail('SUBJECT or ID')
  return { kind: 'assert-schema', exists, subject, id, timeoutMs: timeoutMs() }
}

function controlling(action: 'TERMINATE' | 'PAUSE' | 'RESUME'): (cursor: Cursor) => Statement {
  return (cursor) => ({
    kind: 'control-query',
    action,
    id: cursor.accept('ALL') ? null : cursor.name().toUpperCase(),
  })
}

const PARSERS: Readonly<Record<string, (cursor: Cursor) => Statement>> = {
  CREATE: parseCreate,
  INSERT: parseInsert,
  DROP: parseDrop,
  ALTER: parseAlter,
  SHOW: parseShow,
  LIST: parseShow,
  DESCRIBE: parseDescribe,
  EXPLAIN: (cursor) => ({
    kind: 'explain',
    target: cursor.seesName() ? cursor.name().toUpperCase() : cursor.nested(() => parseBody(cursor)),
  }),
  PRINT: parsePrint,
  TERMINATE: controlling('TERMINATE'),
  PAUSE: controlling('PAUSE'),
  RESUME: controlling('RESUME'),
  SKIP: (cursor) => ({
    kind: 'skip',
    id: cursor.name().toUpperCase(),
    failure: cursor.peek().kind === 'string' ? cursor.string() : null,
  }),
  SET: (cursor) => ({ kind: 'set', scope: 'property', name: cursor.string(), value: assignedString(cursor) }),
  UNSET: (cursor) => ({ kind: 'set', scope: 'property', name: cursor.string(), value: null }),
  DEFINE: (cursor) => ({
    kind: 'set',
    scope: 'variable',
    name: cursor.name(),
    value: assignedString(cursor),
  }),
  UNDEFINE: (cursor) => ({ kind: 'set', scope: 'variable', name: cursor.name(), value: null }),
  ASSERT: parseAssert,
}

function parseBody(cursor: Cursor): Statement {
  if (cursor.sees('SELECT')) return { kind: 'query', query: parseQuery(cursor) }
  const keyword =
    cursor.acceptOne(...Object.keys(PARSERS)) ?? cursor.fail('a statement, such as SELECT, CREATE or SHOW')
  return (PARSERS[keyword] as (cursor: Cursor) => Statement)(cursor)
}

/** Parses one statement of `splitStatements`. Custom types are replaced by their definitions. */
export function parseStatement(text: string, customTypes?: ReadonlyMap<string, SqlType>): Statement {
  const cursor = new Cursor(text, customTypes)
  const statement = parseBody(cursor)
  cursor.expect(';')
  if (cursor.peek().kind !== 'end') cursor.fail('one statement only')
  return statement
}
