/** Finds the cluster files in the directories that `-f` names. `--prune` deletes what a missed file lists, so it tolerates no doubt. */
import { messageOf } from '../../common/errors.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { warn } from '../output.ts'

const ENTRIES_MAX = 10_000
/** It also ends a cycle of symbolic links. */
const DEPTH_MAX = 16

const CLUSTER_FILE = /\.(ya?ml|json)$/i
const COMPANION_FILE = /\.(md|avsc|proto|schema\.json)$|^(README|LICENSE|(CODE)?OWNERS)$/i

/** Null for a file. */
function namesIn(terminal: Terminal, path: string): string[] | null {
  try {
    return path === '-' ? null : (terminal.listDirectory?.(path) ?? null)
  } catch (error) {
    throw new Error(`cannot read ${path}: ${messageOf(error)}`, { cause: error })
  }
}

export function findClusterFiles(terminal: Terminal, paths: readonly string[], isPruning: boolean): string[] {
  let entryCount = 0
  const skip = (path: string, reason: string): [] => {
    if (isPruning)
      throw new Error(`${path} ${reason}, so --prune could delete what belongs there; rename or remove it`)
    warn(terminal, `skipped ${path}, which ${reason}`)
    return []
  }

  const search = (directory: string, names: readonly string[], depth: number): string[] => {
    entryCount += names.length
    if (entryCount > ENTRIES_MAX) throw new Error(`the directories have more than ${ENTRIES_MAX} entries`)
    if (depth > DEPTH_MAX) throw new Error(`${directory} is more than ${DEPTH_MAX} directories deep`)

    return names.toSorted().flatMap((name) => {
      const path = `${directory}/${name}`
      // Git keeps its data under a hidden name, and a mounted ConfigMap a second copy of each file.
      if (name.startsWith('.')) return CLUSTER_FILE.test(name) ? skip(path, 'is hidden') : []

      const inner = namesIn(terminal, path)
      // It may be a volume that is not mounted, or a submodule that is not checked out.
      if (inner?.every((one) => one.startsWith('.'))) return skip(path, 'is empty')
      if (inner !== null) return search(path, inner, depth + 1)
      if (COMPANION_FILE.test(name)) return []
      return CLUSTER_FILE.test(name) ? [path] : skip(path, 'does not end in .yaml, .yml or .json')
    })
  }

  const files = paths.flatMap((path) => {
    const names = namesIn(terminal, path)
    const found = names === null ? [path] : search(path.replace(/\/$/, ''), names, 0)
    if (found.length === 0) throw new Error(`${path} has no .yaml, .yml or .json file`)
    return found
  })
  return [...new Set(files)]
}
