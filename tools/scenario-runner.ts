/** The command line of `npm run bench`, `npm run faults` and `npm run interop`: it lists the scenarios, or runs one. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'

export interface Scenario {
  readonly summary: string
  /** The prerequisites beyond Node.js. */
  readonly needs?: string
  /** With the default options. */
  readonly duration: string
  /** The program, relative to the suite's directory. The default is `scenarios/NAME.ts`. */
  readonly file?: string
  /** Set if the scenario does not use `dist`, or builds what it needs. */
  readonly skipsBuild?: boolean
}

export interface Suite {
  /** The name of the npm script. */
  readonly command: string
  readonly directory: string
  readonly scenarios: Readonly<Record<string, Scenario>>
}

export const UNDER_A_MINUTE = 'under a minute (estimate)'
export const MINUTES = 'minutes (estimate)'
export const TENS_OF_MINUTES = 'tens of minutes (estimate)'

export function scenarioFile({ directory, scenarios }: Suite, name: string): string {
  return join(directory, scenarios[name]?.file ?? `scenarios/${name}.ts`)
}

function formatListing({ command, directory, scenarios }: Suite): string {
  const width = Math.max(...Object.keys(scenarios).map((name) => name.length))
  const rows = Object.entries(scenarios).flatMap(([name, { summary, needs, duration, file }]) => [
    `${name.padEnd(width)}  ${summary}`,
    `${' '.repeat(width)}    Needs: ${needs ?? 'only Node.js'}. Duration: ${duration}.${file ? ` File: ${file}` : ''}`,
  ])
  return [
    `Usage: npm run ${command} -- NAME [ARGS]`,
    '',
    ...rows,
    '',
    `The first lines of ${join(directory, 'scenarios/NAME.ts')} describe the arguments.`,
    'To provide the connector servers, run: export CONNECTOR_SERVERS=$(.ci/connector-servers)',
  ].join('\n')
}

/** Exits if the program fails. */
function runToCompletion(program: string, args: string[]): void {
  const { status, error } = spawnSync(program, args, { stdio: 'inherit' })
  if (error) throw error
  if (status !== 0) process.exit(status ?? 1)
}

/** The program takes over this process, so that signals and the exit status need no forwarding. Windows has no `execve`. */
function replaceProcess(program: string, args: string[]): void {
  if (process.platform === 'win32') runToCompletion(program, args)
  else process.execve(program, [program, ...args], process.env)
}

export function runSuite(suite: Suite): void {
  const [name, ...args] = process.argv.slice(2)
  if (name === undefined || name === '--help' || name === '-h') {
    console.log(formatListing(suite))
    return
  }
  if (!Object.hasOwn(suite.scenarios, name)) {
    console.error(`Unknown scenario "${name}". To list the scenarios, run: npm run ${suite.command}`)
    process.exit(2)
  }

  if (!suite.scenarios[name].skipsBuild)
    runToCompletion(process.execPath, [join(import.meta.dirname, 'build.js')])

  const file = scenarioFile(suite, name)
  if (file.endsWith('.ts')) replaceProcess(process.execPath, [file, ...args])
  else replaceProcess(file, args)
}
