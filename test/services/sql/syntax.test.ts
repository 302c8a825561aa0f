/** Syntax errors, rare forms of statements, and the limits of the parser. */
import { describe, expect, it } from 'vitest'
import { splitStatements } from '../../../src/services/sql/syntax/lexer.ts'
import { decodeSqlFile } from '../../../src/services/sql/syntax/sql-file.ts'
import { parseStatement } from '../../../src/services/sql/syntax/statement-parser.ts'

describe('the parser', () => {
  it.each([
    ['SELECT from FROM s;', 'line 1:8: expected an expression, but found "from"'],
    ['DROP STREAM select;', 'SELECT is a reserved word; write `SELECT`'],
    ['DROP STREAM ``;', 'expected a name'],
    ['SELECT ‘a’ FROM s;', 'use straight quotes'],
    ["SELECT\r\n 'a FROM s;", "line 2:2: the quote ' is not closed"],
    ['SELECT /* a FROM s;', 'the comment is not closed'],
    ['SHOW TABLES', 'but found the end'],
    ['SHOW TABLES; SHOW STREAMS;', 'one statement only'],
    ['CREATE STREAM s (a INT b INT);', 'expected a comma or )'],
    ['CREATE STREAM s (a INT) AS SELECT * FROM t;', 'expected ;'],
    ['CREATE SOURCE STREAM s AS SELECT * FROM t;', 'expected ;'],
    ['SELECT * FROM s LIMIT 1.5;', 'expected an integer'],
    ["SELECT * FROM s LIMIT '1';", 'expected an integer'],
    ['SELECT * FROM s GROUP BY (a, b', 'expected )'],
    ['PRINT 1;', 'expected a name'],
    ['ASSERT SCHEMA;', 'expected SUBJECT or ID'],
    ['ASSERT STREAM s AS SELECT * FROM t;', 'columns instead of a query'],
    [`DROP STREAM \${name};`, `variable \${name} is not defined`],
    [`SELECT ${'('.repeat(100)}1${')'.repeat(100)} FROM s;`, 'nested more than 100 levels'],
    [`CREATE TYPE t AS ${'ARRAY<'.repeat(101)}INT${'>'.repeat(101)};`, 'nested more than 100 levels'],
  ])('refuses %s', (sql, message) => expect(() => parseStatement(sql)).toThrow(message))

  it.each([
    [
      'PRINT my-Topic.1 SAMPLE 0 LIMIT 2;',
      { topic: 'my-Topic.1', fromBeginning: false, interval: 1, limit: 2 },
    ],
    ['PRINT `a b` INTERVAL 3;', { topic: 'a b', interval: 3, limit: null }],
    ['DESCRIBE EXTENDED s;', { name: 'S', isExtended: true }],
    ['DESCRIBE extended;', { name: 'EXTENDED', isExtended: false }],
    ['DESCRIBE function;', { kind: 'describe-source', name: 'FUNCTION' }],
    ['DESCRIBE connector;', { kind: 'describe-source', name: 'CONNECTOR' }],
    ['DESCRIBE TABLES EXTENDED;', { kind: 'describe-sources', sourceKind: 'TABLE', isExtended: true }],
    [
      'ASSERT NOT EXISTS SCHEMA ID 3 TIMEOUT 2 MINUTES;',
      { exists: false, subject: null, id: 3, timeoutMs: 120_000 },
    ],
    [
      "CREATE SOURCE CONNECTOR IF NOT EXISTS c WITH ('Key'=1);",
      { type: 'SOURCE', ifNotExists: true, properties: new Map([['Key', { text: '1' }]]) },
    ],
    ['DROP /* ; */ STREAM 1st; -- end', { name: '1ST' }],
    [`SELECT ${'('.repeat(99)}1${')'.repeat(99)} FROM s;`, { kind: 'query' }],
    [`CREATE TYPE t AS ${'ARRAY<'.repeat(100)}INT${'>'.repeat(100)};`, { kind: 'create-type' }],
  ])('reads %s', (sql, expected) => expect(parseStatement(sql)).toMatchObject(expected))

  it('limits the parts of a type through maps and arrays too', () => {
    const wide = (length) => ({
      kind: 'STRUCT',
      fields: Array(length).fill({ name: 'F', type: { kind: 'INTEGER' } }),
    })
    const parse = (type, length) => () =>
      parseStatement(`CREATE TYPE t AS ${type};`, new Map([['WIDE', wide(length)]]))
    expect(parse('ARRAY<wide>', 9_998)).not.toThrow()
    expect(parse('ARRAY<wide>', 9_999)).toThrow('more than 10000 parts')
    expect(parse('MAP<INT, wide>', 9_998)).toThrow('more than 10000 parts')
  })

  it('splits at semicolons outside of quotes, and skips empty statements', () => {
    expect(splitStatements(";; a ';' ;\n`;` b -- c")).toEqual([
      { text: "a ';' ;", start: 3 },
      { text: '`;` b', start: 11 },
    ])
  })

  it('reads UTF-16 in either order, but not without its mark', () => {
    const marked = Buffer.from('\ufeffé;', 'utf16le')
    expect([marked, Buffer.from(marked).swap16()].map(decodeSqlFile)).toEqual(['é;', 'é;'])
    expect(() => decodeSqlFile(marked.subarray(2))).toThrow('line 1 is neither UTF-8 nor UTF-16')
  })
})
