/**
 * The leader epoch cache: the start offset of each leader epoch, in increasing order.
 *
 * It determines where a follower diverges from its leader (KIP-101, KIP-279, KIP-320). Recovery can rebuild
 * it from the batches, so the checkpoint file of an earlier release may lag. It is truncated with the log, so it never contradicts the
 * batches (KAFKA-10706).
 */
import type { EpochStart } from '../checkpoint-format.ts'
import type { EpochEndOffset } from './read/read-outcome.ts'

const UNKNOWN: EpochEndOffset = { leaderEpoch: -1, endOffset: -1 }

/** Returns the epoch that wrote an offset, or -1 if that is unknown. */
export type EpochLookup = (offset: number) => number

export const NO_EPOCHS: EpochLookup = () => -1

export class LeaderEpochCache {
  #entries: EpochStart[]
  #isDirty = false
  #hasUnsavedEpoch = false
  #hasUnsavedRemoval = false
  /** The lowest offset at which `begin` added an epoch that the checkpoint file lacks. */
  #firstUnsavedEpochOffset = Number.POSITIVE_INFINITY

  /** Rises when an epoch is added or removed. */
  #version = 0
  #durableVersion = 0

  constructor(entries: readonly EpochStart[] = []) {
    this.#entries = [...entries]
  }

  get entries(): readonly EpochStart[] {
    return this.#entries
  }

  get latestEpoch(): number {
    return this.#entries.at(-1)?.epoch ?? -1
  }

  /** The checkpoint file is out of date for a log that ends at `endOffset`. */
  isDirty(endOffset: number): boolean {
    return this.#isDirty || this.#firstUnsavedEpochOffset < endOffset
  }

  /** The checkpoint file may lack an epoch. The batches below `endOffset` are then its only durable record. */
  hasUnsavedEpoch(endOffset: number): boolean {
    return this.#hasUnsavedEpoch || this.#firstUnsavedEpochOffset < endOffset
  }

  /** The checkpoint file may contain an epoch that was removed. */
  get hasUnsavedRemoval(): boolean {
    return this.#hasUnsavedRemoval
  }

  /** The checkpoint file gives the right epoch for each offset, also for the next append. */
  get isDurable(): boolean {
    return this.#durableVersion === this.#version
  }

  /** The loaded file may be only in the page cache. */
  markNotDurable(): void {
    this.#version++
  }

  /** Call before a write of the checkpoint file. Returns the function to call when that write is durable. */
  beginSave(): () => void {
    const version = this.#version
    return () => {
      this.#durableVersion = Math.max(this.#durableVersion, version)
    }
  }

  /** Call when the entries are encoded for a write. */
  markSaved(): void {
    this.#isDirty = false
    this.#hasUnsavedEpoch = false
    this.#hasUnsavedRemoval = false
    this.#firstUnsavedEpochOffset = Number.POSITIVE_INFINITY
  }

  /** Reverts `markSaved` after a failed write. */
  markUnsaved(): void {
    this.#markAdded()
    this.#hasUnsavedRemoval = true
  }

  #markAdded(): void {
    this.#version++
    this.#isDirty = true
    this.#hasUnsavedEpoch = true
  }

  #retain(isKept: (entry: EpochStart) => boolean): void {
    const kept = this.#entries.filter(isKept)
    if (kept.length === this.#entries.length) return
    this.#entries = kept
    this.#version++
    this.#isDirty = true
    this.#hasUnsavedRemoval = true
  }

  /** Loads the entries of the checkpoint file. */
  load(entries: readonly EpochStart[]): void {
    this.#entries = [...entries]
    this.markSaved()
    this.#durableVersion = this.#version
  }

  /**
   * Records that `epoch` starts at `startOffset`, and removes conflicting entries. Returns whether the cache
   * changed.
   */
  assign(epoch: number, startOffset: number): boolean {
    const last = this.#entries.at(-1)
    if (last !== undefined && last.epoch === epoch && last.startOffset <= startOffset) return false
    if (epoch < 0) return false
    this.#retain((entry) => entry.epoch < epoch && entry.startOffset < startOffset)
    this.#entries.push({ epoch, startOffset })
    this.#markAdded()
    return true
  }

  /**
   * Adds an epoch, or lowers its start offset, if an earlier epoch is known and the entries stay in order. Returns whether the
   * cache changed.
   */
  insert(epoch: number, startOffset: number): boolean {
    const before = this.#entries.filter((entry) => entry.epoch < epoch && entry.startOffset < startOffset)
    const after = this.#entries.filter((entry) => entry.epoch > epoch && entry.startOffset > startOffset)
    const later = this.#entries.filter((entry) => entry.epoch === epoch && entry.startOffset > startOffset)
    if (before.length === 0 || before.length + later.length + after.length < this.#entries.length)
      return false
    this.#entries = [...before, { epoch, startOffset }, ...after]
    this.#markAdded()
    return true
  }

  /**
   * Starts a new leader's epoch at the log end. It needs no checkpoint before it has a batch, so an election
   * writes no file for an idle partition. A restart may therefore forget the epoch.
   */
  begin(epoch: number, logEndOffset: number): void {
    // A log that restarted empty above offset 0 does need the checkpoint: only this epoch ranks it above an older copy.
    if (this.#entries.length === 0 && logEndOffset > 0) this.#markAdded()
    const kept = this.#entries.filter((entry) => entry.startOffset < logEndOffset)
    this.#hasUnsavedRemoval ||= kept.length < this.#entries.length
    this.#entries = [...kept, { epoch, startOffset: logEndOffset }]
    this.#version++
    this.#firstUnsavedEpochOffset = Math.min(this.#firstUnsavedEpochOffset, logEndOffset)
  }

  /**
   * Returns the largest known epoch at or below `epoch`, and the start offset of the next one. An epoch below
   * all known epochs ends where the first one starts. An epoch above all of them is unknown.
   */
  endOffsetFor(epoch: number, logEndOffset: number): EpochEndOffset {
    const entries = this.#entries
    const last = entries.at(-1)
    if (last === undefined || epoch < 0 || epoch > last.epoch) return UNKNOWN
    if (epoch === last.epoch) return { leaderEpoch: epoch, endOffset: logEndOffset }
    const above = entries.findIndex((entry) => entry.epoch > epoch)
    const endOffset = entries[above]?.startOffset ?? logEndOffset
    return { leaderEpoch: entries[above - 1]?.epoch ?? epoch, endOffset }
  }

  /** The epoch that wrote `offset`, or -1 if it precedes all known epochs. */
  epochOf(offset: number): number {
    return this.#entries.findLast((entry) => entry.startOffset <= offset)?.epoch ?? -1
  }

  /** Like `epochOf` as of now, and fast for a series of nearby offsets. */
  lookup(): EpochLookup {
    // The array and its length are a stable snapshot: the cache appends in place, but copies to remove entries.
    const entries = this.#entries
    const count = entries.length
    let index = count - 1
    return (offset) => {
      while (index >= 0 && (entries[index] as EpochStart).startOffset > offset) index--
      while (index + 1 < count && (entries[index + 1] as EpochStart).startOffset <= offset) index++
      return entries[index]?.epoch ?? -1
    }
  }

  /** Removes the epochs that start at or above `offset`. */
  truncateFromEnd(offset: number): void {
    this.#retain((entry) => entry.startOffset < offset)
  }

  /** Removes the epochs above `epoch`, which cannot precede a batch of that epoch. */
  removeEpochsAbove(epoch: number): void {
    this.#retain((entry) => entry.epoch <= epoch)
  }

  /** Lowers the start offset of the first epoch. */
  extendToStart(offset: number): void {
    const [first, ...later] = this.#entries
    if (first === undefined) return
    this.#entries = [{ ...first, startOffset: offset }, ...later]
    this.#markAdded()
  }

  /** Removes the epochs that end at or below `offset`. The epoch that contains it starts there. */
  truncateFromStart(offset: number): void {
    const first = this.#entries[0]
    if (first === undefined || first.startOffset >= offset) return
    const containing = this.#entries.findLast((entry) => entry.startOffset <= offset)
    this.#entries = this.#entries.filter((entry) => entry.startOffset > offset)
    if (containing !== undefined) this.#entries.unshift({ epoch: containing.epoch, startOffset: offset })
    this.#isDirty = true
  }

  clear(): void {
    this.#retain(() => false)
  }
}
