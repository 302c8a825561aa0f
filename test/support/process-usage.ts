/** Reads the CPU time and memory of a process on Linux. */
import { readFileSync } from 'node:fs'

const TICKS_PER_SECOND = 100

type Pid = number | string | undefined
/** The resident memory now, or at its peak. */
type MemoryField = 'VmRSS' | 'VmHWM'

const statFields = (pid: Pid) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1].split(' ')

export function cpuTimes(pid: Pid): { userS: number; systemS: number } {
  const fields = statFields(pid)
  return { userS: Number(fields[11]) / TICKS_PER_SECOND, systemS: Number(fields[12]) / TICKS_PER_SECOND }
}

export function cpuSeconds(pid: Pid): number {
  const { userS, systemS } = cpuTimes(pid)
  return userS + systemS
}

/** Of this process and its children that have exited. Containers are not its children. */
export function cpuSecondsWithChildren(): number {
  const ticks = statFields('self').slice(11, 15)
  return ticks.reduce((sum, field) => sum + Number(field), 0) / TICKS_PER_SECOND
}

export function memoryKiB(pid: Pid, field: MemoryField = 'VmRSS'): number {
  const found = new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, 'utf8'))
  if (found === null) throw new Error(`Process ${pid} has exited`)
  return Number(found[1])
}

export function memoryMiB(pid: Pid, field: MemoryField = 'VmRSS'): number {
  return Math.round(memoryKiB(pid, field) / 1_024)
}

/** In thousands of KiB, the unit of the published results. */
export function megabytes({ child }, field: MemoryField): number {
  return Math.round(memoryKiB(child.pid, field) / 1_000)
}
