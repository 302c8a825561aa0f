/**
 * The processor time of this thread, for work whose steps cannot be counted. Unlike the wall clock, it does not run while
 * a busy machine serves others.
 */
export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}
