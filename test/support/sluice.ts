/** Command lines of the built `sluice` program. */
import { resolve } from 'node:path'
import { type Command, type Launched, launch } from './processes.ts'

export const PROGRAM = resolve(import.meta.dirname, '../../bin/sluice.js')

/** A string is split at its spaces. */
export function sluiceCommand(words: string | readonly string[], bootstrap?: string): Command {
  const args = typeof words === 'string' ? words.split(' ') : words
  return [process.execPath, PROGRAM, ...args, ...(bootstrap === undefined ? [] : ['--bootstrap', bootstrap])]
}

export function setFlags(configs: Readonly<Record<string, string>>): string[] {
  return Object.entries(configs).flatMap(([key, value]) => ['--set', `${key}=${value}`])
}

/** `variables` are added to this process's environment. */
export function spawnSluice(words: readonly string[], variables = {}, program = PROGRAM): Launched {
  return launch([process.execPath, program, ...words], { env: { ...process.env, ...variables } })
}
