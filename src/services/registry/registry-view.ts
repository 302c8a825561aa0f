/** What routes and decisions read, and the lookups that they share. */
import type { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import { registryError, subjectNotFound } from './errors.ts'
import type { RegistryParser } from './schema-parser.ts'
import type { Settings } from './settings.ts'
import type { SchemaVersion } from './store/records.ts'
import type { RegistryState } from './store/state.ts'
import type { Subject } from './subject.ts'

export interface RegistryView {
  readonly state: Omit<RegistryState, 'apply'>
  readonly settings: Settings
  readonly parser: RegistryParser
  /** Lets other requests run between the steps of a long comparison. */
  readonly slicer: TimeSlicer
}

export type VersionSelector = number | 'latest'

export function requireVersions(
  { state }: RegistryView,
  { qualified }: Subject,
  includesDeleted: boolean,
): readonly SchemaVersion[] {
  const versions = state.versionsOf(qualified, includesDeleted)
  if (versions.length === 0) throw subjectNotFound(qualified)
  return versions
}

export function requireVersion(
  view: RegistryView,
  subject: Subject,
  selector: VersionSelector,
  includesDeleted: boolean,
): SchemaVersion {
  const found = requireVersions(view, subject, includesDeleted).findLast(
    ({ version }) => selector === 'latest' || version === selector,
  )
  if (found === undefined) throw registryError('versionNotFound', `Version ${selector} not found.`)
  return found
}
