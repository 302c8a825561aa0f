/** Nodes join, become voters, are drained and removed, and return, without violating an invariant. */
import { expect, it } from 'vitest'
import { promiseTurn } from '../../src/runtime/node/timers/promise-turn.ts'
import { runSeed } from '../../src/simulation/run.ts'

const FAULT_PHASE_MS = 6_000
const SEEDS_MAX = 60

/** The steps that the operator writes to the transcript. */
const STEPS = [
  /operator node-4 joins/,
  /operator node-4 becomes a voter/,
  /operator node-4 takes over replicas/,
  /operator node-[123] stops/,
  /operator node-[123] is removed/,
  /operator node-[123] joins/,
  /operator node-5 joins/,
]

const run = (seed: number) =>
  runSeed({ seed, nodes: 3, faultPhaseMs: FAULT_PHASE_MS, keepsLines: true, hostTurn: promiseTurn })

/** The seed alone selects the workloads, so a run of 1 ms shows whether node changes are among them. */
async function changesNodes(seed: number): Promise<boolean> {
  const options = { seed, nodes: 3, faultPhaseMs: 1, skipsChecks: true, hostTurn: promiseTurn }
  return (await runSeed(options)).loads.has('node changes')
}

it('covers every step across seeds, deterministically', async () => {
  const left = new Set(STEPS)
  let isRepeated = false
  for (let seed = 1; left.size > 0 && seed <= SEEDS_MAX; seed++) {
    if (!(await changesNodes(seed))) continue
    const { lines, violations, hash } = await run(seed)
    if (!isRepeated) expect((await run(seed)).hash).toBe(hash)
    isRepeated = true
    expect(violations, `seed ${seed}`).toEqual([])
    for (const step of left) if (lines.some((line) => step.test(line))) left.delete(step)
  }
  expect([...left]).toEqual([])
}, 300_000)
