/** Prints the costs of a workload beside those of half the workload. */
import { readFileSync } from 'node:fs'

const TICKS_PER_SECOND = 100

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

/** The CPU seconds that a process has used, on Linux. */
export function cpuTimes(pid: number): { userS: number; systemS: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ')
  return { userS: Number(fields[11]) / TICKS_PER_SECOND, systemS: Number(fields[12]) / TICKS_PER_SECOND }
}
