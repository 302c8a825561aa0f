import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { gunzipSync } from 'node:zlib'
import { expect, it, onTestFinished, vi } from 'vitest'
import { release, selectSteps, stepsOf } from '../../tools/release.ts'
import { bundledPackages, IMAGE_PACKAGES, sbom } from '../../tools/sbom.ts'
import { faults } from '../faults/main.ts'
import { executeSync, tryExecute } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'

const COMMIT = 'git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m test'

function checkout() {
  const path = testDirectory()
  const run = (command) => executeSync(['sh', '-ec', command], { cwd: path })
  run(`git init -q; printf 'release\\nran\\nbroken\\n' >.gitignore; git add .; ${COMMIT}`)
  const steps = () => [
    { name: 'first', command: 'echo first >>ran' },
    { name: 'second', command: 'echo second >>ran; mkdir "$PACKAGES"; test ! -e broken; true' },
  ]
  return { path, run, steps, ran: () => readFileSync(join(path, 'ran'), 'utf8').trim().split('\n') }
}

it('continues with the step that failed, and starts again on another commit', () => {
  const { path, run, steps, ran } = checkout()
  run('touch broken')
  expect(() => release(path, steps)).toThrow('The step second did not pass')
  expect(run('ls release/*')).not.toContain('packages')

  run('rm broken')
  expect(existsSync(release(path, steps))).toBe(true)
  expect(ran()).toEqual(['first', 'second', 'second'])

  run(COMMIT)
  release(path, steps)
  expect(ran().slice(3)).toEqual(['first', 'second'])
})

it('runs named checks ahead of the others, but never packs without them', () => {
  const { path, steps, ran } = checkout()
  const plan = () => [...steps(), { name: 'pack', command: 'echo pack >>ran' }]
  expect(() => selectSteps(plan(), ['pack'])).toThrow('Unknown check "pack". The checks are: first second')

  release(path, () => selectSteps(plan(), ['second']))
  release(path, plan)
  expect(ran()).toEqual(['second', 'first', 'pack'])
})

it('keeps the log of a failure, and names it after the step has passed', () => {
  const { path, run } = checkout()
  const steps = () => [{ name: 'step', command: 'if [ -e broken ]; then echo lost a record; exit 1; fi' }]
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  run('touch broken')
  expect(() => release(path, steps)).toThrow(/step\.failed-\d+\.log/)

  run('rm broken')
  release(path, steps)
  const [, log] = /Read (\S+) before/.exec(warn.mock.calls.join())
  expect(readFileSync(log, 'utf8')).toBe('lost a record\n')
})

it('does not pack files that git ignores', () => {
  const { path, run } = checkout()
  run('mkdir docs; touch docs/ran')
  expect(() => release(path, (commit) => stepsOf(commit).slice(-1))).toThrow('The step pack did not pass')
  expect(run('cat release/*/*.log')).toMatch(/^docs\/ran\nGit ignores these files/)
})

it('refuses a checkout with changes', () => {
  const { path, steps } = checkout()
  writeFileSync(join(path, 'new.ts'), '')
  expect(() => release(path, steps)).toThrow(/needs a clean checkout.*new\.ts/s)
})

it.each([
  ['touch edited', 'needs a clean checkout'],
  [COMMIT, 'left commit'],
])('does not count a step during which the checkout changed: %s', (command, message) => {
  const { path, run } = checkout()
  expect(() => release(path, () => [{ name: 'step', command }])).toThrow(message)
  expect(run('ls release/*').trim()).toBe('step.log')
})

it('runs fault scenarios that exist, and 2,000 seeds that depend on the commit', () => {
  const commands = (commit) =>
    stepsOf(commit)
      .map(({ command }) => command)
      .join('\n')
  const scenarios = [...commands('abcdef0').matchAll(/faults -- (\S+)/g)].map(([, name]) => name)
  expect(scenarios).not.toEqual([])
  expect(Object.keys(faults.scenarios)).toEqual(expect.arrayContaining(scenarios))

  const seedsOf = (commit) =>
    [...commands(commit).matchAll(/--seeds (\d+) --from (\d+)/g)].flatMap(([, count, from]) =>
      Array.from({ length: Number(count) }, (_, index) => Number(from) + index),
    )
  expect(new Set([...seedsOf('abcdef0'), ...seedsOf('1234567')]).size).toBe(4_000)
})

it('lists the installed and the bundled packages in the SBOM, and no development tool', () => {
  const { components } = sbom()
  const kindOf = (name) => {
    const component = components.find((one) => one.name === name)
    return component && (component.properties ? 'bundled' : component.scope)
  }
  const names = ['pino', 'koffi', 'fzstd', 'react', 'vitest', 'kafkajs']
  expect(names.map(kindOf)).toEqual(['required', 'optional', 'bundled', 'bundled', undefined, undefined])
})

it.each(['package', 'image'])(
  'reaches every component of the %s from the root, and names licences by id',
  (target) => {
    const { metadata, components, dependencies } = sbom(target)
    const graph = new Map(dependencies.map(({ ref, dependsOn }) => [ref, dependsOn]))
    const reached = new Set(graph.get(metadata.component['bom-ref']))
    for (const ref of reached) for (const next of graph.get(ref)) reached.add(next)
    expect([...reached].sort()).toEqual(components.map(({ purl }) => purl))

    const pino = components.find(({ name }) => name === 'pino')
    expect(pino.licenses).toEqual([{ license: { id: 'MIT' } }])
    expect(graph.get(pino.purl)).toContainEqual(expect.stringContaining('sonic-boom'))
    expect(components.some(({ name }) => name === '@aws-sdk/core')).toBe(target === 'image')
  },
)

it('knows the packages that the Dockerfile adds', () => {
  const dockerfile = readFileSync(join(import.meta.dirname, '../../Dockerfile'), 'utf8')
  expect(dockerfile.match(/(?<=sdk=)@\S+/g)).toEqual(IMAGE_PACKAGES)
  expect(dockerfile.match(/npm (pkg set|install)/g)).toHaveLength(1)
})

it.each([
  ['>=99', 0],
  ['*', 1],
])('audits the bundled versions: an advisory for %s exits with %i', async (vulnerable, exitCode) => {
  const { version } = bundledPackages().find(({ name }) => name === 'fzstd')
  let audited = null
  const registry = createServer(async (request, response) => {
    const body = await buffer(request)
    if (request.method === 'POST') audited = JSON.parse(String(gunzipSync(body)))
    const advisory = { id: 1, title: 'An example', severity: 'high', vulnerable_versions: vulnerable }
    const packument = { name: 'fzstd', versions: { [version]: { name: 'fzstd', version } } }
    response.end(JSON.stringify(request.method === 'POST' ? { fzstd: [advisory] } : packument))
  }).listen(0, '127.0.0.1')
  onTestFinished(() => void registry.close())
  await once(registry, 'listening')

  const { code, output } = await tryExecute(
    [process.execPath, join(import.meta.dirname, '../../tools/sbom.ts'), '--audit'],
    {
      env: {
        ...process.env,
        npm_config_registry: `http://127.0.0.1:${registry.address().port}`,
        npm_config_noproxy: '127.0.0.1',
        npm_config_cache: testDirectory(),
      },
    },
  )
  expect(code, output).toBe(exitCode)
  expect(output.includes('An example')).toBe(exitCode === 1)
  expect(audited.fzstd).toEqual([version])
  expect(Object.keys(audited).sort()).toEqual(
    [...new Set(sbom('image').components.map(({ name }) => name))].sort(),
  )
})
