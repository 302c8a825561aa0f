/** Types shared by the steps of the config loader. */

export interface ConfigEntry {
  readonly name: string
  readonly value: string
  /** For messages: `FILE:LINE`, the name of an environment variable, or `COMMAND_LINE`. */
  readonly origin: string
}

export const COMMAND_LINE = 'the command line'

/** The entry with the highest precedence for each config name. */
export type ConfigEntries = ReadonlyMap<string, ConfigEntry>

export type Environment = Readonly<Record<string, string | undefined>>

/** Returns null if the file does not exist, and throws if it cannot be read. */
export type ReadFile = (path: string) => Buffer | null

/** Collected across all steps, so that one failed start reports every problem. */
export interface Diagnostics {
  readonly problems: string[]
  readonly warnings: string[]
}

export function valuesOf(entries: ConfigEntries): Map<string, string> {
  return new Map([...entries].map(([name, { value }]) => [name, value]))
}
