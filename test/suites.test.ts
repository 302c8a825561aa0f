/** `npm test` stays quick, and every other test has a command that CI runs. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import manifest from '../package.json' with { type: 'json' }
import { recentChanges } from './support/changed-nightly.ts'
import { executeSync } from './support/processes.ts'
import { FIRST_RELEASE, LAST_RELEASE, releasesSince } from './support/releases.ts'
import { filesBySuite, nightlyTestsOf, suiteOf } from './support/suites.ts'
import { testDirectory } from './support/test-directory.ts'

it.each([
  ['test/storage/random-history.test.ts', 'unit'],
  ['test/smoke.test.ts', 'unit'],
  ['test/simulation/seeds.test.ts', 'unit'],
  ['test/broker/node/lost-data.test.ts', 'cluster'],
  ['test/services/sql/test-tool.test.ts', 'cluster'],
  ['test/cli/program.process.test.ts', 'processes'],
  ['test/cluster/three-brokers.test.ts', 'processes'],
  ['test/simulation/seeds.long.test.ts', 'simulation'],
  ['test/coordination/raft/simulation.test.ts', 'simulation'],
  ['test/faults/chaos.long.test.ts', 'integration'],
  ['test/integration/install.test.ts', 'integration'],
  ['test/integration/upgrade.test.ts', 'integration'],
  ['test/integration/platforms.test.ts', 'nightly'],
  ['test/year/year.long.test.ts', 'nightly'],
])('puts %s into the suite %s', (file, suite) => expect(suiteOf(file)).toBe(suite))

it.each(Object.keys(filesBySuite()))('has a command for the suite %s, which CI runs', (suite) => {
  const script = suite === 'unit' ? 'test' : `test:${suite}`
  expect(manifest.scripts[script]).toMatch(new RegExp(`vitest run --project '?${suite}`))
  const command = suite === 'unit' ? 'npm test' : `npm run ${script}`
  expect(readFileSync(new URL('../.ci/run', import.meta.url), 'utf8')).toContain(`${suite}) ${command} ;;`)
})

it('has every file named *.nightly.test.ts in the nightly suite, and no file that is missing', () => {
  const { nightly, ...others } = filesBySuite()
  const misplaced = Object.values(others)
    .flat()
    .filter((file) => file.endsWith('.nightly.test.ts'))
  expect({ misplaced, missing: nightly.filter((file) => !existsSync(file)) }).toEqual({
    misplaced: [],
    missing: [],
  })
})

it('upgrades from the last release in CI, and from the earlier ones in the nightly suite', () => {
  expect(releasesSince(FIRST_RELEASE)).toEqual([LAST_RELEASE])

  vi.stubEnv('TEST_SUITE', 'nightly')
  expect(releasesSince(FIRST_RELEASE)).toContain(FIRST_RELEASE)
  expect(releasesSince(FIRST_RELEASE)).not.toContain(LAST_RELEASE)
})

it.each([
  ['src/broker/node/node.ts', []],
  ['test/year/calendar.ts', ['test/year/year.long.test.ts']],
  ['.ci/platforms', ['test/integration/platforms.test.ts']],
  ['test/integration/restore.test.ts', ['test/integration/restore.test.ts']],
])('selects the nightly tests that %s belongs to', (file, tests) =>
  expect(nightlyTestsOf([file])).toEqual(tests),
)

it('counts a change as recent for a day, unless a release has it', () => {
  const cwd = testDirectory()
  const git = (words: string, env = {}) =>
    executeSync(['git', '-c', 'user.name=test', '-c', 'user.email=test@example.com', ...words.split(' ')], {
      cwd,
      env: { ...process.env, ...env },
    })
  git('init -q')
  for (const [name, time] of Object.entries({
    first: '01T00',
    old: '02T00',
    recent: '02T12',
    last: '03T01',
  })) {
    writeFileSync(join(cwd, name), '')
    git('add .')
    git(`commit -q -m ${name}`, { GIT_COMMITTER_DATE: `2020-01-${time}:00:00Z` })
  }
  expect(recentChanges(cwd, 'HEAD~3')).toEqual(['last', 'recent'])
  expect(recentChanges(cwd, 'HEAD~3', 'HEAD~1')).toEqual(['last'])

  for (const name of ['first', 'untracked']) writeFileSync(join(cwd, name), 'changed')
  expect(recentChanges(cwd, 'HEAD')).toEqual(['first', 'untracked'])
})
