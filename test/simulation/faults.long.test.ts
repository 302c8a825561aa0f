/** Each kind of fault is injected and counted, and violates no invariant. */
import { expect, it } from 'vitest'
import { promiseTurn } from '../../src/runtime/node/timers/promise-turn.ts'
import { FAULTS } from '../../src/simulation/nemesis/nemesis.ts'
import { runSeed } from '../../src/simulation/run.ts'
import { sampleOf } from '../support/counts.ts'

const FAULTS_PER_COMMIT = 6
const FAULT_PHASE_MS = 4_000
/** A seed may disable the fault or find no target for it. */
const SEEDS_MAX = 12

it.each(sampleOf(FAULTS, FAULTS_PER_COMMIT))('%s', async (fault) => {
  for (let seed = 1; seed <= SEEDS_MAX; seed++) {
    const { faults, violations } = await runSeed({
      seed,
      nodes: 3,
      faultPhaseMs: FAULT_PHASE_MS,
      faults: [fault],
      hostTurn: promiseTurn,
    })
    expect(violations, `seed ${seed}`).toEqual([])
    if ((faults.get(fault) ?? 0) > 0) return
  }
  throw new Error(`None of ${SEEDS_MAX} seeds injected the fault`)
})
