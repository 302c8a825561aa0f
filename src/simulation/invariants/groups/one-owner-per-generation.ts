/** A partition is assigned to one member per generation, and a group's generation never decreases. */
import type { History } from '../../history.ts'

export function oneOwnerPerGeneration({ joins }: History): string[] {
  const violations: string[] = []
  const owners = new Map<string, string>()
  for (const { group, member, generation, assignment } of joins)
    for (const place of assignment) {
      const key = `${place} in generation ${generation} of ${group}`
      const before = owners.get(key) ?? member
      owners.set(key, before)
      if (before !== member) violations.push(`${key} belongs to ${before} and to ${member}`)
    }
  for (const { group, generation, invokedMs } of joins) {
    const earlier = joins.find(
      (one) => one.group === group && one.endedMs < invokedMs && one.generation > generation,
    )
    if (earlier !== undefined)
      violations.push(`${group} is in generation ${generation} after generation ${earlier.generation}`)
  }
  return violations
}
