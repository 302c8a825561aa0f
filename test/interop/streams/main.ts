/**
 * Compares `sluice/streams` with Java's TopologyTestDriver on generated topologies: every node's keys, values and timestamps, after
 * every input record.
 *
 *   npm run interop:streams -- [COUNT] [FIRST_SEED]
 *
 * When one record reaches both sides of a join through different repartition topics, neither engine specifies which side is first.
 * A difference in such a topology is counted as `raced`.
 *
 * It needs Java and Maven. Java's results are cached by case, in the temporary directory.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { java } from '../programs.ts'
import { caseOf } from './cases.ts'
import { runCase } from './run-case.ts'

const [count = 1_100, firstSeed = 1] = process.argv.slice(2).map(Number)
const CACHE = join(tmpdir(), 'sluice-interop/streams-results')
const oracle = readFileSync(join(import.meta.dirname, '../java/StreamsOracle.java'), 'utf8')

const cases = Array.from({ length: count }, (_, index) => {
  const generated = caseOf(firstSeed + index)
  const text = [...generated.steps, ...generated.inputs, 'end\n'].join('\n')
  return {
    ...generated,
    seed: firstSeed + index,
    text,
    file: join(
      CACHE,
      createHash('sha256')
        .update(oracle + text)
        .digest('hex'),
    ),
  }
})

const missing = cases.filter(({ file }) => !existsSync(file))
if (missing.length > 0) {
  const [command, ...words] = java('StreamsOracle')
  const input = missing.map(({ text }) => text).join('')
  const results = execFileSync(command, words, { input, encoding: 'utf8', maxBuffer: 2 ** 30 }).split(
    /^end\n/m,
  )
  mkdirSync(CACHE, { recursive: true })
  for (const [index, { file }] of missing.entries()) writeFileSync(file, results[index])
}

function attempt(generated): string[] {
  try {
    return runCase(generated)
  } catch (error) {
    return [`error ${error.message}`]
  }
}

const totals = { equal: 0, records: 0, refusedByBoth: 0, failedInJava: 0, raced: 0, different: 0 }
for (const generated of cases) {
  const [expected, actual] = [
    readFileSync(generated.file, 'utf8').split('\n').slice(0, -1),
    attempt(generated),
  ]
  const failure = expected.find((line) => line.startsWith('error'))
  const at = expected.findIndex((line, index) => line !== actual[index])
  if (failure !== undefined && actual[0].startsWith('error')) totals.refusedByBoth++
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
process.exitCode = totals.different > 0 ? 1 : 0
