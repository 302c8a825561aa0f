/** The values of the console's API that the browser needs. From the other files here it imports only types. */

export const CSRF_HEADER = 'x-csrf-token'
/** Identifies one submission of a form. The console executes it once, however often it arrives. */
export const SUBMISSION_HEADER = 'x-submission-id'
/** The `error_code` after which the browser fetches its session again, because the console may have restarted. */
export const STALE_CSRF_TOKEN = 40_310
/** The `error_code` for an import that the session does not know, so that it cannot tell whether a batch was written. */
export const UNKNOWN_IMPORT = 40_910
/** The `error_code` for a SQL script whose submission id the session has already received. */
export const REPEATED_SCRIPT = 40_920

/** The pages and the API of an additional cluster are under this path and its name. */
export const CLUSTERS_PATH = '/clusters'
export const VOLUME_WARNING_SHARE = 0.85

/** The keys of a connector's config that decide which other keys it has. */
export const SELECTS_PLUGIN =
  /^(connector\.class|(key|value|header)\.converter|(transforms|predicates)(\.[^.]+\.type)?)$/

export const DECODERS = ['auto', 'text', 'binary', 'int32', 'int64', 'float', 'double'] as const

export const COMPATIBILITY_LEVELS = [
  'BACKWARD',
  'BACKWARD_TRANSITIVE',
  'FORWARD',
  'FORWARD_TRANSITIVE',
  'FULL',
  'FULL_TRANSITIVE',
  'NONE',
] as const

export const ABILITY_SCOPES = ['cluster', 'topic', 'group', 'transaction', 'subject', 'sql'] as const
export type AbilityScope = (typeof ABILITY_SCOPES)[number]

/** What a button needs. It starts with its scope. */
export type Ability =
  | `cluster:${'alter' | 'configure' | 'edit-connectors'}`
  | `topic:${'read' | 'write' | 'alter' | 'configure' | 'empty' | 'delete'}`
  | `group:${'reset' | 'configure' | 'delete'}`
  | 'transaction:abort'
  | 'subject:change'
  | 'sql:run'

/** The topic of a sink from which a record is tried. Empty if the config lists none. */
export function firstTopicOf(config: Readonly<Record<string, string>>): string {
  return config.topics?.split(',')[0]?.trim() ?? ''
}

/** The `seen` of an edit: the state that its form started from, as text that does not depend on the order of keys. */
export function versionOf(state: unknown): string {
  return JSON.stringify(state, (_key, value) =>
    value?.constructor === Object ? Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)) : value,
  )
}
