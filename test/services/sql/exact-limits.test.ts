/** Aggregates are exact up to their limit, and halt beyond it. */
import { describe, expect, it } from 'vitest'
import { COLLECTING_AGGREGATES } from '../../../src/services/sql/functions/collectors.ts'
import { DISTINCT_COUNTS } from '../../../src/services/sql/functions/distinct-counts.ts'
import { on, rowsOf, run } from './sandbox.ts'

const SOURCE = `CREATE STREAM s (k STRING KEY, low INT, high INT) ${on('s')};`
const table = (value: string, total: number) => `CREATE OR REPLACE TABLE r AS SELECT k, ${value} AS v
  FROM (SELECT k, EXPLODE(GENERATE_SERIES(low, high)) AS n FROM s) GROUP BY k HAVING COUNT(*) = ${total};`
const insert = (low: number, high: number) => `INSERT INTO s VALUES ('k', ${low}, ${high});`

it.each([
  'ARRAY_LENGTH(COLLECT_LIST(n))',
  'ARRAY_LENGTH(COLLECT_SET(n))',
  'ARRAY_LENGTH(MAP_KEYS(HISTOGRAM(CAST(n AS STRING))))',
])('halts %s beyond its limit, which OR REPLACE can raise', async (value) => {
  const limit = (items) => `SET 'ksql.functions.max.items' = '${items}';`
  const sandbox = await run(limit(2) + SOURCE + table(value, 3) + insert(1, 2))
  await run(limit(3) + table(value, 3) + insert(3, 3), sandbox)
  expect(await rowsOf(sandbox, 'R')).toEqual(['k: 3'])
  await expect(run(insert(4, 4), sandbox)).rejects.toThrow('for the key k: There are more than 3 items')
})

it('halts at 1,001 items by default', async () => {
  const sandbox = await run(SOURCE + table('ARRAY_LENGTH(COLLECT_LIST(n))', 1_000) + insert(1, 1_000))
  expect(await rowsOf(sandbox, 'R')).toEqual(['k: 1000'])
  await expect(run(insert(0, 0), sandbox)).rejects.toThrow('more than 1000 items')
})

it('halts ATTR when a row leaves a group whose values it has not all kept', () => {
  const attr = COLLECTING_AGGREGATES.find(({ name }) => name === 'ATTR').overloads[0].create({})
  const filled = (length: number) =>
    Array.from({ length }, (_, index) => index).reduce(
      (state, value) => attr.add(state, value),
      attr.initial(),
    )
  expect(attr.result(attr.remove(filled(999), 0))).toBeNull()
  expect(() => attr.remove(filled(1_001), 0)).toThrow('1000 distinct values')
})

it('counts nulls and the text null under the one key that a histogram has for both', async () => {
  const value = "HISTOGRAM(CASE WHEN n = 1 THEN 'null' END)"
  expect(await rowsOf(await run(SOURCE + table(value, 3) + insert(1, 3)), 'R')).toEqual(['k: {null=3}'])
})

describe('a count of distinct values', () => {
  const [estimated, exact] = DISTINCT_COUNTS.map(({ overloads }) => overloads[0].create({}))
  const filled = (accumulator, low: number, count: number) =>
    Array.from({ length: count }, (_, index) => low + index).reduce(
      (state, value) => accumulator.add(state, value),
      accumulator.initial(),
    )

  it('is exact where the estimate is not, and fails beyond 50,000', () => {
    const parts = Array.from({ length: 10 }, (_, index) => filled(exact, 5_000 * index, 5_000))
    const full = parts.reduce(exact.merge)
    expect(exact.result(exact.add(full, 7))).toBe(50_000n)
    expect(() => exact.add(full, -1)).toThrow('APPROX_COUNT_DISTINCT')
    expect(Number(estimated.result(estimated.add(full, -1))) / 50_000).toBeCloseTo(1, 1)
  })

  it('continues from the state of an estimate only while that has every value', () => {
    const few = exact.merge(filled(estimated, 0, 2_047), filled(exact, 2_000, 100))
    expect(exact.result(exact.add(few, 5))).toBe(2_100n)
    expect(() => exact.add(filled(estimated, 0, 2_048), 5)).toThrow('is an estimate')
  })

  it('becomes an estimate with OR REPLACE, and keeps its state', async () => {
    const first = SOURCE + table('COUNT_DISTINCT(n)', 5) + insert(1, 3)
    const sandbox = await run(first + table('APPROX_COUNT_DISTINCT(n)', 5) + insert(3, 4))
    expect(await rowsOf(sandbox, 'R')).toEqual(['k: 4'])
  })
})
