/**
 * `npm run interop -- kafkajs`: runs frameworks, applications, tracers and bundlers on kafkajs, switches their projects to the
 * tarball as its README says, and expects the same results and spans. It needs the npm registry, `unshare` and `ip`.
 */
import assert from 'node:assert/strict'
import { cpSync, readFileSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { execute } from '../../support/processes.ts'
import { OLDEST_NODE, OLDEST_NODE_PACKAGE, Shell } from '../../support/shell.ts'
import { PROJECTS } from '../support/kafkajs/projects.ts'

const ROOT = resolve(import.meta.dirname, '../../..')
const README = readFileSync(join(ROOT, 'tools/kafkajs-package/README.md'), 'utf8')
const YARN_CONFIG = 'ignore-scripts true\nignore-engines true\ndisable-self-update-check true\n'

const { values: options } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    manager: { type: 'string', multiple: true, default: ['npm', 'pnpm'] },
  },
})

using cleanup = new DisposableStack()
const scratch = cleanup.adopt(temporaryDirectory('sluice-kafkajs-'), ({ remove }) => remove()).path
const tools = new Shell(join(scratch, 'tools'))
const oldestNodeBin = join(tools.cwd, 'node_modules/oldest-node/bin')
const nodes = { [OLDEST_NODE]: join(oldestNodeBin, 'node'), [process.versions.node]: process.execPath }
const totals = { passed: 0, failed: 0 }

/** Installs the project with kafkajs itself, on the oldest Node.js. */
async function install({ name, dependencies }, manager: string): Promise<Shell> {
  const path = [oldestNodeBin, join(tools.cwd, 'node_modules/.bin')].join(delimiter)
  const shell = new Shell(join(scratch, manager, name), path)
  cpSync(join(import.meta.dirname, '../support/kafkajs/programs'), shell.cwd, { recursive: true })
  shell.write('package.json', JSON.stringify({ dependencies: { ...dependencies, kafkajs: '2.2.4' } }))
  shell.write('.npmrc', 'ignore-scripts=true\n')
  shell.write('.yarnrc', `${YARN_CONFIG}registry "${await shell.run('npm config get registry')}"\n`)
  await shell.run(`${manager} install`)
  return shell
}

async function switchToTarball(shell: Shell, manager: string, tarball: string): Promise<void> {
  cpSync(tarball, join(shell.cwd, 'vendor/kafkajs.tgz'))
  const section = README.split(/^#+ /m).find((text) => text.toLowerCase().startsWith(`${manager}\n`))
  for (const [, commands] of section.matchAll(/```sh\n(.*?)```/gs)) await shell.run(commands)

  // pnpm keeps packages that nothing links to any more.
  if (manager === 'pnpm') await shell.run('pnpm prune')
  for (const copy of (await shell.run("find . -path '*/node_modules/kafkajs/package.json'")).split('\n'))
    assert.match(JSON.parse(shell.read(copy)).version, /\+sluice/, `${manager} has left ${copy}`)
}

async function runIsolated({ cwd }: Shell, node: string, commands: string[]) {
  const script = [
    process.execPath,
    join(import.meta.dirname, '../support/kafkajs/isolated.ts'),
    tools.cwd,
    node,
    ...commands,
  ]
  const stdout = await execute(['unshare', '--map-root-user', '--net', ...script], { cwd })
  return JSON.parse(stdout)
}

function compare(setting: string, outcomes, baselines): void {
  for (const [command, baseline] of Object.entries(baselines)) {
    try {
      assert(!baseline.failure, `On kafkajs: ${baseline.failure}`)
      assert(!outcomes[command].failure, outcomes[command].failure)
      assert.equal(baseline.spans.length > 0, command.startsWith('tracers'), 'Each tracer must record spans')
      assert.deepEqual(outcomes[command], baseline)
      totals.passed++
      console.log(
        `ok      ${setting}: ${command}${baseline.spans.length > 0 ? `, ${baseline.spans.length} spans` : ''}`,
      )
    } catch (error) {
      totals.failed++
      console.log(`FAILED  ${setting}: ${command}\n${error.message}`)
    }
  }
}

async function check(project, tarball: string): Promise<void> {
  const commands = project.commands.filter((command) => command.includes(options.only))
  if (commands.length === 0) return

  let baselines: object | undefined
  for (const manager of options.manager) {
    const shell = await install(project, manager)
    baselines ??= await runIsolated(shell, process.execPath, commands)
    await switchToTarball(shell, manager, tarball)
    for (const [version, node] of Object.entries(nodes))
      compare(`${manager}, Node.js ${version}`, await runIsolated(shell, node, commands), baselines)
  }
}

tools.write('package.json', '{}')
await tools.run(`npm install --ignore-scripts ${OLDEST_NODE_PACKAGE} pnpm@10 yarn@1 @msgpack/msgpack@3`)
const packed = await new Shell(ROOT).run(`npm run --silent pack:kafkajs -- --pack-destination ${scratch}`)

// Both must have ended before the directory is removed.
const checks = PROJECTS.map((project) => check(project, join(scratch, packed)))
await Promise.allSettled(checks)
await Promise.all(checks)

console.log(`${totals.passed} passed, ${totals.failed} failed`)
if (totals.failed > 0 || totals.passed === 0) process.exitCode = 1
