/** Generated queries have DuckDB's results, whatever their partitions, backlog, servers and faults. `run.ts` sweeps more seeds. */
import { afterAll, expect, it } from 'vitest'
import { runSeed, startOracle } from './run.ts'

const oracle = startOracle()
afterAll(oracle[Symbol.asyncDispose])

// Between them, they have each pair of the choices of `setUpOf` on several partitions. Seed 34 joins an aggregate at the end of a chain.
it.each([1, 2, 7, 11, 13, 34])('has the results of DuckDB with seed %i', async (seed) => {
  expect(await runSeed(seed, oracle)).toEqual([])
})
