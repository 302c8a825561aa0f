/** What the compatibility checks of all formats share. */
import { INCOMPATIBILITIES_MAX } from './limits.ts'
import type { CompatibilityOptions, Incompatibility, ParsedSchema } from './schema.ts'
import { WorkBudget, WorkLimitError } from './work-budget.ts'

/** How messages refer to the two schemas. */
export interface Roles {
  readonly reader: string
  readonly writer: string
  readonly readerIsNew: boolean
}

export function rolesOf({ proposed }: CompatibilityOptions): Roles {
  return proposed === 'reader'
    ? { reader: 'the new schema', writer: 'the old schema', readerIsNew: true }
    : { reader: 'the old schema', writer: 'the new schema', readerIsNew: false }
}

/** Adds the results of a nested check, up to the limit. A type that is used twice is reported once. */
export function addAll(target: Incompatibility[], found: readonly Incompatibility[]): void {
  for (const incompatibility of found) {
    if (target.length >= INCOMPATIBILITIES_MAX) return
    if (!target.includes(incompatibility)) target.push(incompatibility)
  }
}

/** A check that exceeds its budget has proved nothing, so the schemas count as incompatible. */
export function withinBudget(check: (budget: WorkBudget) => readonly Incompatibility[]): Incompatibility[] {
  try {
    const distinct = new Map(
      check(new WorkBudget()).map((found) => [`${found.path} ${found.description}`, found]),
    )
    return [...distinct.values()].slice(0, INCOMPATIBILITIES_MAX)
  } catch (error) {
    if (!(error instanceof WorkLimitError)) throw error
    return [
      {
        rule: 'SCHEMA_TOO_COMPLEX',
        path: '/',
        description: `The schemas cannot be compared: ${error.message}`,
        remedy: 'Simplify the schema, or set the compatibility level of the subject to NONE',
      },
    ]
  }
}

export function schemaTypeChanged(reader: ParsedSchema, writer: ParsedSchema): Incompatibility[] {
  return [
    {
      rule: 'SCHEMA_TYPE_CHANGED',
      path: '/',
      description: `A schema of type ${reader.schemaType} cannot read data of type ${writer.schemaType}`,
      remedy: 'Use a new subject, or set the compatibility level of the subject to NONE',
    },
  ]
}
