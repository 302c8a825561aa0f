/** Builds shell commands for hints, in the form in which the user started this program. */
import { basename, delimiter, dirname, join, relative } from 'node:path'

export interface Invocation {
  /** Absolute path of the started script, with symbolic links unresolved. */
  readonly script: string
  readonly workingDirectory: string
  readonly environment: Readonly<Record<string, string | undefined>>
}

function currentInvocation(): Invocation {
  // npm runs scripts in the package root; INIT_CWD is where the user's shell is.
  const workingDirectory = process.env.INIT_CWD ?? process.cwd()
  return { script: process.argv[1] ?? '', workingDirectory, environment: process.env }
}

export function shellCommand(
  programArguments: readonly string[],
  invocation: Invocation = currentInvocation(),
): string {
  return [...launcher(invocation), ...programArguments].map(quote).join(' ')
}

function launcher({ script, workingDirectory, environment }: Invocation): string[] {
  const directory = dirname(script)
  // Pasted in another directory, a plain `npx sluice` would run whatever the registry has under that name.
  if (environment.npm_command !== undefined && directory === join(workingDirectory, 'node_modules', '.bin'))
    return ['npx', '--no-install', basename(script)]
  // npm adds .bin directories to the PATH of its children only.
  if (basename(directory) !== '.bin' && environment.PATH?.split(delimiter).includes(directory))
    return [basename(script)]
  const path = relative(workingDirectory, script)
  return ['node', path.startsWith('..') ? script : path]
}

export function quote(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
}
