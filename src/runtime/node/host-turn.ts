/** Waits for one event loop turn, after which all pending promise callbacks have run. */
export function hostTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
