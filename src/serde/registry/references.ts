/** Fetches everything that a schema references. */
import { DEPENDENCIES_MAX, REFERENCE_DEPTH_MAX } from '../limits.ts'
import { type Dependency, InvalidSchemaError, type SchemaReference } from '../schema.ts'
import type { SubjectVersion } from './types.ts'

const CONTEXT_PREFIX = /^:\.[^:]*:/

/** A subject without a context prefix is in the context of the subject that references it. */
export function referencedSubject(reference: SchemaReference, referrer: string | undefined): string {
  if (CONTEXT_PREFIX.test(reference.subject)) return reference.subject.replace(/^:\.:/, '')
  return `${CONTEXT_PREFIX.exec(referrer ?? '')?.[0] ?? ''}${reference.subject}`
}

/** Each dependency follows those that it uses. */
export async function resolveReferences(
  references: readonly SchemaReference[],
  subject: string | undefined,
  fetchVersion: (subject: string, version: number) => Promise<SubjectVersion>,
): Promise<Dependency[]> {
  const dependencies: Dependency[] = []
  const seen = new Set<string>()
  const visit = async (
    list: readonly SchemaReference[],
    referrer: string | undefined,
    depth: number,
  ): Promise<void> => {
    for (const reference of list) {
      if (seen.has(reference.name)) continue
      if (depth > REFERENCE_DEPTH_MAX || seen.add(reference.name).size > DEPENDENCIES_MAX)
        throw new InvalidSchemaError(
          `The references are more than ${REFERENCE_DEPTH_MAX} levels deep or more than ${DEPENDENCIES_MAX} in all`,
        )
      const target = referencedSubject(reference, referrer)
      const stored = await fetchVersion(target, reference.version)
      await visit(stored.references, target, depth + 1)
      dependencies.push({ name: reference.name, schema: stored.schema })
    }
  }
  await visit(references, subject, 1)
  return dependencies
}
