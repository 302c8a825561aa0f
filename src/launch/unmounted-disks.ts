/**
 * Finds a log directory whose disk is not mounted.
 *
 * To the node, it looks like a first start. A single node would begin a new cluster, and the records that it acknowledges would
 * vanish below the mount. Only the host's `/etc/fstab` shows the difference.
 */
import type { ConfigSources } from '../broker/config/sources/config-sources.ts'

type HostFiles = Pick<Required<ConfigSources>, 'readFile' | 'realPath'>

/** Both tables have the mount point in their second field, and write a space as `\040`. */
function mountPointsOf(table: Buffer): string[] {
  return table
    .toString()
    .split('\n')
    .filter((line) => !line.trimStart().startsWith('#'))
    .map((line) => line.trim().split(/\s+/)[1] ?? '')
    .filter((path) => path.startsWith('/'))
    .map((path) =>
      path.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(Number.parseInt(octal, 8))),
    )
    .map((path) => path.replace(/(?<=.)\/+$/, ''))
}

function findUnmountedDisk(directory: string, { readFile, realPath }: HostFiles): string | undefined {
  // A directory that already has a node's data is in use where it is.
  if (readFile(`${directory}/meta.properties`) !== null) return undefined
  const fstab = readFile('/etc/fstab')
  const mounts = readFile('/proc/self/mounts')
  if (fstab === null || mounts === null) return undefined

  const mounted = new Set(['/', ...mountPointsOf(mounts)])
  const paths = [directory, realPath(directory)]
  return mountPointsOf(fstab).find(
    (point) => paths.some((path) => `${path}/`.startsWith(`${point}/`)) && !mounted.has(realPath(point)),
  )
}

export function unmountedDiskProblems(directories: readonly string[], files: HostFiles): string[] {
  return directories.flatMap((directory) => {
    try {
      const disk = findUnmountedDisk(directory, files)
      return disk === undefined
        ? []
        : `${directory} has no data, and ${disk} is listed in /etc/fstab but not mounted. Nothing was changed. Mount the disk, or remove its line if it is gone for good.`
    } catch {
      // A sandbox may hide the tables, and the node itself reports a directory that it cannot read.
      return []
    }
  })
}
