/** Finds the partition directories at startup and passes each to the log manager. */
import { joinPath } from '../../runtime/disk.ts'
import type { World } from '../../runtime/world.ts'
import { forEachLimited } from '../for-each-limited.ts'
import { isForeignDirectory } from './directory-inspection.ts'
import type { LogDirectory } from './log-directory.ts'
import { type PartitionDirName, parsePartitionDirName } from './partition-dir-names.ts'

/** Log loading yields to the event loop after this time. */
const LOAD_SLICE_MS = 50

type LoaderWorld = Pick<World, 'clock' | 'disk' | 'log'>

/** Receives a live, future or stray partition directory. May throw `DiskError`, which fails the log directory. */
type Visitor = (directory: LogDirectory, name: string, parsed: PartitionDirName) => void

export function loadLogDirectories(
  world: LoaderWorld,
  directories: readonly LogDirectory[],
  visit: Visitor,
): Promise<void> {
  const { clock, disk } = world
  const entries: { directory: LogDirectory; name: string }[] = []
  for (const directory of directories)
    directory.tryIo(() => {
      directory.beginLoading()
      for (const { name, kind } of disk.list(directory.path))
        if (kind === 'directory') entries.push({ directory, name })
    })
  // The name of a future log may be shortened. Its topic is then found through the current log, which must load first.
  const isFuture = ({ name }: { name: string }): number => Number(name.endsWith('-future'))
  entries.sort((a, b) => isFuture(a) - isFuture(b))
  let sliceStartMs = 0
  return new Promise((resolve) => {
    forEachLimited(
      entries,
      1,
      ({ directory, name }, next) => {
        directory.tryIo(() => loadEntry(world, directory, name, visit))
        if (clock.monotonicMs() - sliceStartMs < LOAD_SLICE_MS) next()
        // Yields to the event loop through a disk call, which unlike a timer keeps the process alive.
        else
          disk.syncDirectory(directory.path, () => {
            sliceStartMs = clock.monotonicMs()
            next()
          })
      },
      resolve,
    )
  })
}

function loadEntry({ disk, log }: LoaderWorld, directory: LogDirectory, name: string, visit: Visitor): void {
  const parsed = parsePartitionDirName(name)
  const path = joinPath(directory.path, name)
  if (parsed === null || (parsed.kind === 'live' && isForeignDirectory(disk, path)))
    log.info(`Ignoring ${path}: it is not a partition directory`, { directory: directory.path, folder: name })
  else if (parsed.kind === 'delete') disk.removeDirectory(path)
  else visit(directory, name, parsed)
}
