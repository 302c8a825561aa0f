/** Runs many random administration histories. A failure prints its history. */
import { expect, it } from 'vitest'
import { emptyImage } from '../../../src/coordination/metadata/image/image.ts'
import { snapshotRecords } from '../../../src/coordination/metadata/image/snapshot.ts'
import { Administration } from './administration.ts'
import { applied, plain } from './support.ts'

const HISTORIES = 300
const STEPS = 300

it('keeps every partition valid, loses no committed records, and completes every reassignment', () => {
  let commits = 0
  for (let seed = 1; seed <= HISTORIES; seed++) {
    const history = new Administration(seed)
    const problem = history.run(STEPS)
    commits += history.checks.commits
    if (problem !== null) {
      const history = new Administration(seed, true)
      history.run(STEPS)
      expect.fail(`seed ${seed}: ${problem}\n${history.lines.join('\n')}`)
    }
    if (seed % 20 > 0) continue
    expect(plain(applied(history.begin, history.log))).toEqual(plain(history.image))
    expect(plain(applied(emptyImage, [...snapshotRecords(history.image)]))).toEqual(plain(history.image))
  }
  // A history that never commits would pass trivially.
  expect(commits).toBeGreaterThan(HISTORIES * 10)
})
