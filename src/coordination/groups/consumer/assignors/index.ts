/** The server-side assignors, by the names that members and `group.consumer.assignors` use. */
import type { Assignor } from './assignor.ts'
import { assignRanges } from './range.ts'
import { assignUniformly } from './uniform.ts'

export const assignors: ReadonlyMap<string, Assignor> = new Map([
  ['uniform', assignUniformly],
  ['range', assignRanges],
])

/** Also accepts the class names of Kafka's built-in assignors. */
function assignorName(configured: string): string {
  return (
    /^org\.apache\.kafka\.coordinator\.group\.assignor\.(\w+)Assignor$/
      .exec(configured)?.[1]
      ?.toLowerCase() ?? configured
  )
}

export function isKnownAssignor(configured: string): boolean {
  return assignors.has(assignorName(configured.trim()))
}

/** Skips Java plug-ins. If nothing else is configured, all assignors are enabled. */
export function enabledAssignors(configured: readonly string[]): string[] {
  const known = configured.filter(isKnownAssignor).map(assignorName)
  return known.length > 0 ? known : [...assignors.keys()]
}
