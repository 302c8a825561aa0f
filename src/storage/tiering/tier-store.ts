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
import type { PooledBuffer } from '../object-store/block-pool.ts'
import {
  type BlockCipher,
  type BlockStore,
  decodeObject,
  envelopeBytes,
  readBlocks,
} from '../object-store/blocks.ts'
import { LocalTransfers, type Transfers } from '../object-store/transfers.ts'

export class TierStore {
  readonly objects: ObjectStore
  readonly cipher: BlockCipher | null
  readonly transfers: Transfers

  constructor({ objects, cipher, transfers }: BlockStore & { readonly transfers?: Transfers }) {
    this.objects = objects
    this.cipher = cipher
    this.transfers = transfers ?? new LocalTransfers({ objects, cipher })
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

  /** Returns the batches of ascending blocks, with one request. The caller releases each result. */
  async borrowSpan(segment: RemoteSegment, blocks: readonly IndexedBlock[]): Promise<PooledBuffer[]> {
    const buffers: PooledBuffer[] = []
    const targets = blocks.map(({ position, sizeBytes }) => {
      const buffer = this.transfers.pool.acquire(sizeBytes - envelopeBytes(this.cipher))
      buffers.push(buffer)
      return { position, content: buffer.bytes }
    })

    try {
      await this.transfers.fillBlocks(tierKeys.segment(segment), targets)
      return buffers
    } catch (error) {
      for (const buffer of buffers) buffer.release()
      throw error
    }
  }

  #write(key: string, content: Buffer): Promise<void> {
    return this.transfers.writeBlocks(key, [content])
  }
}
