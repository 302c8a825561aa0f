/** The config and the mode that apply to a subject: its own, else its context's, else the registry's. */
import { registryError } from './errors.ts'
import type { ConfigValue } from './store/records.ts'
import type { RegistryState } from './store/state.ts'
import { parseSubject, type Subject, subjectIn } from './subject.ts'

export const COMPATIBILITY_LEVELS = [
  'NONE',
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
] as const

export const MODES = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const

/** Null is the whole registry. */
export type Scope = Subject | null

export function scopeKey(scope: Scope): string | null {
  return scope?.qualified || null
}

/** From the widest to the narrowest. */
function keysOf(scope: Scope): (string | null)[] {
  return scope === null ? [null] : [null, scopeKey(subjectIn(scope.context, '')), scopeKey(scope)]
}

export class Settings {
  readonly #state: RegistryState
  readonly #defaultLevel: string

  constructor(state: RegistryState, defaultLevel: string) {
    this.#state = state
    this.#defaultLevel = defaultLevel
  }

  config(scope: Scope): ConfigValue & { readonly compatibilityLevel: string } {
    const layers = keysOf(scope).map((key) => this.#state.configs.get(key))
    return Object.assign({ compatibilityLevel: this.#defaultLevel }, ...layers)
  }

  mode(scope: Scope): string {
    const modes = keysOf(scope).flatMap((key) => this.#state.modes.get(key) ?? [])
    return modes.includes('READONLY_OVERRIDE') ? 'READONLY_OVERRIDE' : (modes.at(-1) ?? 'READWRITE')
  }

  requireWritable(scope: Scope): void {
    if (this.mode(scope).startsWith('READONLY'))
      throw registryError(
        'notPermitted',
        `${scope ? `Subject ${scope.qualified}` : 'The registry'} is in read-only mode`,
      )
  }

  /** The subject that `subject` is an alias of, or itself. */
  resolveAlias(subject: Subject): Subject {
    const alias = this.#state.configs.get(subject.qualified)?.alias
    return alias ? parseSubject(alias, subject.context) : subject
  }
}
