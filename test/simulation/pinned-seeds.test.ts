/**
 * Seeds that once exposed a bug in the broker or in the simulator.
 *
 * Any change to the timing of the broker or to the list of faults changes a seed's history, so a seed may
 * stop reaching its bug. The broker bugs below also have unit tests, which do not depend on a seed.
 */
import { expect, it } from 'vitest'
import { promiseTurn } from '../../src/runtime/node/promise-turn.ts'
import { runSeed } from '../../src/simulation/run.ts'

/** The default of `npm run simulate`. */
const FAULT_PHASE_MS = 9_000

it.each([
  [647631, 'a truncation made a cleaned segment active, and recovery mistook its gaps for lost records'],
  [653977, 'the nemesis did not restart a node whose start failed after healing'],
  [
    660851,
    "a full disk rolled back a producer's first batch, and the broker accepted a later one as its first",
  ],
  [672523, 'a power loss removed the topic id of a new metadata log, and the broker did not restore it'],
  [654207, 'a late write recreated a deleted topic, and its first records counted as redelivered'],
])('seed %i: %s', async (seed) => {
  const { violations } = await runSeed({
    seed,
    nodes: 3,
    faultPhaseMs: FAULT_PHASE_MS,
    hostTurn: promiseTurn,
  })
  expect(violations).toEqual([])
})
