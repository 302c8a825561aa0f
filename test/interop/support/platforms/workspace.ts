/** Packs the three tarballs, and installs them into an application for each platform. */
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { temporaryDirectory } from '../../../../src/runtime/node/files/temporary-directory.ts'
import { type Command, tryExecute } from '../../../support/processes.ts'
import { Shell } from '../../../support/shell.ts'

export interface PlatformCase {
  /** Starts with the name of its row. */
  readonly name: string
  /** Whether CI runs it too. */
  readonly isShort: boolean
  /** Resolves to a note on what ran. */
  run(workspace: Workspace): Promise<string>
}

const ROOT = resolve(import.meta.dirname, '../../../..')
export const PROGRAM_TIMEOUT_MS = 280_000

const INSTALL_FLAGS = { native: '', arm64: '--cpu=arm64' }
/** No tool may report its use or look for an update. */
const OFFLINE = { NEXT_TELEMETRY_DISABLED: '1', DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' }

const IMPORTS = {
  client: 'sluice-client',
  fullClient: 'sluice/client',
  kafkajs: 'kafkajs',
  serde: 'sluice/serde',
  workloads: './workloads.cjs',
}
const RUN = `async function run() {
  return {
    client: await workloads.useClient(client),
    replacement: await workloads.useReplacement(kafkajs),
    serde: await workloads.useSerde(fullClient, serde),
    runtime: { ...process.versions, platform: process.platform, arch: process.arch },
  }
}`
const PRINT = 'run().then((report) => console.log(JSON.stringify(report)))'

/** The entry files import packages that the checkout lacks, so they are not files of the checkout. */
function writeEntries(shell: Shell): void {
  const lines = (format: (name: string, specifier: string) => string) =>
    Object.entries(IMPORTS)
      .map(([name, specifier]) => `${format(name, specifier)}\n`)
      .join('')
  const imports = lines((name, specifier) => `import * as ${name} from '${specifier}'`)
  const requires = lines((name, specifier) => `const ${name} = require('${specifier}')`)
  shell.write('run.mjs', `${imports}export ${RUN}`)
  shell.write('main.mjs', `import { run } from './run.mjs'\n${PRINT}`)
  shell.write('main.cjs', `${requires}${RUN}\n${PRINT}`)
}

/** Resolves to the standard output. Any other output, such as a warning, is a failure. */
export async function runQuietly(command: Command, shell: Shell, variables = {}): Promise<string> {
  const { code, signal, stdout, stderr, output } = await tryExecute(command, {
    cwd: shell.cwd,
    env: { ...shell.env, ...variables },
    timeout: PROGRAM_TIMEOUT_MS,
    killSignal: 'SIGKILL',
  })
  assert(
    code === 0 && stderr === '',
    `${command.join(' ')} exited with ${code ?? signal}:\n${output.slice(-6_000)}`,
  )
  return stdout
}

export class Workspace implements Disposable {
  /** The directory that .ci/platforms prints. */
  readonly tools: string
  /** Loads a package of the tools. */
  readonly load: NodeJS.Require
  /** Inside `tools`, so that the applications find the bundlers, as those of a monorepo do. */
  readonly #inside: string
  readonly #outside = temporaryDirectory('sluice-platforms-')
  readonly #applications = new Map<string, Promise<Shell>>()
  #tarballs: Promise<string[]> | undefined

  constructor(tools: string) {
    this.tools = tools
    this.load = createRequire(join(tools, 'package.json'))
    this.#inside = mkdtempSync(join(tools, 'run-'))
  }

  versionOf(name: string): string {
    const manifest = readFileSync(join(this.tools, 'node_modules', name, 'package.json'), 'utf8')
    return `${name} ${JSON.parse(manifest).version}`
  }

  /** Installs packages that CI does not need into a directory of their own, once. Resolves to that directory. */
  async extraTools(name: string, packages: string): Promise<string> {
    const shell = new Shell(join(this.tools, name))
    await shell.run(`[ -f package-lock.json ] || npm install --prefix . --ignore-scripts ${packages}`)
    return shell.cwd
  }

  /** A project with the three tarballs, the native packages of `platform`, and the programs. */
  application(platform: keyof typeof INSTALL_FLAGS = 'native'): Promise<Shell> {
    if (!this.#applications.has(platform)) this.#applications.set(platform, this.#install(platform))
    return this.#applications.get(platform)
  }

  /** A new directory, from which no `node_modules` can be found. */
  emptyDirectory(): Shell {
    const shell = new Shell(mkdtempSync(join(this.#outside.path, 'empty-')))
    Object.assign(shell.env, OFFLINE, { NODE_PATH: '' })
    return shell
  }

  [Symbol.dispose](): void {
    rmSync(this.#inside, { recursive: true, force: true })
    this.#outside.remove()
  }

  async #install(platform: keyof typeof INSTALL_FLAGS): Promise<Shell> {
    this.#tarballs ??= this.#pack()
    const tarballs = await this.#tarballs
    const shell = new Shell(join(this.#inside, platform))
    Object.assign(shell.env, OFFLINE)
    cpSync(join(import.meta.dirname, 'programs'), shell.cwd, { recursive: true })
    writeEntries(shell)
    shell.write('package.json', '{}')
    await shell.run(
      `npm install --ignore-scripts --no-package-lock ${INSTALL_FLAGS[platform]} ${tarballs.join(' ')}`,
    )
    return shell
  }

  async #pack(): Promise<string[]> {
    const destination = `--pack-destination ${this.#inside}`
    const checkout = new Shell(ROOT)
    const names = [
      await new Shell(this.#stage()).run(`npm pack --silent ${destination}`),
      await checkout.run(`npm run --silent pack:client -- ${destination}`),
      await checkout.run(`npm run --silent pack:kafkajs -- ${destination}`),
    ]
    return names.map((name) => join(this.#inside, name))
  }

  /** Copies the existing build, because `npm pack` in the checkout would replace it under the other tests. */
  #stage(): string {
    assert(existsSync(join(ROOT, 'dist/main.js')), 'Run `npm run build` first')
    const staging = join(this.#inside, 'staging')
    mkdirSync(staging)
    for (const name of ['bin', 'dist']) cpSync(join(ROOT, name), join(staging, name), { recursive: true })
    const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
    writeFileSync(join(staging, 'package.json'), JSON.stringify({ ...manifest, scripts: {} }))
    return staging
  }
}
