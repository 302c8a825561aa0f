/** Collects the batches of many partitions in one object, so that the number of requests follows the bytes. */
import type { Extent } from '../../protocol/stored/backup.ts'
import { sealBlock } from '../object-store/blocks.ts'
import { type BackupStore, backupKeys } from './backup-store.ts'

export class PackWriter {
  readonly #store: BackupStore
  readonly #id: string
  readonly #key: string
  readonly #blocks: Buffer[] = []
  #sizeBytes = 0

  constructor(store: BackupStore, backupId: string, id: string) {
    this.#store = store
    this.#id = id
    this.#key = backupKeys.pack(backupId, id)
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Copies the batches. They extend the last of the partition's `extents` if that is in this pack, and otherwise start one. */
  add(
    extents: Extent[],
    batches: readonly Buffer[],
    offsets: Pick<Extent, 'baseOffset' | 'endOffset' | 'leaderEpoch'>,
  ): void {
    const block = sealBlock(this.#store.cipher, this.#key, this.#sizeBytes, batches)
    const previous = extents.at(-1)?.packId === this.#id ? extents.pop() : undefined
    extents.push({
      ...offsets,
      packId: this.#id,
      baseOffset: previous?.baseOffset ?? offsets.baseOffset,
      position: previous?.position ?? this.#sizeBytes,
      sizeBytes: (previous?.sizeBytes ?? 0) + block.length,
    })

    this.#blocks.push(block)
    this.#sizeBytes += block.length
  }

  upload(): Promise<void> {
    return this.#store.objects.put(this.#key, Buffer.concat(this.#blocks.splice(0)))
  }
}
