/** Waits for one event loop turn, after which all pending promise callbacks have run. */
import { realTimers } from './real-timers.ts'

export function hostTurn(): Promise<void> {
  return new Promise((resolve) => realTimers().setImmediate(resolve))
}
