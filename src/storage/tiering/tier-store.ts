/** Reads and writes the objects of tiered storage. A read rejects with `UnreadableObject` if an object is missing or altered. */
import { encodeToBuffer } from '../../protocol/codec/compile.ts'
import {
  type IndexedBlock,
  type RemoteSegment,
  type SegmentIndex,
  tierIndex,
  tierKeys,
  tierManifest,
} from '../../protocol/stored/tier.ts'
import type { ObjectStore } from '../../runtime/objects/object-store.ts'
import {
  type BlockCipher,
  decodeObject,
  openBlocks,
  readBlocks,
  readRange,
  sealBlock,
} from '../object-store/blocks.ts'

export class TierStore {
  readonly objects: ObjectStore
  readonly cipher: BlockCipher | null

  constructor({ objects, cipher }: { readonly objects: ObjectStore; readonly cipher: BlockCipher | null }) {
    this.objects = objects
    this.cipher = cipher
  }

  writeMarker(ownerId: string): Promise<void> {
    return this.#write(tierKeys.marker(ownerId), Buffer.from(ownerId))
  }

  /** Succeeds only with the store and the key of the broker that wrote the marker. */
  async readMarker(ownerId: string): Promise<void> {
    await readBlocks(this, tierKeys.marker(ownerId))
  }

  writeManifest(key: string, all: readonly RemoteSegment[]): Promise<void> {
    const directories = [...new Set(all.map(({ directory }) => directory))]
    const segments = all.map((segment) => ({ ...segment, directory: directories.indexOf(segment.directory) }))
    return this.#write(key, encodeToBuffer(tierManifest, 0, { directories, segments }))
  }

  async readManifest(key: string): Promise<RemoteSegment[]> {
    const { directories, segments } = decodeObject(key, tierManifest, await readBlocks(this, key))
    return segments.map((segment) => ({ ...segment, directory: directories[segment.directory] ?? '' }))
  }

  async readIndex(segment: RemoteSegment): Promise<SegmentIndex> {
    const key = tierKeys.segment(segment)
    const range = { position: segment.indexPosition, sizeBytes: segment.indexBytes }
    return decodeObject(key, tierIndex, await readBlocks(this, key, range))
  }

  /** Returns whole batches. */
  async readBlock(segment: RemoteSegment, block: IndexedBlock): Promise<Buffer> {
    const [batches] = await readBlocks(this, tierKeys.segment(segment), block)
    return batches as Buffer
  }

  /** Like `readBlock` for ascending blocks, with one request. Each result has memory of its own, so that it can be evicted alone. */
  async readSpan(segment: RemoteSegment, blocks: readonly IndexedBlock[]): Promise<Buffer[]> {
    const key = tierKeys.segment(segment)
    const start = (blocks[0] as IndexedBlock).position
    const last = blocks.at(-1) as IndexedBlock
    const bytes = await readRange(this.objects, key, {
      position: start,
      sizeBytes: last.position + last.sizeBytes - start,
    })
    return blocks.map(({ position, sizeBytes }) => {
      const block = Buffer.from(bytes.subarray(position - start, position - start + sizeBytes))
      const [batches] = openBlocks(this.cipher, key, position, block)
      return batches as Buffer
    })
  }

  #write(key: string, content: Buffer): Promise<void> {
    return this.objects.put(key, sealBlock(this.cipher, key, 0, [content]))
  }
}
