/** Confines the files that configs name to some directories. */

/** Returns the absolute path without links, `.` and `..`. Its last parts need not exist. */
export type RealPath = (path: string) => string

/** Returns the real path, or null if it is under none of the directories. Open the result, which has no link that could lead out. */
export function confinePath(path: string, directories: readonly string[], realPath: RealPath): string | null {
  const real = realPath(path)
  const isAllowed = directories.some((directory) =>
    `${real}/`.startsWith(realPath(directory).replace(/\/?$/, '/')),
  )
  return isAllowed ? real : null
}

/** For files in memory, which have no links. */
export function normalizePath(path: string): string {
  const parts: string[] = []
  for (const part of path.split('/')) {
    if (part === '..') parts.pop()
    else if (part !== '' && part !== '.') parts.push(part)
  }
  return `/${parts.join('/')}`
}
