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

/** From the registry's own configs. They apply until `PUT /config` sets a value. */
interface Defaults {
  readonly defaultLevel: string
  readonly validatesNewSchemas: boolean
}

export class Settings {
  readonly #state: RegistryState
  readonly #defaults: Defaults

  constructor(state: RegistryState, defaults: Defaults) {
    this.#state = state
    this.#defaults = defaults
  }

  config(scope: Scope): ConfigValue & { readonly compatibilityLevel: string } {
    const layers = keysOf(scope).map((key) => this.#state.configs.get(key))
    return Object.assign({ compatibilityLevel: this.#defaults.defaultLevel }, ...layers)
  }

  validatesNewSchemas(scope: Scope): boolean {
    return this.config(scope).validateNewSchemas ?? this.#defaults.validatesNewSchemas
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
