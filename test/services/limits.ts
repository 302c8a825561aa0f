import { onTestFinished } from 'vitest'

/** Lowers some of a service's limits until the test ends, so that it can reach them cheaply. */
export function lowerLimits(limits, lowered) {
  const before = { ...limits }
  Object.assign(limits, lowered)
  onTestFinished(() => void Object.assign(limits, before))
}
