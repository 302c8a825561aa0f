import { describe, expect, it } from 'vitest'
import { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { isUserError } from '../../../src/services/sql/errors.ts'
import { planPull } from '../../../src/services/sql/planner/pull.ts'
import { planSelect } from '../../../src/services/sql/planner/select.ts'
import { Cursor } from '../../../src/services/sql/syntax/cursor.ts'
import { parseExpression } from '../../../src/services/sql/syntax/expression-parser.ts'
import { printExpression } from '../../../src/services/sql/syntax/expressions.ts'
import { splitStatements } from '../../../src/services/sql/syntax/lexer.ts'
import { on, run } from './sandbox.ts'

const ROUNDS = Number(process.env.FUZZ_ROUNDS ?? 3_000)
const SOURCES = `
  CREATE STREAM s (k INT KEY, n BIGINT, t STRING, a ARRAY<INT>, m MAP<STRING, DOUBLE>, r STRUCT<f DECIMAL(4, 2)>) ${on('s')};
  CREATE SOURCE TABLE u (id INT PRIMARY KEY, t STRING, d DATE) ${on('u')};`
const EXPRESSIONS = [
  "CASE WHEN n NOT BETWEEN - 1 AND 2.5 OR t LIKE 'a%' ESCAPE '!' THEN CAST ( m [ 'x' ] AS DECIMAL ( 4 , 2 ) ) ELSE r -> f * 2 END",
  "REDUCE ( TRANSFORM ( a , x => x + k ) , 0 , ( p , q ) => p % q ) IN ( 1 , '2' , NULL ) AND t IS NOT DISTINCT FROM `T`",
  "STRUCT ( x := MAP ( t := ARRAY [ 1e3 , - n ] ) , y := TIMESTAMPADD ( DAYS , 1 , '2026' ) ) IS NULL",
]
const STATEMENTS = [
  ...EXPRESSIONS.map(
    (expression) => `CREATE OR REPLACE STREAM o AS SELECT k , ${expression} AS v FROM s PARTITION BY k ;`,
  ),
  'CREATE TABLE o AS SELECT t , WINDOWEND AS e , TOPK ( n , 2 ) FROM s WINDOW HOPPING ( SIZE 2 DAYS , ADVANCE BY 1 DAY , GRACE PERIOD 0 SECONDS ) GROUP BY t HAVING COUNT ( * ) > 1 EMIT FINAL ;',
  "CREATE STREAM o WITH ( FORMAT = 'PROTOBUF' , PARTITIONS = 2 ) AS SELECT * , r -> * , EXPLODE ( a ) FROM s LEFT JOIN u ON k = id ;",
  'SELECT x . t , d FROM ( SELECT * FROM u WHERE id IN ( 1 , 2 ) OR id >= 7 ) x ORDER BY 2 DESC LIMIT 3 ;',
  "CREATE TABLE o ( k STRUCT < a INT > PRIMARY KEY , h BYTES HEADER ( 'h' ) , v MAP < STRING , TIME > ) WITH ( KAFKA_TOPIC = 'o' , FORMAT = 'AVRO' ) ;",
  "INSERT INTO s ( k , t , a , r ) VALUES ( 1 , 'x' , ARRAY [ 1 ] , STRUCT ( f := 1.5 ) ) ;",
  'EXPLAIN INSERT INTO o SELECT * FROM s ;',
  'ALTER STREAM s ADD COLUMN z VARCHAR ;',
]
const WORDS = [
  ...new Set(STATEMENTS.flatMap((sql) => sql.split(' '))),
  "'",
  '`',
  '/*',
  '--',
  '\0',
  '😀',
  '${',
  '9'.repeat(30),
  '`__proto__`',
  'constructor',
]

function mutate(sql: string, random: SeededRandom): string {
  const words = sql.split(' ')
  for (let count = 1 + random.below(2); count > 0; count--)
    words.splice(
      random.below(words.length),
      random.below(2),
      ...(random.chance(0.8) ? [random.pick(WORDS)] : []),
    )
  return words.join(' ')
}

describe('mutated SQL', () => {
  it("is executed or refused as a user's mistake", async () => {
    const [random, crashes] = [new SeededRandom(1), []]
    let sandbox = await run(SOURCES)
    let accepted = 0
    for (let round = 0; round < ROUNDS; round++) {
      const sql = mutate(random.pick(STATEMENTS), random)
      try {
        for (const { text } of splitStatements(sql)) {
          const { kind, query } = (await sandbox.execute(text)) ?? {}
          const input = {
            catalog: sandbox.catalog,
            functions: sandbox.functions,
            config: new Map(),
            partitionCounts: new Map(),
          }
          if (kind === 'query') query.emit ? planSelect(query, true, input) : planPull(query, input)
        }
        accepted++
        await run(
          "INSERT INTO s VALUES (1, 2, 'a', ARRAY[1, NULL], MAP('x' := 1e0), STRUCT(f := 1.5));",
          sandbox,
        ).catch(() => {})
        sandbox = await run(SOURCES)
      } catch (error) {
        if (!isUserError(error)) crashes.push(`${sql}: ${error.stack}`)
      }
    }
    expect(crashes.slice(0, 3)).toEqual([])
    expect(accepted).toBeGreaterThan(ROUNDS / 50)
  }, 600_000)

  it('prints as text that parses to the same tree', () => {
    const random = new SeededRandom(2)
    const parse = (sql: string) => parseExpression(new Cursor(sql))
    const trees = Array.from({ length: ROUNDS }, () => mutate(random.pick(EXPRESSIONS), random)).flatMap(
      (sql) => {
        try {
          return [parse(sql)]
        } catch {
          return []
        }
      },
    )
    expect(trees.length).toBeGreaterThan(ROUNDS / 20)
    for (const tree of trees) expect(parse(printExpression(tree))).toEqual(tree)
  })
})

describe('hostile SQL', () => {
  const nest = (wrap: (inner: string) => string, depth: number) =>
    Array.from({ length: depth }).reduce(wrap, 'k')
  it.each([
    ['parentheses', `${'('.repeat(50_000)}k`],
    ['a sum', `${'k + '.repeat(50_000)}k`],
    ['negations', `${'NOT '.repeat(50_000)}k`],
    ['fields', `r${'->f'.repeat(50_000)}`],
    ['a type', `CAST(k AS ${'ARRAY<'.repeat(50_000)}`],
    ['subqueries', `k FROM ${'(SELECT k FROM '.repeat(50_000)}`],
    ['cases in subjects', nest((inner) => `CASE ${inner} WHEN 1 THEN 1 WHEN 2 THEN 2 END`, 40)],
    ['a long text', `'${'x'.repeat(2_000_000)}'`],
  ])('refuses %s past the limit', async (_name, expression) => {
    await expect(run(`SELECT ${expression} FROM s;`)).rejects.toThrow(
      /nested more than|longer than|too large/,
    )
  })

  it.each([
    ['BETWEEN', nest((inner) => `CASE WHEN ${inner} BETWEEN 1 AND 2 THEN 1 END`, 30)],
    ['IN', nest((inner) => `CASE WHEN ${inner} IN (1, 2) THEN 1 END`, 30)],
    ['a long list', `k IN (${Array.from({ length: 20_000 }, (_, index) => index).join()})`],
  ])('plans and runs %s in time linear in its size', async (_name, expression) => {
    const sandbox = await run(
      `${SOURCES} CREATE STREAM o AS SELECT k, ${expression} FROM s; INSERT INTO s (k) VALUES (1);`,
    )
    expect(sandbox.recordsOf('O')).toHaveLength(1)
  })

  it('refuses custom types that double with each statement', async () => {
    const types = Array.from(
      { length: 40 },
      (_, index) => `CREATE TYPE t${index + 1} AS STRUCT<a t${index}, b t${index}>;`,
    )
    await expect(run(`CREATE TYPE t0 AS INT; ${types.join('')}`)).rejects.toThrow('more than 10000 parts')
  })
})
