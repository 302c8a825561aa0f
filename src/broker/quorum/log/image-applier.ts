/**
 * Applies committed entries to the metadata image, notifies the listeners and releases the responses.
 *
 * It works serially, in log order. The active controller reuses the images that it computed when deciding.
 * Other nodes read the records from the log. A snapshot from the leader replaces the image, and the listeners
 * receive the difference.
 */
import { toError } from '../../../common/errors.ts'
import { apply } from '../../../coordination/metadata/image/apply.ts'
import type { MetadataDelta } from '../../../coordination/metadata/image/delta.ts'
import { emptyImage, type MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { deltaBetween } from '../../../coordination/metadata/image/image-delta.ts'
import { limits } from '../../../runtime/limits.ts'
import type { MetadataListener } from '../metadata-quorum.ts'
import type { Proposals } from '../proposals.ts'
import { metadataRecordsOf } from './metadata-batches.ts'
import type { RaftLog } from './raft-log.ts'

export interface ApplierOwner {
  /** Everything below `offset` is applied. `sizeBytes` counts the log data since the last call. */
  onApplied(offset: number, sizeBytes: number): void
  /** A record cannot be read or applied. The node must leave the quorum. */
  onFailed(error: Error): void
}

interface Replacement {
  readonly image: MetadataImage
  readonly offset: number
}

export class ImageApplier {
  readonly #log: RaftLog
  readonly #proposals: Proposals
  readonly #owner: ApplierOwner
  #image: MetadataImage
  #appliedOffset: number
  #highWatermark: number
  #replacement: Replacement | null = null
  /**
   * From this offset on, the log holds only this node's commands and control batches. Null unless it is
   * active.
   */
  #decidesFrom: number | null = null
  readonly #listeners: MetadataListener[] = []
  #newListeners: Array<{ readonly listener: MetadataListener; readonly resolve: () => void }> = []
  #isRunning = false
  /** New work arrived during a run, so the loop checks again before it exits. */
  #isWoken = false
  /** A snapshot is being installed. */
  #isHeld = false
  /** A read failed, and a retry is scheduled. */
  #isDelayed = false
  #isStopped = false

  constructor(log: RaftLog, proposals: Proposals, image: MetadataImage, offset: number, owner: ApplierOwner) {
    this.#log = log
    this.#proposals = proposals
    this.#image = image
    this.#appliedOffset = offset
    this.#highWatermark = offset
    this.#owner = owner
  }

  get image(): MetadataImage {
    return this.#image
  }

  get appliedOffset(): number {
    return this.#appliedOffset
  }

  get highWatermark(): number {
    return this.#highWatermark
  }

  listen(listener: MetadataListener): void {
    this.#listeners.push(listener)
  }

  /** The listener first receives the whole image. */
  follow(listener: MetadataListener): Promise<void> {
    return new Promise((resolve) => {
      this.#newListeners.push({ listener, resolve })
      this.#run()
    })
  }

  /** Records the high watermark. `wake` applies the entries. */
  commit(highWatermark: number): void {
    this.#highWatermark = Math.max(this.#highWatermark, highWatermark)
  }

  wake(): void {
    this.#run()
  }

  decidesFrom(offset: number | null): void {
    this.#decidesFrom = offset
  }

  /** Stops reading until `replace` or `release`. */
  hold(): void {
    this.#isHeld = true
  }

  release(): void {
    this.#isHeld = false
    this.#run()
  }

  /** Installs the image of a snapshot that ends at `offset`. */
  replace(image: MetadataImage, offset: number): void {
    this.#isHeld = false
    this.#replacement = { image, offset }
    this.#highWatermark = Math.max(this.#highWatermark, offset)
    this.#run()
  }

  stop(): void {
    this.#isStopped = true
  }

  #run(): void {
    this.#isWoken = true
    if (this.#isRunning || this.#isStopped) return
    this.#isRunning = true
    this.#work().catch((error: unknown) => {
      this.#isStopped = true
      this.#owner.onFailed(toError(error))
    })
  }

  async #work(): Promise<void> {
    while (this.#isWoken && !this.#isStopped) {
      const added = this.#newListeners.shift()
      if (added !== undefined) {
        await added.listener(this.#image, deltaBetween(emptyImage, this.#image))
        this.#listeners.push(added.listener)
        added.resolve()
      } else if (this.#replacement !== null) await this.#applySnapshot(this.#replacement)
      else await this.#steps()
    }
    this.#isRunning = false
  }

  async #steps(): Promise<void> {
    this.#isWoken = false
    if (await this.#step()) this.#isWoken = true
  }

  async #applySnapshot({ image, offset }: Replacement): Promise<void> {
    this.#replacement = null
    const delta = deltaBetween(this.#image, image)
    this.#image = image
    await this.#notify(image, delta)
    this.#advanceTo(offset, 0)
  }

  /** Applies one command or one chunk of the log. Returns false if there is nothing to do. */
  async #step(): Promise<boolean> {
    const highWatermark = Math.min(this.#highWatermark, this.#log.writtenOffset)
    const decided = this.#proposals.takeCommitted(highWatermark)
    if (decided !== null) {
      const { change, endOffset, settle } = decided
      // Skip a change that a newer snapshot already includes.
      if (change !== null && endOffset > this.#appliedOffset) {
        this.#image = change.image
        await this.#notify(change.image, change.delta)
      }
      this.#advanceTo(endOffset, change?.sizeBytes ?? 0)
      settle()
      this.#proposals.decideMore()
      return true
    }
    if (this.#isHeld || this.#appliedOffset >= highWatermark) return false
    if (this.#decidesFrom !== null && this.#appliedOffset >= this.#decidesFrom) {
      this.#advanceTo(highWatermark, 0)
      return true
    }
    return this.#applyFromLog(highWatermark)
  }

  async #applyFromLog(highWatermark: number): Promise<boolean> {
    const from = this.#appliedOffset
    const slice = await this.#log.read(from, highWatermark, limits.readChunkBytes)
    if (slice === null || slice.sizeBytes === 0) {
      slice?.release()
      // A snapshot has replaced the range, or the disk has failed, which the log reports itself.
      if (this.#replacement !== null) return true
      if (this.#isHeld || this.#log.isBroken || this.#isStopped) return false
      if (slice === null && from >= this.#log.startOffset) return this.#readLater()
      throw new Error(`Cannot read the metadata log at offset ${from}`)
    }
    const { nextOffset, sizeBytes } = slice
    const bytes = Buffer.concat(slice.buffers)
    slice.release()
    if (this.#isHeld || this.#replacement !== null) return true
    const result = apply(this.#image, metadataRecordsOf(bytes, from))
    if (!result.ok)
      throw new Error(`Cannot apply a record of the metadata log: ${JSON.stringify(result.problem)}`)
    this.#image = result.image
    await this.#notify(result.image, result.delta)
    this.#advanceTo(nextOffset, sizeBytes)
    return true
  }

  /** The process is temporarily out of file descriptors. */
  #readLater(): false {
    if (!this.#isDelayed)
      this.#log.retryAfterDelay(() => {
        this.#isDelayed = false
        this.#run()
      })
    this.#isDelayed = true
    return false
  }

  async #notify(image: MetadataImage, delta: MetadataDelta): Promise<void> {
    for (const listener of this.#listeners) await listener(image, delta)
  }

  #advanceTo(offset: number, sizeBytes: number): void {
    this.#appliedOffset = Math.max(this.#appliedOffset, offset)
    this.#owner.onApplied(this.#appliedOffset, sizeBytes)
  }
}
