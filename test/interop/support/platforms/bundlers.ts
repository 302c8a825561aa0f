/** The libraries in a bundle, or as traced files only. Each build must give no warning, and runs where no `node_modules` is. */
import assert from 'node:assert/strict'
import { cpSync, mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePort } from '../../../cluster/support/free-port.ts'
import { launch } from '../../../support/processes.ts'
import { OLDEST_NODE, OLDEST_NODE_PACKAGE, type Shell } from '../../../support/shell.ts'
import { checkLibraries, type Library } from './target.ts'
import { type PlatformCase, PROGRAM_TIMEOUT_MS, runQuietly, type Workspace } from './workspace.ts'

/** Writes to `output`, and resolves to the file to run there. */
type Build = (workspace: Workspace, entry: string, output: string) => Promise<string>

const LIBRARIES: Library[] = ['client', 'replacement', 'serde']
/** What any ES module from esbuild needs for its CommonJS packages, also for kafkajs itself. */
const REQUIRE_BANNER =
  'import { createRequire as bannerRequire } from "node:module"; const require = bannerRequire(import.meta.url);'

function esbuild(name: string, options = {}): Build {
  return async ({ load }, entry, output) => {
    const { warnings } = await load('esbuild').build({
      entryPoints: [entry],
      outfile: join(output, name),
      bundle: true,
      minify: true,
      platform: 'node',
      logLevel: 'silent',
      ...options,
    })
    assert.deepEqual(warnings, [])
    return name
  }
}

const webpack: Build = async ({ load }, entry, path) => {
  const config = { entry, output: { path }, mode: 'production', target: 'node' }
  const { compilation } = await promisify(load('webpack'))(config)
  assert.deepEqual([...compilation.errors, ...compilation.warnings].map(String), [])
  return 'main.js'
}

const trace: Build = async ({ load }, entry, output) => {
  const base = join(entry, '..')
  const { fileList, warnings } = await load('@vercel/nft').nodeFileTrace([entry], { base })
  // The loaders of native packages name a package for each platform, of which one is installed.
  const ours = /node_modules\/(sluice|sluice-client|kafkajs)\//
  assert.deepEqual(
    [...warnings].map(String).filter((warning) => ours.test(warning)),
    [],
  )
  for (const file of fileList) cpSync(join(base, file), join(output, file))
  return entry.slice(base.length + 1)
}

const BUILDS: { name: string; tool: string; build: Build; shortEntry?: string }[] = [
  { name: 'esbuild', tool: 'esbuild', build: esbuild('bundle.cjs'), shortEntry: 'main.mjs' },
  {
    name: 'esbuild --format=esm',
    tool: 'esbuild',
    build: esbuild('bundle.mjs', { format: 'esm', banner: { js: REQUIRE_BANNER } }),
  },
  { name: 'webpack', tool: 'webpack', build: webpack },
  { name: 'traced files', tool: '@vercel/nft', build: trace, shortEntry: 'main.cjs' },
]

const buildCases = BUILDS.flatMap(({ name, tool, build, shortEntry }) =>
  ['main.mjs', 'main.cjs'].map(
    (entry): PlatformCase => ({
      name: `bundlers: ${name}, ${entry}`,
      isShort: entry === shortEntry,
      async run(workspace) {
        const { cwd } = await workspace.application()
        const output = workspace.emptyDirectory()
        const file = await build(workspace, join(cwd, entry), output.cwd)
        await checkLibraries(workspace, LIBRARIES, async (variables) =>
          JSON.parse(await runQuietly([process.execPath, file], output, variables)),
        )
        return workspace.versionOf(tool)
      },
    }),
  ),
)

const oldestNodeCase: PlatformCase = {
  name: `bundlers: esbuild, on Node.js ${OLDEST_NODE}`,
  isShort: false,
  async run(workspace) {
    const { cwd } = await workspace.application()
    const node = join(
      await workspace.extraTools('oldest-node', OLDEST_NODE_PACKAGE),
      'node_modules/oldest-node/bin/node',
    )
    const output = workspace.emptyDirectory()
    const file = await esbuild('bundle.cjs')(workspace, join(cwd, 'main.mjs'), output.cwd)
    const run = async (variables) => JSON.parse(await runQuietly([node, file], output, variables))
    const { runtime } = await checkLibraries(workspace, LIBRARIES, run)
    assert.equal(runtime.node, OLDEST_NODE)
    return workspace.versionOf('esbuild')
  },
}

/** The only config selects the output that Next.js deploys without `node_modules`. Resolves to its server's path in `output`. */
async function buildNext(workspace: Workspace, flags: string[], output: Shell): Promise<string> {
  const application = await workspace.application()
  mkdirSync(join(application.cwd, 'app'), { recursive: true })
  application.write('next.config.js', "module.exports = { output: 'standalone' }")
  application.write(
    'app/route.js',
    "import { run } from '../run.mjs'\nexport const POST = async () => Response.json(await run())",
  )
  rmSync(join(application.cwd, '.next'), { recursive: true, force: true })
  // Without this directory, Next.js warns if it runs in CI.
  mkdirSync(join(application.cwd, '.next/cache'), { recursive: true })

  const next = workspace.load.resolve('next/dist/bin/next')
  const log = await runQuietly([process.execPath, next, 'build', ...flags], application)
  assert.doesNotMatch(log, /warning|⚠/i)
  cpSync(join(application.cwd, '.next/standalone'), output.cwd, { recursive: true, verbatimSymlinks: true })
  return join(application.cwd.slice(workspace.tools.length + 1), 'server.js')
}

const nextCases = Object.entries({ Turbopack: [], webpack: ['--webpack'] }).map(
  ([bundler, flags]): PlatformCase => ({
    name: `bundlers: Next.js with ${bundler}`,
    isShort: bundler === 'Turbopack',
    async run(workspace) {
      const output = workspace.emptyDirectory()
      const file = await buildNext(workspace, flags, output)
      await checkLibraries(workspace, LIBRARIES, async (variables) => {
        const address = { HOSTNAME: '127.0.0.1', PORT: String(await freePort()) }
        const env = { ...output.env, ...variables, ...address }
        await using server = launch([process.execPath, file], { cwd: output.cwd, env })
        await server.printed('Ready', PROGRAM_TIMEOUT_MS)
        const response = await fetch(`http://127.0.0.1:${address.PORT}`, {
          method: 'POST',
          signal: AbortSignal.timeout(PROGRAM_TIMEOUT_MS),
        })
        assert(response.ok && server.stderr() === '', server.output())
        return await response.json()
      })
      return workspace.versionOf('next')
    },
  }),
)

export const bundlerCases: PlatformCase[] = [...buildCases, oldestNodeCase, ...nextCases]
