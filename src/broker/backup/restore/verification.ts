/** Reads a restore point in bounded steps, and lists what a restore of it would lose. */

import type { Loss, LostRange } from '../../../common/reports/restore-losses.ts'
import { sizeOf } from '../../../coordination/backup/upload-plan.ts'
import { listValue } from '../../../coordination/configs/typed-value.ts'
import { topicConfig } from '../../../coordination/metadata/config-layers.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import type { OpenTransaction } from '../../../protocol/extensions/backup.ts'
import type { PartitionCopy } from '../../../protocol/stored/backup.ts'
import { ExtentReader } from '../../../storage/backup/extent-reader.ts'
import { LogRebuilder } from '../../../storage/backup/log-rebuilder.ts'
import type { CopyExtent, PointReader, WholeCopy } from './point-reader.ts'
import type { OpenedPoint } from './points.ts'

const STEP_BYTES = 64 * 1024 * 1024
const STEP_EXTENTS_MAX = 1_000

/** All that a cluster's restore needs, only what it leaves in tiered storage, or what the restore of one topic reads. */
export type Scope = 'cluster' | 'tiered' | { readonly topicId: string }

export interface VerifiedStep {
  /** -1 after the last step. */
  readonly nextCursor: number
  /** The next step needs them, and may run on another broker. */
  readonly openTransactions: readonly OpenTransaction[]
  readonly verifiedBytes: number
  readonly losses: readonly Loss[]
}

interface Item {
  readonly copy: WholeCopy
  readonly extent: CopyExtent
  readonly sizeBytes: number
  /** It stays in tiered storage, where each segment has the outcomes of its own transactions. */
  readonly isInPlace: boolean
}

export function lossesOf(
  image: MetadataImage,
  { topicId, partition }: PartitionCopy,
  lost: readonly LostRange[],
): Loss[] {
  if (lost.length === 0) return []
  const topic = image.topics.get(topicId)?.name ?? topicId
  const policy = topicConfig(image, { nodeId: -1, statics: new Map() }, topic, 'cleanup.policy')
  const isCompacted = listValue(policy).includes('compact')
  return lost.map((range) => ({ ...range, topic, partition, isCompacted }))
}

export class Verification {
  readonly opened: OpenedPoint
  readonly #reader: PointReader
  readonly #items: Item[] = []

  private constructor(reader: PointReader, opened: OpenedPoint) {
    this.#reader = reader
    this.opened = opened
  }

  static async open(reader: PointReader, opened: OpenedPoint, scope: Scope): Promise<Verification> {
    const verification = new Verification(reader, opened)
    for (const copy of opened.manifest.partitions) {
      if (typeof scope === 'string') verification.#add(await reader.fetchTieredCopy(copy), true)
      else if (copy.topicId === scope.topicId) verification.#add(await reader.fetchWholeCopy(copy), false)
      if (scope === 'cluster') verification.#add({ ...copy, givenUp: [] }, false)
    }
    return verification
  }

  get extentCount(): number {
    return this.#items.length
  }

  bytesBefore(cursor: number): number {
    return sizeOf(cursor < 0 ? this.#items : this.#items.slice(0, cursor))
  }

  /** Continues at the extent with the index `cursor`. */
  async step(cursor: number, open: readonly OpenTransaction[] = []): Promise<VerifiedStep> {
    const reader = this.#reader
    const items: Item[] = []
    let verifiedBytes = 0
    for (const item of this.#items.slice(cursor, cursor + STEP_EXTENTS_MAX)) {
      if (verifiedBytes >= STEP_BYTES) break
      items.push(item)
      verifiedBytes += item.sizeBytes
    }

    const extents = new ExtentReader(items, ({ extent, isInPlace }) =>
      isInPlace ? reader.readInPlace(extent) : reader.read(extent),
    )
    const losses: Loss[][] = []
    let openTransactions = open
    for (const [index, { copy, isInPlace }] of items.entries()) {
      const previous = this.#items[cursor + index - 1]
      const continues = previous?.copy === copy
      const rebuilder = new LogRebuilder({
        nextOffset: Math.max(copy.startOffset, continues ? previous.extent.endOffset : 0),
        open: continues ? openTransactions : [],
        givenUp: copy.givenUp,
        fetchOutcome: (one) => reader.fetchOutcome(copy, BigInt(one.producerId), one.firstOffset),
      })
      const pieces = await extents.next()
      const { lost } = await rebuilder.add(isInPlace ? pieces.filter((one) => !Buffer.isBuffer(one)) : pieces)
      losses.push(lossesOf(this.opened.image, copy, lost))
      openTransactions = rebuilder.open
    }

    const nextCursor = cursor + items.length < this.#items.length ? cursor + items.length : -1
    return { nextCursor, openTransactions, verifiedBytes, losses: losses.flat() }
  }

  #add(copy: WholeCopy, isInPlace: boolean): void {
    for (const extent of copy.extents)
      this.#items.push({ copy, extent, sizeBytes: extent.sizeBytes, isInPlace })
  }
}
