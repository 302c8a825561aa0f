/** Random histories of leaders, followers and the controller. A failing one prints its transcript. */
import { expect, it } from 'vitest'
import { RandomHistory } from './random-history.ts'

const HISTORIES = 2_500
const STEPS = 400

it('keeps committed records in any history', () => {
  let acknowledgedCount = 0
  for (let seed = 1; seed <= HISTORIES; seed++) {
    const history = new RandomHistory(seed)
    const problem = history.run(STEPS)
    acknowledgedCount += history.promises.acknowledgedCount
    if (problem === null) continue
    const told = new RandomHistory(seed, true)
    told.run(STEPS)
    expect.fail(`seed ${seed}: ${problem}\n${told.lines.join('\n')}`)
  }
  // Check that the histories acknowledge something.
  expect(acknowledgedCount).toBeGreaterThan(HISTORIES)
})
