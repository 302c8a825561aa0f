/** The lists of scenarios match the files, and the runner is transparent to the scenario that it starts. */
import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { bench } from '../../bench/main.ts'
import { scenarioFile } from '../../tools/scenario-runner.ts'
import { faults } from '../faults/main.ts'
import { interop } from '../interop/main.ts'
import { launch, tryExecuteSync } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'

const RUNNER = new URL('../../tools/scenario-runner.ts', import.meta.url)

const runNode = (...args: string[]) => tryExecuteSync([process.execPath, ...args])

/** Returns the entry point of a suite whose only scenario is `probe`. */
function writeSuite(source: string, file = 'probe.ts'): string {
  const directory = testDirectory()
  const suite = { command: 'sample', directory, scenarios: { probe: { file, skipsBuild: true } } }
  const main = join(directory, 'main.mjs')
  writeFileSync(join(directory, file), source, { mode: 0o755 })
  writeFileSync(main, `import { runSuite } from "${RUNNER}"\nrunSuite(${JSON.stringify(suite)})`)
  return main
}

describe.each([bench, faults, interop])('npm run $command', (suite) => {
  const listed = Object.keys(suite.scenarios).map((name) => scenarioFile(suite, name))

  it('lists every scenario file', () => {
    const directory = join(suite.directory, 'scenarios')
    expect(readdirSync(directory).filter((file) => !listed.includes(join(directory, file)))).toEqual([])
  })

  it('lists no missing file', () => {
    expect(listed.filter((file) => !existsSync(file))).toEqual([])
  })

  it('has no script beside the entry point', () => {
    expect(readdirSync(suite.directory).filter((file) => /(?<!\.test)\.ts$/.test(file))).toEqual(['main.ts'])
  })

  it('prints the scenarios without a name', () => {
    const { code, stdout } = runNode(join(suite.directory, 'main.ts'))
    expect(code).toBe(0)
    for (const [name, { summary, needs = 'only Node.js', duration }] of Object.entries(suite.scenarios))
      expect(stdout.replace(/\s+/g, ' ')).toContain(
        `${name} ${summary} Needs: ${needs}. Duration: ${duration}.`,
      )
  })
})

it.each([
  ['probe.ts', 'console.log(process.argv.slice(2).join("|")); process.exitCode = 7'],
  ['probe', '#!/bin/sh\necho "$1|$2|$3"; exit 7'],
])('passes on the arguments and the exit status of %s', (file, source) => {
  const result = runNode(writeSuite(source, file), 'probe', '--help', '', 'a $b')
  expect(result).toMatchObject({ code: 7, stdout: '--help||a $b\n', stderr: '' })
})

it.each([
  ['SIGINT', [9, null]],
  ['SIGTERM', [null, 'SIGTERM']],
] as const)('passes on %s', async (signal, outcome) => {
  const main = writeSuite(
    'process.on("SIGINT", () => process.exit(9)); process.stdin.resume(); console.log("ready")',
  )
  const runner = launch([process.execPath, main, 'probe'])
  await runner.line(/ready/)
  const ended = await runner.kill(signal)
  expect([ended.code, ended.signal]).toEqual(outcome)
})

it.each(['absent', 'constructor'])('rejects the name %s', (name) => {
  expect(runNode(writeSuite(''), name)).toMatchObject({
    code: 2,
    stderr: `Unknown scenario "${name}". To list the scenarios, run: npm run sample\n`,
  })
})
