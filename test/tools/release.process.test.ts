import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { Release, selectSteps } from '../../tools/release.ts'
import { executeSync } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'
import { until } from '../support/wait.ts'

const COMMIT =
  'git add . && git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m test'
const step = (name, command = '', options = {}) => ({
  name,
  command: `echo ${name} >>"$CHECKOUT/ran"\n${command}`,
  runs: 'alone',
  ...options,
})
const STEPS = [
  step('first', 'if [ -e "$CHECKOUT/broken" ]; then echo lost a record; exit 1; fi'),
  step('second'),
  step('pack', 'mkdir "$PACKAGES"; test ! -e "$CHECKOUT/broken-pack"', { readsDocs: true, isFinal: true }),
]

function checkout() {
  const path = testDirectory()
  const run = (command) => executeSync(['sh', '-ec', command], { cwd: path })
  run(
    `git init -q; printf 'release\\nran\\nbroken*\\n' >.gitignore; echo '{"version":"1.2.3"}' >package.json; ${COMMIT}`,
  )
  const results = join(path, 'release/1.2.3')
  return {
    path,
    run,
    results,
    release: (steps = STEPS, options = {}) => new Release(path).run(steps, options),
    note: (text) =>
      run(`printf '${text}' | git -c user.name=CI -c user.email=ci@localhost notes --ref ci append --file -`),
    /** The steps since the last call. */
    ran: () => run('cat ran 2>/dev/null || true; rm -f ran').split('\n').filter(Boolean),
    hasPackages: () => existsSync(join(results, 'packages')),
  }
}

it('runs the other checks after a failure, continues with that step, and reports its log', async () => {
  const { run, release, ran, results, hasPackages } = checkout()
  run('touch broken')
  await expect(release()).rejects.toThrow('These steps did not pass: first.')
  expect({ ran: ran(), hasPackages: hasPackages() }).toEqual({ ran: ['first', 'second'], hasPackages: false })

  run('rm broken')
  await release()
  expect({ ran: ran(), hasPackages: hasPackages() }).toEqual({ ran: ['first', 'pack'], hasPackages: true })
  const [, log] = /Read (\S+) before/.exec(readFileSync(join(results, 'report.md'), 'utf8'))
  expect(readFileSync(join(results, log), 'utf8')).toBe('lost a record\n')

  await release()
  expect({ ran: ran(), hasPackages: hasPackages() }).toEqual({ ran: [], hasPackages: true })
})

it.each([
  ['README.md', ['pack']],
  ['docs/start/install.md', ['pack']],
  ['tools/release/known-failures.json', ['pack']],
  ['tools/release/README.md', ['pack']],
  ['src/docs/README.md', ['first', 'second', 'pack']],
])('after a commit of %s, runs %j again', async (file, steps) => {
  const { run, release, ran } = checkout()
  await release()
  ran()
  run(`mkdir -p $(dirname ${file}); touch ${file}; ${COMMIT}`)
  await release()
  expect(ran()).toEqual(steps)
})

it('continues in another clone, if the results are committed', async () => {
  const { path, run, release } = checkout()
  await release(selectSteps(STEPS, ['first']))
  run(`git add --force release/*/*.passed; ${COMMIT}`)

  const clone = testDirectory()
  run(`git clone -q ${path} ${clone}`)
  await new Release(clone).run(STEPS)
  expect(readFileSync(join(clone, 'ran'), 'utf8')).toBe('second\npack\n')
})

it.each([
  ['every stage of a step', 'unit\\ncheck', 'true', ['pack']],
  ['every stage, before a change of the docs', 'unit\\ncheck', `touch README.md; ${COMMIT}`, ['pack']],
  ['every stage, before a change of the code', 'unit\\ncheck', `touch a.ts; ${COMMIT}`, ['ci', 'pack']],
  ['a stage that has also failed', 'unit FAILED\\nunit\\ncheck', 'true', ['ci', 'pack']],
  ['only some stages', 'check\\nunit with ALL_TESTS only', 'true', ['ci', 'pack']],
])('after CI has passed %s, runs what is left', async (_name, stages, change, steps) => {
  const { run, note, release, ran, results } = checkout()
  note(stages)
  run(change)
  await release([step('ci', '', { ciNotes: ['check', 'unit'] }), STEPS[2]])
  expect(ran()).toEqual(steps)
  expect(readFileSync(join(results, 'report.md'), 'utf8').includes('in CI')).toBe(!steps.includes('ci'))
})

it('takes no pass from CI after a later failure there', async () => {
  const { run, note, release, ran } = checkout()
  const steps = [step('ci', '', { ciNotes: ['unit with ALL_TESTS'] }), STEPS[2]]
  note('unit with ALL_TESTS')
  await release(steps)
  expect(ran()).toEqual(['pack'])

  run(`touch README.md; ${COMMIT}`)
  note('unit FAILED')
  await release(steps)
  expect(ran()).toEqual(['ci', 'pack'])
})

it('repeats a named step that CI has passed, and then takes no pass from CI for it', async () => {
  const { note, release } = checkout()
  const failing = step('ci', 'exit 1', { ciNotes: ['unit'] })
  note('unit')
  await expect(release([failing], { repeats: true })).rejects.toThrow('did not pass: ci.')
  await expect(release([failing, STEPS[2]])).rejects.toThrow('did not pass: ci')
})

it('leaves no packages of an earlier commit, or of a final step that failed', async () => {
  const { run, release, results } = checkout()
  await release()
  run(`touch broken-pack; ${COMMIT}`)
  await expect(release()).rejects.toThrow('These steps did not pass: pack.')
  expect(readdirSync(results).filter((name) => /^(packages|report)/.test(name))).toEqual([])
})

it('runs named checks ahead of the others, but never packs without them', async () => {
  const { release, ran } = checkout()
  expect(() => selectSteps(STEPS, ['pack'])).toThrow('Unknown check "pack". The checks are: first second')
  await release(selectSteps(STEPS, ['second']))
  await release()
  expect(ran()).toEqual(['second', 'first', 'pack'])
})

it('checks the commit, without ignored files and later changes', async () => {
  const { run, release, ran } = checkout()
  run('touch broken-and-ignored')
  await release([
    step('edit', `cd "$CHECKOUT"; touch edited; ${COMMIT}`),
    step('look', 'test ! -e edited; test ! -e broken-and-ignored; test -e package.json'),
  ])
  expect(ran()).toEqual(['edit', 'look'])
})

it('refuses a checkout with changes', () => {
  const { path } = checkout()
  writeFileSync(join(path, 'new.ts'), '')
  expect(() => new Release(path)).toThrow(/needs a clean checkout.*new\.ts/s)
})

it('ends its steps when it is interrupted, and counts none as passed or failed', async () => {
  const { path, ran, results } = checkout()
  const release = new Release(path)
  const running = release.run([step('long', 'sleep 600'), ...STEPS])
  await until('the step runs', 30_000, () => existsSync(join(path, 'ran')))
  release.interrupt()
  await expect(running).rejects.toThrow('did not pass')
  expect({ ran: ran(), files: readdirSync(results) }).toEqual({ ran: ['long'], files: ['long.log'] })
})
