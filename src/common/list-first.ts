/** Lists up to `countMax` names for a message, and counts the rest: "a, b and 3 more". */
export function listFirst(names: readonly string[], countMax: number): string {
  const omitted = names.length - countMax
  return names.slice(0, countMax).join(', ') + (omitted > 0 ? ` and ${omitted} more` : '')
}
