/**
 * Detects a sync on the event loop of a serving broker. On a slow disk it would stop every client, and the watchdog would kill the node.
 *
 * Virtual work takes no time, so no invariant of the history could show that.
 */
import type { Disk, DiskFile } from '../runtime/disk.ts'

/** These follow only corruption on this node's disk: a repaired log is recovered again, a transaction index is rebuilt, or a log with records gets back its topic id. */
const RECOVERS_FROM_CORRUPTION = /\breopenLog\b|\bTransactionIndex\.(markCorrupt|replace)\b|\bassignTopicId\b/

function currentStack(): string {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 40
  const { stack = '' } = new Error()
  Error.stackTraceLimit = stackTraceLimit
  return stack
}

/** `target` with one method replaced. The others keep their receiver, and follow later changes of `target`. */
function overriding<T extends object>(target: T, overrides: Partial<T>): T {
  return new Proxy(target, {
    get(_, name) {
      const value: unknown = Reflect.get(overrides, name) ?? Reflect.get(target, name)
      return typeof value === 'function' ? value.bind(target) : value
    },
  })
}

export function withSyncCheck(disk: Disk, isServing: () => boolean, fail: (error: Error) => void): Disk {
  const check = (path: string): void => {
    if (!isServing()) return
    const stack = currentStack()
    if (!RECOVERS_FROM_CORRUPTION.test(stack))
      fail(new Error(`A serving broker has synced ${path} on its event loop: ${stack}`))
  }
  // A proxy would slow every read and write down.
  const checked = (file: DiskFile): DiskFile => {
    const syncSync = file.syncSync.bind(file)
    return Object.assign(file, {
      syncSync() {
        check(file.path)
        syncSync()
      },
    })
  }
  return overriding(disk, {
    open: (path, mode) => checked(disk.open(path, mode)),
    syncDirectorySync(path) {
      check(path)
      disk.syncDirectorySync(path)
    },
  })
}
