/** Runs many random group histories, and prints the transcript of one that fails. */
import { expect, it } from 'vitest'
import { RandomHistory } from './random-history.ts'

const HISTORIES = 150
const STEPS = 150

it('keeps its assignment and offset guarantees in every history', () => {
  let acceptedCount = 0
  let sharedCount = 0
  for (let seed = 1; seed <= HISTORIES; seed++) {
    const history = new RandomHistory(seed)
    const problem = history.run(STEPS)
    acceptedCount += history.promises.acceptedCount
    sharedCount += history.promises.sharedCount
    if (problem === null) continue
    const told = new RandomHistory(seed, true)
    told.run(STEPS)
    expect.fail(`seed ${seed}: ${problem}\n${told.lines.join('\n')}`)
  }
  // Histories without commits would prove nothing.
  expect(acceptedCount).toBeGreaterThan(100 * HISTORIES)
  expect(sharedCount).toBeGreaterThan(10 * HISTORIES)
})
