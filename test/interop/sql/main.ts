/**
 * Runs ksqlDB's validation cases, which are not part of this project.
 *
 *   npm run interop:sql -- FOLDER [queries|rest] [PATTERN]
 *
 * The folder has `queries.jsonl.gz` and `rest.jsonl.gz`, with one case per line. PATTERN selects cases by id.
 */
import { join } from 'node:path'
import { readCases } from './case-file.ts'
import { runQueryCase } from './queries.ts'
import { runRestCase } from './rest.ts'

const [folder, only, pattern = '.'] = process.argv.slice(2)
if (folder === undefined) throw new Error('Give the folder of the cases')

async function runSuite(name: string, runCase): Promise<void> {
  const totals = {}
  for (const run of readCases(join(folder, `${name}.jsonl.gz`), new RegExp(pattern))) {
    const failure = await runCase(run).catch((error) => `the runner failed: ${error.stack}`)
    totals[run.kind] ??= { passed: 0, failed: 0 }
    totals[run.kind][failure === null ? 'passed' : 'failed']++
    if (failure !== null) console.log(`${run.id}\n    ${failure}`)
  }
  console.log(name, totals)
}

if (only !== 'rest') await runSuite('queries', runQueryCase)
if (only !== 'queries') await runSuite('rest', runRestCase)
