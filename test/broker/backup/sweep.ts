/** Runs a range of backup seeds: `npm run simulate:backup -- FIRST COUNT`. */
import { soak } from './support/soak.ts'

const [first = 1, count = 100] = process.argv.slice(2).map(Number)
let failedCount = 0
let restoredCount = 0
for (let seed = first; seed < first + count; seed++) {
  try {
    restoredCount += await soak(seed)
  } catch (error) {
    failedCount++
    console.log(`Seed ${seed}: ${error.stack.slice(0, 600)}`)
  }
}
console.log(`${count - failedCount} of ${count} seeds passed, with ${restoredCount} restores`)
process.exitCode = Number(failedCount > 0)
