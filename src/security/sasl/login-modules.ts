/** Finds the JAAS login module of a mechanism, in a config or in a file. Errors name the config or the file. */

import { messageOf } from '../../common/errors.ts'
import { decodeText } from '../../common/text-file.ts'
import { type LoginModule, parseJaasConfig, parseJaasFile } from './jaas.ts'
import type { SaslMechanism } from './sasl-options.ts'

/** The JVM's system property for the JAAS file. A node also accepts it as a config. */
export const JAAS_FILE_CONFIG = 'java.security.auth.login.config'

export interface Login {
  /** The config or the file's section, for messages. */
  readonly origin: string
  readonly options: ReadonlyMap<string, string>
}

/** Returns null if the file does not exist. */
export type ReadFile = (path: string) => Buffer | null

export function loginModuleOf(mechanism: SaslMechanism): string {
  if (mechanism === 'PLAIN') return 'PlainLoginModule'
  return mechanism === 'OAUTHBEARER' ? 'OAuthBearerLoginModule' : 'ScramLoginModule'
}

/** The path of the JAAS file in JVM options such as `KAFKA_OPTS`. */
export function jaasFileIn(jvmOptions: string | undefined): string | undefined {
  // A second equals sign tells the JVM to ignore its other JAAS files.
  const pattern = /-Djava\.security\.auth\.login\.config==?(?:"([^"]+)"|'([^']+)'|([^\s"']+))/g
  const found = [...(jvmOptions ?? '').matchAll(pattern)].at(-1)
  return found?.[1] ?? found?.[2] ?? found?.[3]
}

export function loginFromConfig(config: string, text: string, mechanism: SaslMechanism): Login {
  const module = withOrigin(config, () => parseJaasConfig(text))
  const expected = loginModuleOf(mechanism)
  // Kafka's clients take a name and a password from either of the two modules, and users mix them up.
  const isCompatible = mechanism !== 'OAUTHBEARER' && /^(Plain|Scram)LoginModule$/.test(module.name)
  if (module.name !== expected && !isCompatible)
    throw new Error(
      `${config}: ${mechanism} needs Kafka's ${expected}; other login modules are not supported`,
    )
  return { origin: config, options: module.options }
}

export class JaasFile {
  readonly #path: string
  readonly #sections: ReadonlyMap<string, readonly LoginModule[]>

  constructor(location: string, readFile: ReadFile) {
    const path = location.replace(/^file:(\/\/)?/, '')
    this.#path = path
    this.#sections = withOrigin(`JAAS file ${path}`, () => {
      const bytes = readFile(path)
      if (bytes === null) throw new Error('no such file')
      return parseJaasFile(decodeText(bytes))
    })
  }

  /** Searches only the first of the sections that exists, as Kafka does. */
  login(sectionNames: readonly string[], mechanism: SaslMechanism): Login | null {
    const section = sectionNames.find((name) => this.#sections.has(name))
    const module = this.#sections.get(section ?? '')?.find(({ name }) => name === loginModuleOf(mechanism))
    if (section === undefined || module === undefined) return null
    const origin = `section ${section} of ${this.#path}`
    // The JVM would substitute a system property. Taken literally, the placeholder would be a guessable password.
    if ([...module.options.values()].some((value) => /\$\{[^{}]+\}/.test(value)))
      throw new Error(
        `${origin}: placeholders are not expanded in JAAS files; use sasl.jaas.config with a config provider`,
      )
    return { origin, options: module.options }
  }
}

function withOrigin<T>(origin: string, parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    throw new Error(`${origin}: ${messageOf(error)}`)
  }
}
