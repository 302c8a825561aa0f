/** The rows of a task's next commit: an open file for each layout and table partition, and the files that it has uploaded. */
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../../../runtime/clock.ts'
import { addedEntry, type DataFile, type NewManifest } from './format/manifests.ts'
import { currentLayout, descendantsOf, type Layout, type Metadata } from './format/metadata.ts'
import { ParquetFile } from './format/parquet.ts'
import { type Partition, partitionKey, partitionOf } from './format/partitions.ts'
import type { Row } from './format/values.ts'
import type { Table } from './table.ts'

const MEMORY_BYTES_MAX = 32 * 2 ** 20
const CONCURRENT_UPLOADS = 8
/** Another engine's clean-up takes an old file that no snapshot has for an orphan. */
const UPLOAD_AGE_MS_MAX = 3_600_000

interface Files {
  readonly open: Map<string, { readonly partition: Partition; readonly file: ParquetFile }>
  readonly uploaded: DataFile[]
}

export class Batch {
  readonly #clock: Clock
  readonly #files = new Map<Layout, Files>()
  #memoryBytes = 0
  #expiryMs = Number.POSITIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get isFull(): boolean {
    return this.#memoryBytes >= MEMORY_BYTES_MAX
  }

  add(layout: Layout, row: Row): void {
    const partition = partitionOf(layout, row)
    const key = partitionKey(partition)
    if (!this.#files.has(layout)) this.#files.set(layout, { open: new Map(), uploaded: [] })
    const { open } = this.#files.get(layout) as Files

    const known = open.get(key)?.file
    const bytesBefore = known?.memoryBytes ?? 0
    const file = known ?? new ParquetFile(layout.schema)
    if (!known) open.set(key, { partition, file })
    file.addRow(row)
    this.#memoryBytes += file.memoryBytes - bytesBefore
  }

  /**
   * A catalog that has lost a change of the schema may have given its field ids to other columns. And a column that was dropped and
   * added again has a new id, so it would read as null in these rows.
   */
  canCommitTo(metadata: Metadata): boolean {
    const ids = new Set(descendantsOf(currentLayout(metadata).schema).map(({ id }) => id))
    const isKnown = ({ schema }: Layout): boolean =>
      metadata.schemas.some(({ fields }) => isDeepStrictEqual(fields, schema.fields)) &&
      descendantsOf(schema).every(({ id }) => ids.has(id))
    return [...this.#files.keys()].every(isKnown) && this.#clock.wallMs() < this.#expiryMs
  }

  /** After a failure, it continues with the remaining files. */
  async upload(table: Table): Promise<void> {
    const expiryMs = Math.min(this.#expiryMs, this.#clock.wallMs() + UPLOAD_AGE_MS_MAX)
    for (const { open, uploaded } of this.#files.values()) {
      const queue = open.entries()
      const uploads = Array.from({ length: CONCURRENT_UPLOADS }, async () => {
        for (const [key, { file, partition }] of queue) {
          uploaded.push(await table.writeDataFile(file, partition))
          open.delete(key)
          this.#expiryMs = expiryMs
        }
      })
      // A retry would upload a file twice if that were still in flight.
      await Promise.allSettled(uploads)
      await Promise.all(uploads)
    }
    this.#memoryBytes = 0
  }

  async writeManifests(table: Table, snapshotId: bigint): Promise<NewManifest[]> {
    await this.upload(table)
    const manifests: NewManifest[] = []
    for (const [layout, { uploaded }] of this.#files) {
      const entries = uploaded.map((file) => addedEntry(snapshotId, file))
      manifests.push(...(await table.writeManifests(layout, entries)))
    }
    return manifests
  }
}
