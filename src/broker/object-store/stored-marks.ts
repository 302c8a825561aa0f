/** Reads and writes the objects of `coordination/object-store/writer-marks.ts`. */
import {
  MARKS_PREFIX,
  type Mark,
  type MarkContent,
  parseMarks,
} from '../../coordination/object-store/writer-marks.ts'
import {
  type BlockStore,
  readBlocks,
  sealBlock,
  UnreadableObject,
} from '../../storage/object-store/blocks.ts'

/** A writer that has stored no mark for this many of its intervals counts as stopped. */
export const SILENT_INTERVALS = 3

export async function listMarks({ objects }: BlockStore): Promise<Mark[]> {
  return parseMarks(await objects.list(MARKS_PREFIX))
}

export function writeMark({ objects, cipher }: BlockStore, key: string, content: MarkContent): Promise<void> {
  return objects.put(key, sealBlock(cipher, key, 0, [Buffer.from(JSON.stringify(content))]))
}

/** The content of the first of the marks that can be read. */
export async function readNewestMark(store: BlockStore, marks: readonly Mark[]): Promise<MarkContent | null> {
  for (const { key } of marks) {
    try {
      return JSON.parse(Buffer.concat(await readBlocks(store, key)).toString())
    } catch (error) {
      if (!(error instanceof UnreadableObject)) throw error
    }
  }
  return null
}

/** The age of the newest mark of any writer that does not count as stopped yet, or null. */
export async function fetchWriterAgeMs(store: BlockStore, nowMs: number): Promise<number | null> {
  const ages: number[] = []
  for (const marks of Map.groupBy(await listMarks(store), ({ termId }) => termId).values()) {
    const mark = await readNewestMark(store, marks)
    if (mark !== null && nowMs - mark.timeMs < SILENT_INTERVALS * mark.intervalMs)
      ages.push(Math.max(0, nowMs - mark.timeMs))
  }
  return ages.length === 0 ? null : Math.min(...ages)
}
