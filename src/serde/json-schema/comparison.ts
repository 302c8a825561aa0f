/** What the rules of JSON Schema compatibility receive from the checker. */
import type { Roles } from '../compatibility.ts'
import type { Incompatibility } from '../schema.ts'
import type { WorkBudget } from '../work-budget.ts'
import type { Facts } from './conjunction.ts'
import type { SchemaNode } from './node.ts'

/** One schema object of the reader, against all that the writer says about the same value. */
export interface Comparison {
  readonly reader: SchemaNode
  readonly writer: Facts
  readonly roles: Roles
  readonly isLenient: boolean
  readonly budget: WorkBudget
  /** Why `reader` refuses a value that matches all of `writer`. An absent schema accepts everything. */
  check(
    reader: SchemaNode | undefined,
    writer: readonly (SchemaNode | undefined)[],
  ): readonly Incompatibility[]
  /** Undefined if the pattern cannot be run. */
  matches(pattern: string, text: string): boolean | undefined
  /** `where` is a keyword of `reader`, or a subschema. */
  report(rule: string, where: string | SchemaNode, description: string, remedy: string): void
  include(found: readonly Incompatibility[]): void
}

/** The remedy for a constraint that only the reader has, or that is stricter there. */
export function relax({ roles }: Comparison, keyword: string): string {
  return roles.readerIsNew
    ? `Remove "${keyword}", or make it no stricter than before`
    : `Keep "${keyword}" at least as strict as before`
}

/** Whether the two schemas accept the same values, as far as the rules can prove. */
export function equivalent(
  { check }: Comparison,
  left: SchemaNode | undefined,
  right: SchemaNode | undefined,
): boolean {
  return check(left, [right]).length === 0 && check(right, [left]).length === 0
}
