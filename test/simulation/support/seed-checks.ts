/** Checks over a range of seeds, shared by the quick samples and the long runs. */
import { expect } from 'vitest'
import { promiseTurn } from '../../../src/runtime/node/timers/promise-turn.ts'
import { runSeed } from '../../../src/simulation/run.ts'

const SWEEP_FAULT_PHASE_MS = 2_000
const DETERMINISM_FAULT_PHASE_MS = 80
const NODES_MAX = 3

/** Expects no violation in `count` seeds starting at `from`. Returns the workloads that ran, sorted. */
export async function expectNoViolations(from: number, count: number, tiers = false): Promise<string[]> {
  const ran = new Set<string>()
  for (let seed = from; seed < from + count; seed++) {
    const { violations, acknowledged, loads } = await runSeed({
      seed,
      nodes: 3,
      tiers,
      faultPhaseMs: SWEEP_FAULT_PHASE_MS,
      hostTurn: promiseTurn,
    })
    expect(violations, `seed ${seed}`).toEqual([])
    expect(acknowledged).toBeGreaterThan(0)
    for (const load of loads.keys()) ran.add(load)
  }
  return [...ran].sort()
}

/** Runs the start of each seed twice, on one to three nodes. Both runs must match, and no two seeds may. */
export async function expectDeterminism(from: number, count: number): Promise<void> {
  const hashes = new Set<string>()
  for (let seed = from; seed < from + count; seed++) {
    const options = {
      seed,
      nodes: 1 + (seed % NODES_MAX),
      faultPhaseMs: DETERMINISM_FAULT_PHASE_MS,
      skipsChecks: true,
      hostTurn: promiseTurn,
    }
    const first = await runSeed(options)
    const second = await runSeed(options)
    expect([second.hash, second.events], `seed ${seed}`).toEqual([first.hash, first.events])
    hashes.add(first.hash)
  }
  expect(hashes.size).toBe(count)
}
