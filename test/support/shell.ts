/** Runs commands as a user would, outside the checkout. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { execute } from './processes.ts'

const PLATFORM = `${process.platform}-${process.arch}`

/** An argument of `npm install`, which puts that version of Node.js in node_modules/NAME/bin. */
export function nodePackage(name: string, version: string): string {
  return `${name}@npm:node-${PLATFORM === 'darwin-arm64' ? 'bin-' : ''}${PLATFORM}@${version}`
}

export const OLDEST_NODE = '26.9.0'
export const OLDEST_NODE_PACKAGE = nodePackage('oldest-node', OLDEST_NODE)

/** A user's shell: its own directory and Node.js, and nothing from the npm script that runs this test. */
export class Shell {
  readonly cwd: string
  readonly env: NodeJS.ProcessEnv

  constructor(cwd: string, nodeBin = dirname(process.execPath)) {
    this.cwd = cwd
    mkdirSync(cwd, { recursive: true })
    const fromRunner =
      /^(npm_(?!config_(registry|cache|userconfig))|NODE_(ENV|OPTIONS|COMPILE_CACHE)$|GIT_|FORCE_COLOR)/
    const systemPath = (process.env.PATH ?? '')
      .split(delimiter)
      .filter((entry) => !entry.includes('node_modules'))
    this.env = {
      ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !fromRunner.test(name))),
      PATH: [nodeBin, ...systemPath].join(delimiter),
      NO_COLOR: '1',
      npm_config_audit: 'false',
      npm_config_prefer_offline: 'true',
    }
  }

  read(name: string): string {
    return readFileSync(join(this.cwd, name), 'utf8')
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.cwd, name), text)
  }

  /** Resolves to the trimmed standard output; rejects with all output if the command fails. */
  async run(command: string): Promise<string> {
    return (await execute(['sh', '-ec', command], { cwd: this.cwd, env: this.env, timeout: 280_000 })).trim()
  }
}
