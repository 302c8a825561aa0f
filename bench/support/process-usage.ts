/** Reads the CPU time and memory of a child process on Linux. */
import { readFileSync } from 'node:fs'

const TICKS_PER_SECOND = 100

export function cpuSeconds({ child }): number {
  const fields = readFileSync(`/proc/${child.pid}/stat`, 'utf8').split(') ')[1].split(' ')
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND
}

export function megabytes({ child }, field: string): number {
  return Math.round(
    Number(new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${child.pid}/status`, 'utf8'))[1]) /
      1_000,
  )
}
