/** Decides on a new version of a subject, and on its id. */
import type { Decision } from '../../common/fenced-writer.ts'
import { findVersion, parseCandidate, type RequestedSchema } from '../candidate.ts'
import { compatibilityProblems, versionsToCheck } from '../compatibility.ts'
import { registryError } from '../errors.ts'
import { registryLimits as limits } from '../limits.ts'
import type { RegistryView } from '../registry-view.ts'
import { contentKey, guidOf, records, type SchemaVersion } from '../store/records.ts'
import { parseSubject, type Subject } from '../subject.ts'

export interface Registration extends RequestedSchema {
  /** Only in IMPORT mode. */
  readonly id: number | undefined
  readonly version: number | undefined
}

/** The live version that makes the registration a repeat. Any instance can find it, in any mode. */
export async function findRepeat(
  view: RegistryView,
  subject: Subject,
  request: Registration,
): Promise<SchemaVersion | undefined> {
  const { id, version } = request
  const found = await findVersion(view, subject, request, false)
  return found && (id ?? found.id) === found.id && (version ?? found.version) === found.version
    ? found
    : undefined
}

function checkMode({ settings }: RegistryView, subject: Subject, { id }: Registration): void {
  settings.requireWritable(subject)
  const isImport = settings.mode(subject) === 'IMPORT'
  if (isImport && id === undefined)
    throw registryError(
      'notPermitted',
      `Subject ${subject.qualified} is in import mode, where a schema needs an id`,
    )
  if (!isImport && id !== undefined)
    throw registryError(
      'notPermitted',
      `Subject ${subject.qualified} is not in import mode, so it accepts no id`,
    )
}

/** An import may repeat a soft-deleted version, but never changes what an id or a version means. */
function checkImport({ state }: RegistryView, subject: Subject, next: SchemaVersion): void {
  const differs = (stored: SchemaVersion): boolean => contentKey(stored) !== contentKey(next)
  const sameId = state
    .withId(next.id)
    .filter((stored) => parseSubject(stored.subject).context === subject.context)
  if (sameId.some(differs))
    throw registryError(
      'notPermitted',
      `Overwrite new schema with id ${next.id} is not permitted: the id has another schema`,
    )
  const taken = state.version(next.subject, next.version)
  if (taken !== undefined && taken.id !== next.id)
    throw registryError(
      'notPermitted',
      `Version ${next.version} of ${next.subject} already has id ${taken.id}`,
    )
}

export async function decideRegistration(
  view: RegistryView,
  subject: Subject,
  request: Registration,
): Promise<Decision<SchemaVersion>> {
  const { state } = view
  const repeated = await findRepeat(view, subject, request)
  if (repeated !== undefined) return { records: [], result: repeated }

  const candidate = await parseCandidate(view, subject, request, { isStored: false })
  checkMode(view, subject, request)
  const isImport = request.id !== undefined
  const problems = isImport
    ? []
    : await compatibilityProblems(view, candidate, versionsToCheck(view, subject))
  if (problems.length > 0)
    throw registryError(
      'incompatible',
      `Schema being registered is incompatible with an earlier schema for subject "${subject.qualified}", details: ${problems.join(' ')}`,
    )
  // A producer that registers only the new text must not drop the subject's data contract.
  const inherited = isImport ? undefined : state.versionsOf(subject.qualified).at(-1)
  const { metadata = inherited?.metadata, ruleSet = inherited?.ruleSet } = candidate.content
  const content = { ...candidate.content, metadata, ruleSet }
  const nextVersion = (state.versionsOf(subject.qualified, true).at(-1)?.version ?? 0) + 1
  const { version = nextVersion } = request
  if (!isImport && version !== nextVersion)
    throw registryError('invalidSchema', `Version ${version} is not the next one, which is ${nextVersion}`)
  const id = request.id ?? state.idOf(subject.context, content) ?? state.maxId(subject.context) + 1
  if (id > limits.idMax || version > limits.idMax)
    throw registryError('notPermitted', `Ids and versions end at ${limits.idMax}`)
  const next = { ...content, subject: subject.qualified, version, id, guid: guidOf(content), deleted: false }
  if (isImport) checkImport(view, subject, next)
  const record = records.schema(next)
  if (Buffer.byteLength(record.key + record.value) > limits.recordBytesMax)
    throw registryError('schemaTooLarge', `The stored schema would exceed ${limits.recordBytesMax} bytes`)
  return { records: [record], result: next }
}
