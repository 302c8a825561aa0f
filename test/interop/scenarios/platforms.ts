/**
 * `npm run interop -- platforms [--only NAME]...`: runs the packed tarballs on arm64 under qemu, on Bun
 * and Deno, in bundles and in Jest. NAME is the start of a case's name, such as `arm64`, `bun`, `deno`, `bundlers` or
 * `jest`. `--short` selects the nightly cases. It needs Debian on x64, where .ci/platforms installs what is missing.
 */
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { execute } from '../../support/processes.ts'
import { PLATFORM_CASES } from '../support/platforms/cases.ts'
import { Workspace } from '../support/platforms/workspace.ts'

const { values: options } = parseArgs({
  options: { only: { type: 'string', multiple: true, default: [''] }, short: { type: 'boolean' } },
})
const cases = PLATFORM_CASES.filter(
  ({ name, isShort }) =>
    options.only.some((start) => new RegExp(`^${RegExp.escape(start)}\\b`).test(name)) &&
    (isShort || !options.short),
)
if (cases.length === 0) {
  console.error(`No case matches. They are:\n${PLATFORM_CASES.map(({ name }) => name).join('\n')}`)
  process.exit(2)
}

const tools = await execute([resolve(import.meta.dirname, '../../../.ci/platforms')])
using workspace = new Workspace(tools.trim())
let failedCount = 0
for (const { name, run } of cases) {
  const startMs = performance.now()
  try {
    const note = await run(workspace)
    console.log(`ok      ${name} (${note}; ${Math.round((performance.now() - startMs) / 1_000)} s)`)
  } catch (error) {
    failedCount++
    console.log(`FAILED  ${name}\n`, error)
  }
}

console.log(`${cases.length - failedCount} passed, ${failedCount} failed`)
if (failedCount > 0) process.exitCode = 1
