/** Fits a server to its container before it starts. */
import { type ContainerLimits, limits } from '../runtime/limits.ts'
import { containerLimits, restartWithHeapFor } from '../runtime/node/process/cgroup.ts'

const MiB = 1024 * 1024

/** The processes that a command starts. */
interface Servers {
  readonly nodes: number
  readonly services: number
}

export function checkMemoryLimit({ memoryBytes }: ContainerLimits, { nodes, services }: Servers): void {
  const neededBytes = nodes * limits.nodeMemoryBytesMin + services * limits.serviceMemoryBytesMin
  if (memoryBytes >= neededBytes) return

  throw new Error(
    `the container's memory limit of ${Math.floor(memoryBytes / MiB)} MiB is too small: a node needs ` +
      `${limits.nodeMemoryBytesMin / MiB} MiB, and a service ${limits.serviceMemoryBytesMin / MiB} MiB. ` +
      `Raise the limit to at least ${neededBytes / MiB} MiB`,
  )
}

/** May replace the process, so it must run before anything is started. */
export function fitContainer(servers: Servers): void {
  checkMemoryLimit(containerLimits(), servers)
  restartWithHeapFor(containerLimits())
}
