/** Decides on deletions. A soft delete hides versions and keeps their ids. Only what is soft-deleted can be removed for good. */
import type { Decision, StateRecord } from '../../common/fenced-writer.ts'
import { registryError } from '../errors.ts'
import { type RegistryView, requireVersion, requireVersions, type VersionSelector } from '../registry-view.ts'
import { records, type SchemaVersion } from '../store/records.ts'
import type { Subject } from '../subject.ts'

/** A soft-deleted schema still decodes records, so its references must outlast a soft delete. */
function checkUnreferenced(
  { state }: RegistryView,
  doomed: readonly SchemaVersion[],
  isPermanent: boolean,
): void {
  const all = new Set(doomed)
  for (const stored of doomed) {
    const referrer = state
      .referrersOf(stored)
      .find((other) => !all.has(other) && (isPermanent || !other.deleted))
    if (referrer !== undefined)
      throw registryError(
        'stillReferenced',
        `Version ${stored.version} of ${stored.subject} is referenced by version ${referrer.version} of ${referrer.subject}. Delete that first.`,
      )
  }
}

function removalRecords(
  { state }: RegistryView,
  { context, qualified }: Subject,
  doomed: readonly SchemaVersion[],
): StateRecord[] {
  const isLast = doomed.length === state.versionsOf(qualified, true).length
  return [
    records.maxId(context, state.maxId(context)),
    ...doomed.map(records.schemaTombstone),
    ...(isLast ? [records.deleteSubject(qualified, null)] : []),
  ]
}

/** A subject's settings go with its last live version. IMPORT stays, because an import also deletes versions. */
function settingsTombstones({ state }: RegistryView, { qualified }: Subject): StateRecord[] {
  return [
    ...(state.configs.has(qualified) ? [records.config(qualified, null)] : []),
    ...((state.modes.get(qualified) ?? 'IMPORT') === 'IMPORT' ? [] : [records.mode(qualified, null)]),
  ]
}

export function decideSubjectDeletion(
  view: RegistryView,
  subject: Subject,
  isPermanent: boolean,
): Decision<number[]> {
  const { qualified } = subject
  const all = requireVersions(view, subject, true)
  const live = view.state.versionsOf(qualified)
  view.settings.requireWritable(subject)
  if (isPermanent && live.length > 0)
    throw registryError(
      'subjectNotSoftDeleted',
      `Subject '${qualified}' was not deleted first before being permanently deleted`,
    )
  if (!isPermanent && live.length === 0)
    throw registryError(
      'subjectSoftDeleted',
      `Subject '${qualified}' was soft deleted. Set permanent=true to delete permanently`,
    )
  const doomed = isPermanent ? all : live
  checkUnreferenced(view, doomed, isPermanent)
  return {
    records: isPermanent
      ? removalRecords(view, subject, doomed)
      : [records.deleteSubject(qualified, all.at(-1)?.version ?? 0), ...settingsTombstones(view, subject)],
    result: doomed.map(({ version }) => version),
  }
}

export function decideVersionDeletion(
  view: RegistryView,
  subject: Subject,
  selector: VersionSelector,
  isPermanent: boolean,
): Decision<number> {
  const stored = requireVersion(view, subject, selector, isPermanent || selector !== 'latest')
  const name = `Subject '${stored.subject}' Version ${stored.version}`
  view.settings.requireWritable(subject)
  if (isPermanent && !stored.deleted)
    throw registryError(
      'versionNotSoftDeleted',
      `${name} was not deleted first before being permanently deleted`,
    )
  if (!isPermanent && stored.deleted)
    throw registryError(
      'versionSoftDeleted',
      `${name} was soft deleted. Set permanent=true to delete permanently`,
    )
  checkUnreferenced(view, [stored], isPermanent)
  if (isPermanent) return { records: removalRecords(view, subject, [stored]), result: stored.version }
  const isLast = view.state.versionsOf(stored.subject).length === 1
  return {
    records: [
      records.schema({ ...stored, deleted: true }),
      ...(isLast ? settingsTombstones(view, subject) : []),
    ],
    result: stored.version,
  }
}
