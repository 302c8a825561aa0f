/** A short run of `processes.ts`, with each kind of fault. */
import { expect, it } from 'vitest'
import { runProcessFaults } from './processes.ts'

it('has exactly-once results while real instances on RocksDB fail', { timeout: 240_000 }, async () => {
  const { violations, faults, inputs, results } = await runProcessFaults({ kills: 2 })
  expect(violations).toEqual([])
  expect(faults).toEqual({ kill: 2, restart: 1, pause: 1, 'delete state': 1, 'delete state in use': 1 })
  expect(results).toBeGreaterThan(inputs)
})
