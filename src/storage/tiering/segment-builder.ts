/** Collects committed batches of one partition for one object: blocks of batches, and then their index. */
import { encodeToBuffer } from '../../protocol/codec/compile.ts'
import { isCrcValid, leaderEpoch, maxTimestamp } from '../../protocol/records/batch.ts'
import { type RemoteSegment, type SegmentIndex, tierIndex, tierKeys } from '../../protocol/stored/tier.ts'
import { batchesIn } from '../backup/extent-reader.ts'
import { type BlockCipher, sealBlock } from '../object-store/blocks.ts'

type SegmentName = Pick<RemoteSegment, 'directory' | 'revision' | 'id' | 'baseOffset'>

export class SegmentBuilder {
  readonly #name: SegmentName
  readonly #blocks: {
    readonly batches: Buffer
    readonly endOffset: number
    readonly maxTimestampMs: number
  }[] = []
  #recordBytes = 0
  #leaderEpoch = -1

  constructor(name: SegmentName) {
    this.#name = name
  }

  get recordBytes(): number {
    return this.#recordBytes
  }

  get endOffset(): number {
    return this.#blocks.at(-1)?.endOffset ?? this.#name.baseOffset
  }

  /** Copies the batches into one block. Returns false if a checksum differs: the object will become the only copy. */
  add(buffers: readonly Buffer[], endOffset: number): boolean {
    const batches = Buffer.concat(buffers)
    let maxTimestampMs = -1
    for (const batch of batchesIn(batches)) {
      if (!isCrcValid(batch, 0)) return false
      maxTimestampMs = Math.max(maxTimestampMs, maxTimestamp(batch, 0))
      this.#leaderEpoch = leaderEpoch(batch, 0)
    }
    // Compaction may once have removed the last offsets, and with them the evidence of their epoch.
    if (batches.length === 0) this.#leaderEpoch = -1

    this.#blocks.push({ batches, endOffset, maxTimestampMs })
    this.#recordBytes += batches.length
    return true
  }

  /** Yields between blocks, so that the caller can let other work run. */
  *build(
    cipher: BlockCipher | null,
    aborts: SegmentIndex['aborts'],
    uploadedMs: number,
  ): Generator<void, { readonly segment: RemoteSegment; readonly body: Buffer }> {
    const name = { ...this.#name, endOffset: this.endOffset }
    const key = tierKeys.segment(name)
    const parts: Buffer[] = []
    const blocks: SegmentIndex['blocks'][number][] = []
    let position = 0
    for (let next = this.#blocks.shift(); next !== undefined; next = this.#blocks.shift()) {
      const { batches, ...summary } = next
      const sealed = sealBlock(cipher, key, position, [batches])
      parts.push(sealed)
      blocks.push({ ...summary, position, sizeBytes: sealed.length })
      position += sealed.length
      yield
    }

    const index = sealBlock(cipher, key, position, [encodeToBuffer(tierIndex, 0, { blocks, aborts })])
    const segment = {
      ...name,
      indexPosition: position,
      indexBytes: index.length,
      recordBytes: this.#recordBytes,
      maxTimestampMs: Math.max(...blocks.map(({ maxTimestampMs }) => maxTimestampMs)),
      uploadedMs,
      leaderEpoch: this.#leaderEpoch,
    }
    return { segment, body: Buffer.concat([...parts, index]) }
  }
}
