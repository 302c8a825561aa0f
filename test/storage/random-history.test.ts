/**
 * Runs random histories of a partition on the memory disk, and checks them against a model after every
 * startup. A failing seed prints its trace. Raise `SEEDS` to search further, or set `FIRST_SEED` to replay
 * one.
 */
import { expect, it } from 'vitest'
import { RandomHistory } from './support/random-history.ts'

const FIRST_SEED = 1
const SEEDS = 120
const OPERATIONS = 60

it('no acknowledged record is lost, changed or duplicated, and no removed record reappears', async () => {
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    const incarnation = new RandomHistory(seed)
    const failure = await incarnation.run(OPERATIONS).then(
      () => null,
      (error: unknown) => error,
    )
    if (failure !== null) expect.fail(`seed ${seed}: ${String(failure)}\n${incarnation.trace.join('\n')}`)
  }
})
