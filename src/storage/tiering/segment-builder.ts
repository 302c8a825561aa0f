/** Collects committed batches of one partition for one object: blocks of batches, and then their index. */
import { assert } from '../../common/assert.ts'
import { encodeToBuffer } from '../../protocol/codec/compile.ts'
import {
  type IndexedBlock,
  type RemoteSegment,
  type SegmentIndex,
  tierIndex,
} from '../../protocol/stored/tier.ts'
import type { CheckedBatches, ObjectDraft } from '../object-store/object-draft.ts'

type SegmentName = Pick<RemoteSegment, 'directory' | 'revision' | 'id' | 'baseOffset'>

export class SegmentBuilder {
  readonly #name: SegmentName
  readonly #draft: ObjectDraft
  readonly #blocks: IndexedBlock[] = []
  #recordBytes = 0
  /** The epoch of the last batch, or -1 if compaction has removed the last offsets, so that their epoch is unknown. */
  #leaderEpoch = -1

  constructor(name: SegmentName, draft: ObjectDraft) {
    this.#name = name
    this.#draft = draft
  }

  get recordBytes(): number {
    return this.#recordBytes
  }

  get endOffset(): number {
    return this.#blocks.at(-1)?.endOffset ?? this.#name.baseOffset
  }

  /** Adds the batches as one block. */
  add({ content, endOffset, maxTimestampMs, leaderEpoch }: CheckedBatches): void {
    assert(endOffset > this.endOffset, 'the blocks of a segment ascend')
    this.#blocks.push({ ...this.#draft.add(content), endOffset, maxTimestampMs })
    this.#recordBytes += content.length
    this.#leaderEpoch = leaderEpoch
  }

  /** Adds the index, after which the draft can be uploaded. */
  finish(aborts: SegmentIndex['aborts'], arrivedMs: number): RemoteSegment {
    const blocks = this.#blocks
    const index = this.#draft.add(encodeToBuffer(tierIndex, 0, { blocks, aborts }))
    return {
      ...this.#name,
      endOffset: this.endOffset,
      indexPosition: index.position,
      indexBytes: index.sizeBytes,
      recordBytes: this.#recordBytes,
      maxTimestampMs: Math.max(...blocks.map(({ maxTimestampMs }) => maxTimestampMs)),
      arrivedMs,
      leaderEpoch: this.#leaderEpoch,
    }
  }
}
