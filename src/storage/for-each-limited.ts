/** Runs `work` for every item, at most `concurrencyMax` at a time, for example to open thousands of logs. */
export function forEachLimited<T>(
  items: readonly T[],
  concurrencyMax: number,
  work: (item: T, next: () => void) => void,
  done: () => void,
): void {
  let index = 0
  let active = 0
  let isStarting = false
  const start = (): void => {
    // Work that completes synchronously must not recurse once per item.
    if (isStarting) return
    isStarting = true
    while (active < concurrencyMax && index < items.length) {
      const item = items[index++]
      if (item === undefined) continue
      active++
      work(item, finish)
    }
    isStarting = false
    if (active === 0 && index >= items.length) {
      index = Number.POSITIVE_INFINITY
      done()
    }
  }
  const finish = (): void => {
    active--
    start()
  }
  start()
}
