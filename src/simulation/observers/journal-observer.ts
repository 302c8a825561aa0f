/** Follows the synced part of a node's journal. Its batches survive a power loss, although their segments are not synced. */
import { joinPath } from '../../runtime/disk.ts'
import type { MemoryDisk } from '../../runtime/memory/memory-disk.ts'
import { readSmallFile } from '../../storage/atomic-file.ts'
import { NEW_LOG_FILE } from '../../storage/directories/stale-checkpoints.ts'
import {
  decodeJournal,
  JOURNAL_FILE,
  type JournalContents,
  type JournaledWrite,
} from '../../storage/journal/journal-format.ts'
import { readingSynced } from '../without-faults.ts'

export interface SegmentWrite extends JournaledWrite {
  readonly path: string
}

export class JournalObserver {
  #lastChange: number | null = null
  #writes: JournalContents['writes'] = new Map()

  /** What a replay would write to the partition's segments. */
  writesOf(disk: MemoryDisk, directory: string, topicPartition: string): SegmentWrite[] {
    const lastChange = disk.lastChangeIn(directory)
    if (lastChange !== this.#lastChange) {
      const path = joinPath(directory, JOURNAL_FILE)
      const content = disk.isNameSynced(path) ? readingSynced(disk, () => readSmallFile(disk, path)) : null
      this.#writes = content === null ? new Map() : decodeJournal(content).writes
      this.#lastChange = lastChange
    }

    if (disk.status(joinPath(directory, topicPartition, NEW_LOG_FILE)) !== null) return []
    return [...this.#writes]
      .filter(([name]) => name.startsWith(`${topicPartition}/`))
      .flatMap(([name, writes]) => writes.map((write) => ({ ...write, path: joinPath(directory, name) })))
  }
}

/** `bytes` are a segment's content from `start` on. */
export function withWrites(bytes: Buffer, start: number, writes: readonly JournaledWrite[]): Buffer {
  let result = bytes
  for (const write of writes) {
    const at = write.position - start
    const end = at + write.bytes.length
    if (end <= 0 || at > result.length) continue
    if (end > result.length) result = Buffer.concat([result], end)
    write.bytes.copy(result, Math.max(0, at), Math.max(0, -at))
  }
  return result
}
