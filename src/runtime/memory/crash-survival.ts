/**
 * Decides which unsynced changes of the memory disk survive a power failure, at random or by enumeration.
 *
 * Directory changes are causally ordered: one that shares a name with a lost change is lost too, and a rename
 * is atomic. POSIX guarantees no more. On ext4, XFS and Btrfs a prefix of the changes survives, which the
 * random policy models.
 *
 * A file's size changes in order. Below that size any subset of the written 512-byte sectors may survive, as
 * with delayed allocation. The last write may be torn at any byte.
 */

export const SECTOR_BYTES = 512

export interface WriteStep {
  readonly kind: 'write'
  readonly position: number
  readonly bytes: Buffer
}

export interface TruncateStep {
  readonly kind: 'truncate'
  readonly sizeBytes: number
}

/** An unsynced change to a file. */
export type ContentStep = WriteStep | TruncateStep

export interface ContentSurvival {
  /** The number of steps, oldest first, whose effect on the file size survives. */
  readonly keptSteps: number
  /** The surviving bytes of the next step, if it is a write. */
  readonly tornBytes: number
  /** Whether the sector loses what `step` wrote to it, and keeps its older bytes or zeros. */
  readonly losesSector: (step: number, sector: number) => boolean
}

export interface Survival {
  /**
   * Whether the unsynced directory change `index` of `count` survives, provided that those it depends on do.
   */
  keepsNames(directoryId: number, index: number, count: number): boolean
  content(fileId: number, steps: readonly ContentStep[]): ContentSurvival
}

/** Returns an integer in `[0, limit)`. */
export type RandomBelow = (limit: number) => number

const loseNone = (): boolean => false

export const nothing: ContentSurvival = { keptSteps: 0, tornBytes: 0, losesSector: loseNone }

/** Keeps the first `count` steps and `tornBytes` of the next. */
export function firstSteps(count: number, tornBytes = 0): ContentSurvival {
  return { keptSteps: count, tornBytes, losesSector: loseNone }
}

/**
 * Keeps a random prefix of directory changes, and tears writes or drops sectors. A generator that returns 0
 * loses everything.
 */
export function randomSurvival(random: RandomBelow): Survival {
  const kept = new Map<number, number>()
  return {
    keepsNames(directoryId, index, count) {
      const prefix = kept.get(directoryId) ?? random(count + 1)
      kept.set(directoryId, prefix)
      return index < prefix
    },
    content(_fileId, steps) {
      const mode = random(4)
      const keptSteps = mode === 0 ? 0 : random(steps.length + 1)
      const next = steps[keptSteps]
      const tornBytes = mode === 2 && next?.kind === 'write' ? random(next.bytes.length + 1) : 0
      return { keptSteps, tornBytes, losesSector: mode === 3 ? () => random(4) === 0 : loseNone }
    },
  }
}
