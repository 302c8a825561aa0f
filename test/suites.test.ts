/** `npm test` stays quick, and every other test has a command that CI runs. */
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import manifest from '../package.json' with { type: 'json' }
import { executeSync } from './support/processes.ts'
import { FIRST_RELEASE, LAST_RELEASE, releasesSince } from './support/releases.ts'
import { changesSince, selectTests, serversOf, slowTestOf } from './support/selection.ts'
import { filesBySuite, suiteOf } from './support/suites.ts'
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
  ['test/faults/kill-loop.long.test.ts', 'integration'],
  ['test/integration/install.test.ts', 'integration'],
  ['test/integration/upgrade.test.ts', 'integration'],
  ['test/integration/platforms.test.ts', 'nightly'],
  ['test/year/year.long.test.ts', 'nightly'],
])('puts %s into the suite %s', (file, suite) => expect(suiteOf(file)).toBe(suite))

it.each(Object.keys(filesBySuite()))('has a command for the suite %s, which CI runs', (suite) => {
  const script = suite === 'unit' ? 'test' : `test:${suite}`
  expect(manifest.scripts[script]).toMatch(new RegExp(`vitest run --project '?${suite}`))
  const command = suite === 'unit' ? 'npm test' : `npm run ${script}`
  expect(readFileSync(new URL('../.ci/run', import.meta.url), 'utf8')).toMatch(
    new RegExp(`^ +${suite}\\) .*${command} `, 'm'),
  )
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

const ALWAYS = ['test/faults/kill-loop.long.test.ts', 'test/integration/docker/majority-compose.test.ts']

it('runs kafkajs on Compose after any change, and installs only Docker for it', () => {
  const always = selectTests(['LICENSE']).filter(slowTestOf)
  expect({ files: always.toSorted(), servers: serversOf(always) }).toEqual({
    files: ALWAYS,
    servers: ['docker-engine'],
  })
})

it.each([
  ['src/cli/deploy/balancer.ts', ['test/integration/balancer.test.ts']],
  ['test/faults/scenarios/job-queue.ts', ['test/faults/job-queue.long.test.ts']],
  ['test/integration/restore.test.ts', ['test/integration/restore.test.ts']],
  ['.ci/prometheus', ['test/integration/monitoring/prometheus.test.ts']],
  ['test/support/wait.ts', []],
])('selects the slow tests whose subject is %s', (file, tests) =>
  expect(new Set(selectTests([file])).difference(new Set(selectTests([])))).toEqual(new Set(tests)),
)

it('names only subjects and servers that exist', () => {
  const { integration } = filesBySuite()
  const subjects = new Set(integration.flatMap((file) => slowTestOf(file)?.subjects ?? []))
  const patterns = [...subjects, ...serversOf(integration).map((server) => `.ci/${server}`)]
  const options = { cwd: join(import.meta.dirname, '..'), exclude: ['**/node_modules'] }
  expect(patterns.filter((pattern) => globSync(pattern, options).length === 0)).toEqual([])
})

it('takes the changes since the first base that exists and differs from the checkout', () => {
  const cwd = testDirectory()
  const git = (words: string) =>
    executeSync(['git', '-c', 'user.name=test', '-c', 'user.email=test@example.com', ...words.split(' ')], {
      cwd,
    })
  const commit = (name: string) => {
    writeFileSync(join(cwd, name), name)
    git('add .')
    git(`commit -q -m ${name}`)
  }
  git('init -q -b main')
  for (const name of ['released', 'merged', 'later']) commit(name)
  git('checkout -q -b topic HEAD~1')
  commit('own')
  expect(changesSince(cwd, ['main', 'HEAD~2'])).toEqual(['own'])
  expect(changesSince(cwd, ['0'.repeat(40), 'HEAD', 'HEAD~2'])).toEqual(['merged', 'own'])
  expect(changesSince(cwd, ['@{upstream}'])).toBeNull()

  git('mv released renamed')
  writeFileSync(join(cwd, 'untracked'), '')
  expect(changesSince(cwd, ['HEAD'])).toEqual(['released', 'renamed', 'untracked'])
})
