/**
 * Runs ksqlDB's validation cases, which are not part of this project.
 *
 *   npm run interop -- sql FOLDER [queries|rest] [PATTERN]
 *
 * The folder has `queries.jsonl.gz` and `rest.jsonl.gz`, with one case per line. PATTERN selects cases by id.
 * It exits with 1 if a case fails that is not in `known-failures.txt`.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { readCases } from '../support/sql/case-file.ts'
import { runQueryCase } from '../support/sql/queries.ts'
import { runRestCase } from '../support/sql/rest.ts'

const [folder, only, pattern = '.'] = process.argv.slice(2)
if (folder === undefined) throw new Error('Give the folder of the cases')
const knownFailures = readFileSync(
  new URL('../support/sql/known-failures.txt', import.meta.url),
  'utf8',
).split('\n')

async function runSuite(name: string, runCase): Promise<void> {
  const totals = {}
  for (const run of readCases(join(folder, `${name}.jsonl.gz`), new RegExp(pattern))) {
    const failure = await runCase(run).catch((error) => `the runner failed: ${error.stack}`)
    totals[run.kind] ??= { passed: 0, failed: 0 }
    totals[run.kind][failure === null ? 'passed' : 'failed']++

    const isKnown = knownFailures.includes(run.id)
    if (failure !== null) console.log(`${isKnown ? 'known' : 'FAILED'}: ${run.id}\n    ${failure}`)
    else if (isKnown) console.log(`passes now: ${run.id}`)
    if (failure !== null && !isKnown) process.exitCode = 1
  }
  console.log(name, totals)
}

if (only !== 'rest') await runSuite('queries', runQueryCase)
if (only !== 'queries') await runSuite('rest', runRestCase)
