/** Applies a subject's compatibility level to a new schema. The rules of each format are in `serde`. */
import type { Incompatibility } from '../../serde/schema.ts'
import { type Candidate, findVersion, parseCandidate, type RequestedSchema } from './candidate.ts'
import { registryLimits } from './limits.ts'
import type { RegistryView } from './registry-view.ts'
import type { SchemaVersion } from './store/records.ts'
import type { Subject } from './subject.ts'

async function problemsWith(
  view: RegistryView,
  candidate: Candidate,
  stored: SchemaVersion,
): Promise<string[]> {
  const { compatibilityLevel: level, compatibilityPolicy } = view.settings.config(candidate.subject)
  const { parsed } = candidate
  if (level === 'NONE') return []
  if (stored.schemaType !== parsed.schemaType)
    return [
      `Version ${stored.version} is of type ${stored.schemaType}, and the new schema of type ${parsed.schemaType}. Use another subject.`,
    ]
  const old = await view.parser.parseStored(stored)
  const policy = compatibilityPolicy === 'LENIENT' ? 'LENIENT' : 'STRICT'
  const found: Incompatibility[] = [
    ...(level.startsWith('FORWARD') ? [] : parsed.incompatibilities(old, { policy, proposed: 'reader' })),
    ...(level.startsWith('BACKWARD') ? [] : old.incompatibilities(parsed, { policy, proposed: 'writer' })),
  ]
  return found.map(
    ({ rule, path, description, remedy }) =>
      `${rule} at ${path}, against version ${stored.version} (${level}): ${description}. ${remedy}.`,
  )
}

/** The versions that the subject's level compares a new schema with. */
export function versionsToCheck(
  { state, settings }: RegistryView,
  subject: Subject,
): readonly SchemaVersion[] {
  const live = state.versionsOf(subject.qualified)
  return settings.config(subject).compatibilityLevel.endsWith('_TRANSITIVE') ? live : live.slice(-1)
}

/** Returns why the schema cannot follow `versions`. */
export async function compatibilityProblems(
  view: RegistryView,
  candidate: Candidate,
  versions: readonly SchemaVersion[],
): Promise<string[]> {
  for (const stored of versions.toReversed()) {
    const problems = await problemsWith(view, candidate, stored)
    if (problems.length > 0) return problems.slice(0, registryLimits.incompatibilitiesListedMax)
    await view.slicer.maybeYield()
  }
  return []
}

/** For a schema that may be stored already. It is then compatible with its own version, even if it cannot be parsed. */
export async function testCompatibility(
  view: RegistryView,
  subject: Subject,
  requested: RequestedSchema,
  versions: readonly SchemaVersion[],
): Promise<string[]> {
  const own = await findVersion(view, subject, requested, false)
  const others = versions.filter(({ version }) => version !== own?.version)
  if (own !== undefined && others.length === 0) return []

  const candidate = await parseCandidate(view, subject, requested, { isStored: own !== undefined })
  return await compatibilityProblems(view, candidate, others)
}
