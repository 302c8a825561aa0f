/** Prints the costs of a workload beside those of half the workload. */

/** Each name ends in its unit. */
export type Costs = Readonly<Record<string, number>>

export function costLine(costs: Costs, half: Costs | undefined): string {
  return Object.entries(costs)
    .map(([name, value]) => {
      const ratio = half === undefined ? '' : ` (${(value / half[name]).toFixed(2)} ×)`
      return `${name} ${value.toFixed(value < 10 ? 2 : 0)}${ratio}`
    })
    .join(', ')
}
