/** Helpers for the fault scripts: arguments, pacing and the exit status. */
import { pathToFileURL } from 'node:url'

/** True if the module is the entry point, not an import. */
export function isProgram(moduleUrl: string): boolean {
  return moduleUrl === pathToFileURL(process.argv[1] ?? '').href
}

/** The value after `--name`, or null. */
export function textArgument(name: string): string | null {
  const at = process.argv.indexOf(`--${name}`)
  return at < 0 ? null : (process.argv[at + 1] ?? '')
}

/** The value after `--name`, which must be one of `words`, or null. */
export function wordArgument<T extends string>(name: string, words: readonly T[]): T | null {
  const text = textArgument(name)
  if (text === null) return null
  const word = words.find((one) => one === text)
  if (word === undefined) throw new Error(`--${name} must be one of ${words.join(', ')}`)
  return word
}

/** The number after `--name` on the command line. */
export function numberArgument(name: string, otherwise: number): number {
  const text = textArgument(name)
  if (text === null) return otherwise
  const value = text === '' ? Number.NaN : Number(text)
  if (!Number.isFinite(value)) throw new Error(`--${name} needs a number`)
  return value
}

/** Sleeps, to pace a load or time a fault. Use `until` to wait for a result. */
export function pause(durationMs: number): Promise<void> {
  return new Promise((resolve) => {
    setTimeout(resolve, durationMs)
  })
}

/** Prints the violations and the verdict, and exits with the matching status. */
export function conclude(violations: readonly string[], successMessage: string): never {
  for (const violation of violations) console.log(`VIOLATION: ${violation}`)
  console.log(violations.length === 0 ? `OK: ${successMessage}` : `FAILED: ${violations.length} violations`)
  process.exit(violations.length === 0 ? 0 : 1)
}
