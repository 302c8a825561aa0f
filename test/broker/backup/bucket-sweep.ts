/** Runs a range of bucket seeds: `npm run simulate:bucket -- FIRST COUNT`. A single seed prints its logs if it fails. */
import { bucketSoak, variantOf } from './support/bucket-soak.ts'

const [first = 1, count = 100] = process.argv.slice(2).map(Number)
const totals = { passed: 0, deletions: 0, restores: 0 }
for (let seed = first; seed < first + count; seed++) {
  try {
    const { deletions, restores } = await bucketSoak(seed, count === 1 ? console.log : null)
    totals.passed++
    totals.deletions += deletions
    totals.restores += restores
  } catch (error) {
    console.log(
      `Seed ${seed} ${JSON.stringify(variantOf(seed))}: ${count === 1 ? error.stack : error.message.slice(0, 600)}`,
    )
  }
}
console.log(
  `${totals.passed} of ${count} seeds passed, with ${totals.deletions} deletions of records and ${totals.restores} restores`,
)
process.exitCode = Number(totals.passed < count)
