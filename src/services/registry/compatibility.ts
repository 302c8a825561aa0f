/** Applies a subject's compatibility level to a new schema. The rules of each format are in `serde`. */
import type { Incompatibility } from '../../serde/schema.ts'
import type { Candidate } from './candidate.ts'
import { registryLimits } from './limits.ts'
import type { RegistryView } from './registry-view.ts'
import type { SchemaVersion } from './store/records.ts'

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

/** Returns why the schema cannot follow `versions`. By default those are the ones that the subject's level selects. */
export async function compatibilityProblems(
  view: RegistryView,
  candidate: Candidate,
  versions?: readonly SchemaVersion[],
): Promise<string[]> {
  const live = view.state.versionsOf(candidate.subject.qualified)
  const isTransitive = view.settings.config(candidate.subject).compatibilityLevel.endsWith('_TRANSITIVE')
  for (const stored of (versions ?? (isTransitive ? live : live.slice(-1))).toReversed()) {
    const problems = await problemsWith(view, candidate, stored)
    if (problems.length > 0) return problems.slice(0, registryLimits.incompatibilitiesListedMax)
    await view.yieldToRequests()
  }
  return []
}
