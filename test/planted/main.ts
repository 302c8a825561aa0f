/** `npm run test:planted [TEXT]`: checks that the tests catch each planted bug whose file, name or tests have the text. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { conclude } from '../faults/support/script.ts'
import { tryExecuteSync } from '../support/processes.ts'
import { copyCheckout, loadBugs, plantBug } from './planting.ts'

/** A bug may cause an endless loop, which no test's timeout ends. */
const TIMEOUT_MS = 600_000

const text = process.argv[2] ?? ''
const bugs = (await loadBugs()).filter(({ file, name, tests }) => `${file} ${name} ${tests}`.includes(text))
if (bugs.length === 0) conclude([`no planted bug matches "${text}"`], '')

const copy = mkdtempSync(join(tmpdir(), 'sluice-planted-'))
process.on('exit', () => rmSync(copy, { recursive: true }))
copyCheckout(
  ['src', 'dist', 'test', 'docs', 'examples', 'package.json', 'tsconfig.json', 'vitest.config.ts'],
  copy,
)

function passes(tests: readonly string[]): boolean {
  const args = ['node_modules/vitest/vitest.mjs', 'run', '--bail', '1', '--no-cache', ...tests]
  return tryExecuteSync([process.execPath, ...args], { cwd: copy, timeout: TIMEOUT_MS }).code === 0
}

if (!passes([...new Set(bugs.flatMap(({ tests }) => tests))]))
  conclude(['the tests fail without any bug'], '')

const survivors = bugs.filter((bug) => {
  const remove = plantBug(bug, copy)
  const hasSurvived = passes(bug.tests)
  remove()
  console.log(`${hasSurvived ? 'SURVIVED' : 'caught  '} ${bug.name}`)
  return hasSurvived
})
conclude(
  survivors.map(({ name }) => `no test catches that ${name}`),
  `all ${bugs.length} bugs are caught`,
)
