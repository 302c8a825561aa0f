/**
 * Plans the removal and renaming of leftover files in a partition directory before its log is opened. Does no
 * I/O.
 *
 * As in Kafka, `.deleted` and `.cleaned` files are removed, and `.swap` files complete their swap. A live
 * segment is removed only if a complete and valid replacement covers it.
 */
import { parseSegmentFileName, type SegmentFileRole, segmentFileName } from '../segment/segment-names.ts'
import { unusedName } from '../unused-name.ts'
import { isSyncedOffsetFile } from './synced-offset.ts'
import { isTailMark } from './tail-mark.ts'

export interface FileInfo {
  readonly name: string
  readonly sizeBytes: number
  readonly modifiedMs: number
}

/** A replacement segment and the offset after its last batch. */
export interface SwapEnd {
  readonly baseOffset: number
  readonly nextOffset: number
  /**
   * If the replacement is corrupt, the old segments may have the last valid copy of a batch, so their log files are only renamed.
   */
  readonly isCorrupt?: boolean
}

export type FileStep =
  | { readonly kind: 'remove'; readonly name: string }
  | { readonly kind: 'rename'; readonly from: string; readonly to: string }

export interface LeftoverPlan {
  readonly steps: readonly FileStep[]
  /** The new names of the old segments that a corrupt segment replaces. */
  readonly keptAside: readonly string[]
}

interface NamedFile {
  readonly name: string
  readonly offset: number
  readonly role: SegmentFileRole
}

export function filesOfStage(files: readonly FileInfo[], stage: string): NamedFile[] {
  const found: NamedFile[] = []
  for (const file of files) {
    const parsed = parseSegmentFileName(file.name)
    if (parsed !== null && parsed.stage === stage) {
      found.push({ name: file.name, offset: parsed.offset, role: parsed.role })
    }
  }
  return found
}

/** The base offsets of complete replacements: `.log.swap` files below the lowest `.cleaned` file. */
export function completeSwaps(files: readonly FileInfo[]): number[] {
  const firstCleaned = Math.min(
    ...filesOfStage(files, 'cleaned').map((file) => file.offset),
    Number.POSITIVE_INFINITY,
  )
  return filesOfStage(files, 'swap')
    .filter((file) => file.role === 'log' && file.offset < firstCleaned)
    .map((file) => file.offset)
    .sort((a, b) => a - b)
}

/**
 * The base offset of the segment that follows a completed swap. If none follows, returns the swap's own base offset, because the
 * swapped segment may have taken appends.
 */
export function offsetAfterSwap(files: readonly FileInfo[], { baseOffset, nextOffset }: SwapEnd): number {
  const later = filesOfStage(files, 'live')
    .filter(({ role, offset }) => role === 'log' && offset > baseOffset && offset >= nextOffset)
    .map(({ offset }) => offset)
  return later.length === 0 ? baseOffset : later.reduce((a, b) => Math.min(a, b))
}

/** `swapEnds` describes the segments returned by `completeSwaps`. The steps must run in order. */
export function planLeftoverFiles(files: readonly FileInfo[], swapEnds: readonly SwapEnd[]): LeftoverPlan {
  const steps: FileStep[] = []
  const remove = (name: string): void => {
    steps.push({ kind: 'remove', name })
  }
  const keptAside: string[] = []
  const keepAside = (name: string): void => {
    const to = unusedName(`${name}.replaced`, (taken) => files.some((file) => file.name === taken))
    steps.push({ kind: 'rename', from: name, to })
    keptAside.push(to)
  }
  const replacementOf = (offset: number): SwapEnd | undefined =>
    swapEnds.find(
      (swap) => offset >= swap.baseOffset && offset < Math.max(swap.nextOffset, swap.baseOffset + 1),
    )
  const isReplaced = (offset: number): boolean => replacementOf(offset) !== undefined

  const live = filesOfStage(files, 'live')
  const oldLogs = new Set(live.filter((file) => file.role === 'log').map((file) => file.offset))
  // The log file of a replaced segment is removed last. If it is gone, the live indexes at the swap's offset
  // are new ones that were renamed before the crash.
  const isOld = (file: NamedFile): boolean =>
    isReplaced(file.offset) &&
    (oldLogs.has(file.offset) || !swapEnds.some((swap) => swap.baseOffset === file.offset))
  const old = live.filter((file) => file.role !== 'snapshot' && isOld(file))
  for (const file of old) if (file.role !== 'log') remove(file.name)
  for (const { name, offset } of old.filter((file) => file.role === 'log')) {
    if (replacementOf(offset)?.isCorrupt) keepAside(name)
    else remove(name)
  }

  // Rename the log file last: only `.log.swap` makes the next startup complete the swap.
  const swaps = filesOfStage(files, 'swap').sort(
    (a, b) => Number(a.role === 'log') - Number(b.role === 'log'),
  )
  for (const file of swaps) {
    const isComplete = swapEnds.some((swap) => swap.baseOffset === file.offset)
    if (isComplete)
      steps.push({ kind: 'rename', from: file.name, to: segmentFileName(file.offset, file.role) })
    else remove(file.name)
  }
  for (const file of filesOfStage(files, 'cleaned')) remove(file.name)

  const logs = new Set<number>()
  for (const file of live) {
    if (file.role === 'log' && !isReplaced(file.offset)) logs.add(file.offset)
  }
  for (const swap of swapEnds) logs.add(swap.baseOffset)
  for (const file of live) {
    const isOrphan = file.role !== 'log' && file.role !== 'snapshot' && !logs.has(file.offset)
    if (isOrphan && !isReplaced(file.offset)) remove(file.name)
  }

  // Match on the suffix alone, because a `.swap` file can be deleted too.
  const isMark = (name: string): boolean => isSyncedOffsetFile(name) || isTailMark(name)
  for (const { name } of files)
    if ((name.endsWith('.deleted') && !isMark(name)) || name.endsWith('.tmp')) remove(name)
  return { steps, keptAside }
}
