/**
 * Compares `sluice/streams` with Java's TopologyTestDriver on generated topologies: every node's keys, values and timestamps, after
 * every input record.
 *
 *   npm run interop -- streams [COUNT] [FIRST_SEED]
 *
 * When one record reaches both sides of a join through different repartition topics, neither engine specifies which side is first.
 * A difference in such a topology is counted as `raced`.
 *
 * It needs Java and Maven, and exits with 1 on any difference that `KNOWN_DIFFERENCES` does not list.
 */
import { caseOf } from '../support/streams/cases.ts'
import { javaResults, KNOWN_DIFFERENCES } from '../support/streams/java-results.ts'
import { runCase } from '../support/streams/run-case.ts'

const [count = 1_100, firstSeed = 1] = process.argv.slice(2).map(Number)
const cases = javaResults(
  Array.from({ length: count }, (_, index) => ({ ...caseOf(firstSeed + index), seed: firstSeed + index })),
)

function attempt(generated): string[] {
  try {
    return runCase(generated)
  } catch (error) {
    return [`error ${error.message}`]
  }
}

const totals = { equal: 0, records: 0, refusedByBoth: 0, failedInJava: 0, raced: 0, different: 0 }
const unknown = []
for (const generated of cases) {
  const { expected, seed } = generated
  const actual = attempt(generated)
  const failure = expected.find((line) => line.startsWith('error'))
  const at = expected.findIndex((line, index) => line !== actual[index])
  const isRefused = failure !== undefined && actual[0].startsWith('error')
  if (at >= 0 && !isRefused && !KNOWN_DIFFERENCES.includes(seed)) unknown.push(seed)

  if (isRefused) totals.refusedByBoth++
  else if (failure !== undefined && expected[at] === failure) {
    totals.failedInJava++
    console.log(`seed ${generated.seed}: Java failed: ${failure.slice(0, 200)}`)
  } else if (at < 0) {
    totals.equal++
    totals.records += actual.join(' ').split('@').length - 1
  } else if (generated.joinsOneSource) {
    totals.raced++
    console.log(`seed ${generated.seed}: differs, and one record reaches both sides of a join`)
  } else {
    totals.different++
    const steps = generated.steps.map((step, id) => `  ${id}: ${step}`)
    console.log(
      [
        `seed ${generated.seed}, record ${at}: ${generated.inputs[at]}`,
        ...steps,
        `  Java:   ${expected[at]}`,
        `  Sluice: ${actual[at]}`,
      ].join('\n'),
    )
  }
}
console.log(totals)
if (unknown.length > 0) console.log(`Not in KNOWN_DIFFERENCES: ${unknown.join(', ')}`)
process.exitCode = unknown.length > 0 ? 1 : 0
