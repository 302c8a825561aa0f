/**
 * Declares configs, each with its type, default and text in one entry, and parses and validates their values.
 *
 * The broker, the services and Connect's plugins all declare theirs in this way. `tools/config-reference.ts` writes the manual's
 * tables from the entries.
 */

import { messageOf } from '../errors.ts'
import type { Blame } from '../failures.ts'
import { resolveUnit } from './units.ts'

export class ConfigError extends Error {
  override readonly name = 'ConfigError'
  readonly key: string

  constructor(key: string, reason: string) {
    super(`${key}: ${reason}`)
    this.key = key
  }

  get blame(): Blame {
    return 'setup'
  }
}

export type Properties = Readonly<Record<string, string>>

/** Messages by config key. */
export type ConfigProblems = Readonly<Record<string, string | undefined>>

export interface KeyOptions<Value, Default> {
  readonly doc: string
  /** Without one, the key is required. With null, it is optional. */
  readonly default?: Default
  readonly importance?: 'HIGH' | 'MEDIUM' | 'LOW'
  /** Other names of the key, in order of precedence. */
  readonly aliases?: readonly string[]
  /** Returns what is wrong with the value. */
  check?(value: Value): string | undefined
}

export interface ConfigKey<Value = unknown> extends Omit<KeyOptions<never, Value>, 'check'> {
  readonly type: 'STRING' | 'PASSWORD' | 'INT' | 'LONG' | 'DOUBLE' | 'BOOLEAN' | 'LIST'
  readonly choices?: readonly string[]
  readonly min?: number
  readonly max?: number
  /** The message of what it throws never contains the text. */
  parse(text: string): Value
}

export interface ConfigDefinition<Config = unknown> {
  readonly keys: { readonly [Name in keyof Config]: ConfigKey<Config[Name]> }
  /** Undeclared keys that are accepted: those that cannot change the result, or that the plugin reads from `properties`. */
  readonly accepted?: readonly (string | RegExp)[]
  /** The texts of keys that have no fixed name, by a pattern for people, such as `header.NAME`. It does not make them accepted. */
  readonly families?: Readonly<Record<string, string>>
  /** Keys of the original that are refused with `reason`, except with one of the values that `allowed` lists. */
  readonly unsupported?: Readonly<
    Record<string, { readonly reason: string; readonly allowed?: readonly string[] }>
  >
  /** Checks keys against each other, once each is valid by itself. */
  check?(config: Config, properties: Properties): ConfigProblems
}

export type ConfigOf<Definition> = Definition extends ConfigDefinition<infer Config> ? Config : never

type Key<Value, Default> = ConfigKey<NoInfer<Value | Extract<Default, null>>>
type Range = { readonly min?: number; readonly max?: number }

function define<Value, Default>(
  type: ConfigKey['type'],
  options: KeyOptions<Value, Default>,
  read: (text: string) => Value,
): Key<Value, Default> {
  const parse = (text: string): Value => {
    const value = read(text)
    const problem = options.check?.(value)
    if (problem !== undefined) throw new Error(problem)
    return value
  }
  return { ...options, type, parse } as Key<Value, Default>
}

function numeric<More>(type: 'INT' | 'LONG' | 'DOUBLE', limit: number) {
  return <Default extends number | null = never>(options: KeyOptions<number, Default> & Range & More) =>
    define<number, Default>(type, options, (text) => {
      const { min = -limit, max = limit } = options
      if (
        type === 'DOUBLE' ? text.trim() === '' || Number.isNaN(Number(text)) : !/^\s*[+-]?\d+\s*$/.test(text)
      )
        throw new Error(type === 'DOUBLE' ? 'expected a number' : 'expected an integer')
      // Java configs write Long.MAX_VALUE for "never".
      const value = type === 'LONG' ? Math.min(Number(text), limit) : Number(text)
      if (value < min) throw new Error(`must be at least ${min}`)
      if (value > max) throw new Error(`must be at most ${max}`)
      return value
    })
}

function choose<Choice extends string>(choices: readonly Choice[], text: string): Choice {
  const found = choices.find((choice) => choice.toLowerCase() === text.trim().toLowerCase())
  if (found === undefined) throw new Error(`expected one of ${choices.join(', ')}`)
  return found
}

export function splitList(text: string): string[] {
  return text
    .trim()
    .split(/\s*,\s*/)
    .filter((item) => item !== '')
}

/** `More` has the options that only the reader of these entries knows. An entry keeps every option that it is given. */
export function keyBuilders<More>() {
  return {
    string: <Default extends string | null = never>(options: KeyOptions<string, Default> & More) =>
      define<string, Default>('STRING', options, (text) => text.trim()),
    /** The worker hides its value in responses, logs and traces. */
    password: <Default extends string | null = never>(options: KeyOptions<string, Default> & More) =>
      define<string, Default>('PASSWORD', options, (text) => text.trim()),
    int: numeric<More>('INT', 2 ** 31 - 1),
    long: numeric<More>('LONG', Number.MAX_SAFE_INTEGER),
    double: numeric<More>('DOUBLE', Number.MAX_VALUE),
    boolean: <Default extends boolean | null = never>(options: KeyOptions<boolean, Default> & More) =>
      define<boolean, Default>('BOOLEAN', options, (text) => choose(['true', 'false'], text) === 'true'),
    list: <Default extends readonly string[] | null = never>(
      options: KeyOptions<readonly string[], Default> & More,
    ) => define<readonly string[], Default>('LIST', options, splitList),
    /** Ignores case, and returns the declared spelling. */
    choice: <const Choice extends string, Default extends NoInfer<Choice> | null = never>(
      choices: readonly Choice[],
      options: KeyOptions<Choice, Default> & More,
    ): Key<Choice, Default> => ({
      ...define<Choice, Default>('STRING', options, (text) => choose(choices, text)),
      choices,
    }),
  }
}

export const key = keyBuilders<unknown>()

/** Infers the type of the parsed config. */
export function defineConfig<Config>(
  keys: ConfigDefinition<Config>['keys'],
  rules: NoInfer<Omit<ConfigDefinition<Config>, 'keys'>> = {},
): ConfigDefinition<Config> {
  return { keys, ...rules }
}

export function keysOf(definition: ConfigDefinition): [string, ConfigKey][] {
  return Object.entries(definition.keys as Record<string, ConfigKey>)
}

export const UNKNOWN_KEY = 'is unknown; correct or remove it'

function undeclaredProblem(definition: ConfigDefinition, name: string, text: string): string | undefined {
  const { unsupported = {}, accepted = [] } = definition
  const rule = Object.hasOwn(unsupported, name) ? unsupported[name] : undefined
  if (rule !== undefined) {
    const isAllowed = ['', ...(rule.allowed ?? [])].some(
      (one) => one.toLowerCase() === text.trim().toLowerCase(),
    )
    return isAllowed ? undefined : `is not supported: ${rule.reason}`
  }
  if (accepted.some((one) => (typeof one === 'string' ? one === name : one.test(name)))) return undefined
  return UNKNOWN_KEY
}

/** `isForeign` selects the undeclared keys that someone else validates. `config` is complete only without problems. */
export function validateConfig<Config>(
  definition: ConfigDefinition<Config>,
  properties: Properties,
  isForeign: (name: string) => boolean = () => false,
): { readonly config: Config; readonly problems: Map<string, string> } {
  const config: Record<string, unknown> = {}
  const problems = new Map<string, string>()
  const undeclared = new Map(Object.entries(properties))
  for (const [name, declared] of keysOf(definition)) {
    const names = [name, ...(declared.aliases ?? [])]
    const text = names.map((one) => properties[one]).find((one) => one !== undefined)
    for (const one of names) undeclared.delete(one)
    try {
      const isInteger = declared.type === 'INT' || declared.type === 'LONG'
      if (text !== undefined) config[name] = declared.parse(isInteger ? resolveUnit(name, text) : text)
      else if (declared.default !== undefined) config[name] = declared.default
      else problems.set(name, 'is required')
    } catch (error) {
      problems.set(name, messageOf(error))
    }
  }
  if (problems.size === 0)
    for (const [name, problem] of Object.entries(definition.check?.(config as Config, properties) ?? {}))
      if (problem !== undefined) problems.set(name, problem)
  for (const [name, text] of undeclared) {
    const problem = isForeign(name) ? undefined : undeclaredProblem(definition, name, text)
    if (problem !== undefined) problems.set(name, problem)
  }
  return { config: config as Config, problems }
}

/** Throws a ConfigError for the first problem. */
export function parseConfig<Config>(
  definition: ConfigDefinition<Config>,
  properties: Properties,
  isForeign?: (name: string) => boolean,
): Config {
  const { config, problems } = validateConfig(definition, properties, isForeign)
  for (const [name, problem] of problems) throw new ConfigError(name, problem)
  return config
}

/** The properties under `prefix`, without it. */
export function withPrefix(properties: Properties, prefix: string): Properties {
  return Object.fromEntries(
    Object.entries(properties)
      .filter(([name]) => name.startsWith(prefix))
      .map(([name, value]) => [name.slice(prefix.length), value]),
  )
}
