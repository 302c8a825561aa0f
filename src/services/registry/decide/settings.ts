/** Decides on changes of configs and modes. */
import type { Decision } from '../../common/fenced-writer.ts'
import { registryError, subjectNotFound } from '../errors.ts'
import type { RegistryView } from '../registry-view.ts'
import { type Scope, scopeKey } from '../settings.ts'
import { type ConfigValue, records } from '../store/records.ts'
import { DEFAULT_CONTEXT } from '../subject.ts'

/** Fields that `changes` omits keep their values. */
export function decideConfig(
  { state, settings }: RegistryView,
  scope: Scope,
  changes: ConfigValue,
): Decision<void> {
  settings.requireWritable(scope)
  const key = scopeKey(scope)
  return { records: [records.config(key, { ...state.configs.get(key), ...changes })], result: undefined }
}

export function decideConfigDeletion({ state, settings }: RegistryView, scope: Scope): Decision<ConfigValue> {
  settings.requireWritable(scope)
  const key = scopeKey(scope)
  const previous = key === null ? settings.config(null) : state.configs.get(key)
  if (previous === undefined) throw subjectNotFound(key ?? '')
  return { records: [records.config(key, null)], result: previous }
}

function hasLiveVersions({ state }: RegistryView, scope: Scope): boolean {
  const context = scope?.context ?? DEFAULT_CONTEXT
  const subjects = scope?.name ? [scope] : state.subjects.filter((subject) => subject.context === context)
  return subjects.some(({ qualified }) => state.versionsOf(qualified).length > 0)
}

export function decideMode(view: RegistryView, scope: Scope, mode: string, force: boolean): Decision<void> {
  if (mode === 'IMPORT' && !force && view.settings.mode(scope) !== 'IMPORT' && hasLiveVersions(view, scope))
    throw registryError(
      'notPermitted',
      'Cannot import since found existing subjects. Set force=true to import anyway.',
    )
  return { records: [records.mode(scopeKey(scope), mode)], result: undefined }
}

export function decideModeDeletion({ state, settings }: RegistryView, scope: Scope): Decision<string> {
  const key = scopeKey(scope)
  const previous = key === null ? settings.mode(null) : state.modes.get(key)
  if (previous === undefined) throw subjectNotFound(key ?? '')
  return { records: [records.mode(key, null)], result: previous }
}
