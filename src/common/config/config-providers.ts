/** Placeholders such as `${file:/etc/db.properties:password}`, and Kafka's built-in providers (KIP-297, KIP-632, KIP-887, KIP-993). */
import { decodeText } from '../text-file.ts'
import { confinePath, type RealPath } from './allowed-paths.ts'
import { parseProperties } from './properties.ts'

const PLACEHOLDER = /\$\{([^{}:]*):((?:(?!\$\{)[^}])*)\}/g
const PACKAGE = 'org.apache.kafka.common.config.provider.'
const CLASSES = ['FileConfigProvider', 'DirectoryConfigProvider', 'EnvVarConfigProvider'] as const

export interface Placeholder {
  readonly text: string
  readonly provider: string
  /** `[PATH:]KEY` */
  readonly reference: string
}

export interface ProviderHost {
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly realPath: RealPath
  exists(path: string): boolean
  /** Throws if RE2 refuses the pattern. */
  compileRe2(pattern: string): { matches(text: string): boolean }
}

/** The caller reads the file, so that it can do so with or without blocking. */
export type Lookup = string | { readonly file: string; valueIn(content: Buffer): string }

export function placeholdersIn(text: string): Placeholder[] {
  return [...text.matchAll(PLACEHOLDER)].map(([whole, provider = '', reference = '']) => ({
    text: whole,
    provider,
    reference,
  }))
}

/** The result of `resolve` is inserted as it is, even if it looks like a placeholder. */
export function replacePlaceholders(text: string, resolve: (placeholder: Placeholder) => string): string {
  return text.replace(PLACEHOLDER, (whole, provider, reference) =>
    resolve({ text: whole, provider, reference }),
  )
}

export function isPlaceholder(text: string): boolean {
  return text !== '' && text.replace(PLACEHOLDER, '') === ''
}

/** A path and a key may both contain colons. Kafka's reading, which ends the path at the first, comes first. */
function readingsOf(reference: string): { path: string; key: string }[] {
  const readings = [...reference.matchAll(/:/g)].map(({ index }) => ({
    path: reference.slice(0, index),
    key: reference.slice(index + 1),
  }))
  return readings.length > 0 ? readings : [{ path: '', key: reference }]
}

/** RE2 has Java's flags and character classes, but only JavaScript has lookaround and backreferences. */
function compileAllowlist(pattern: string, host: ProviderHost): (name: string) => boolean {
  try {
    const compiled = host.compileRe2(pattern)
    return (name) => compiled.matches(name)
  } catch {
    // The pattern must be valid by itself, or its parentheses could close the anchored group.
    const anchored = new RegExp(`^(?:${new RegExp(pattern).source})$`)
    return (name) => anchored.test(name)
  }
}

export class ConfigProvider {
  readonly type: (typeof CLASSES)[number]
  readonly #host: ProviderHost
  readonly #isAllowedVariable: (name: string) => boolean
  /** Null allows every file. */
  readonly #directories: readonly string[] | null

  /** `option` looks up `config.providers.NAME.OPTION`. `directories` applies if `param.allowed.paths` is not set. */
  constructor(
    option: (name: string) => string | undefined,
    host: ProviderHost,
    directories: readonly string[] | null = null,
  ) {
    const name = option('class')?.replace(PACKAGE, '')
    const type = CLASSES.find((one) => one === name)
    if (type === undefined) throw new Error(`the provider's class must be one of ${CLASSES.join(', ')}`)
    this.type = type
    this.#host = host

    const pattern = type === 'EnvVarConfigProvider' ? option('param.allowlist.pattern') : undefined
    this.#isAllowedVariable = pattern === undefined ? () => true : compileAllowlist(pattern, host)
    const paths = type === 'EnvVarConfigProvider' ? undefined : option('param.allowed.paths')
    const own = (paths ?? '').split(',').flatMap((path) => path.trim() || [])
    this.#directories = own.length > 0 ? own : directories
  }

  /** Throws the reason, which never says whether something exists that the provider may not read. */
  lookUp({ reference }: Placeholder): Lookup {
    const readings = readingsOf(reference)
    const failures: unknown[] = []
    for (const { path, key } of readings)
      try {
        if (this.type === 'EnvVarConfigProvider') return this.#variable(key)
        const lookup = this.#file(path, key)
        // A pipe can be opened only once, so only an ambiguous reference is probed.
        if (readings.length === 1 || this.#host.exists(lookup.file)) return lookup
        throw new Error(`${lookup.file} does not exist`)
      } catch (error) {
        failures.push(error)
      }
    throw failures[0]
  }

  #variable(name: string): string {
    if (!this.#isAllowedVariable(name))
      throw new Error(`${name} does not match the provider's allowlist.pattern`)
    const { environment } = this.#host
    const value = Object.hasOwn(environment, name) ? environment[name] : undefined
    if (value === undefined) throw new Error(`the environment variable ${name} is not set`)
    return value
  }

  #file(path: string, key: string): Exclude<Lookup, string> {
    const isDirectory = this.type === 'DirectoryConfigProvider'
    const named = isDirectory ? [path, key].filter(Boolean).join('/') : path
    const file =
      this.#directories === null ? named : confinePath(named, this.#directories, this.#host.realPath)
    if (file === null)
      throw new Error(
        `${named} is outside the provider's allowed.paths (${this.#directories?.join(', ') || 'none'})`,
      )

    const valueIn = (content: Buffer): string => {
      if (isDirectory) return content.toString('utf8')
      const property = parseProperties(decodeText(content)).findLast((one) => one.key === key)
      if (property === undefined) throw new Error(`${path} has no key ${key}`)
      return property.value
    }
    return { file, valueIn }
  }
}
