/** One version of the table: reads and writes its files, and commits a snapshot on top of it. */
import { backoffMs, withJitter } from '../../../../common/backoff.ts'
import { bestEffort, messageOf } from '../../../../common/errors.ts'
import { pause } from '../../../../runtime/scheduling/waiting.ts'
import { type PluginContext, type Properties, RetriableError } from '../../api/index.ts'
import type { Catalog, TableVersion } from './catalog/catalog.ts'
import type { Storage } from './catalog/storage.ts'
import { newFileUrl } from './file-names.ts'
import {
  DATA,
  type DataFile,
  decodeManifest,
  decodeManifestList,
  type Entry,
  encodeManifest,
  encodeManifestList,
  liveCountOf,
  type Manifest,
  type ManifestList,
  type NewManifest,
  STATUS,
  sumOf,
} from './format/manifests.ts'
import { historyOf, type Layout, type Metadata, type Snapshot } from './format/metadata.ts'
import type { ParquetFile } from './format/parquet.ts'
import type { Partition } from './format/partitions.ts'
import { encodePositions, POSITIONS_KEY, type Positions } from './positions.ts'

export const MANIFEST_FILES_MAX = 500
const ATTEMPTS_MAX = 10
const BACKOFF = { initialMs: 50, maxMs: 2_000 }

export interface SnapshotPlan {
  readonly id: bigint
  readonly operation: 'append' | 'replace'
  readonly added: readonly NewManifest[]
  /** Called for each attempt, with the very version that the commit then requires. Null abandons the plan. */
  rebase(
    metadata: Metadata,
    manifests: readonly Manifest[],
  ): { kept: readonly Manifest[]; positions: Positions } | null
}

/** Engines plan their queries with the totals. One that the parent lacks stays unknown. */
function countsOf(manifests: readonly NewManifest[], parent: Snapshot | undefined): Properties {
  const entries = manifests.flatMap((manifest) => manifest.entries)
  const added = entries.filter(({ status }) => status === STATUS.added)
  const deleted = entries.filter(({ status }) => status === STATUS.deleted)
  const counts: Record<string, string> = {}
  const count = (name: string, removal: string, measure: (some: Entry[]) => bigint | number): void => {
    const plus = Number(measure(added))
    const minus = Number(measure(deleted))
    const total = (parent ? Number(parent.summary?.[`total-${name}`]) : 0) + plus - minus
    if (plus > 0) counts[`added-${name}`] = String(plus)
    if (minus > 0) counts[`${removal}-${name}`] = String(minus)
    if (total >= 0) counts[`total-${name}`] = String(total)
  }

  count('data-files', 'deleted', (some) => some.length)
  count('records', 'deleted', (some) => sumOf(some, 'record_count'))
  count('files-size', 'removed', (some) => sumOf(some, 'file_size_in_bytes'))
  for (const name of ['delete-files', 'position-deletes', 'equality-deletes']) count(name, 'removed', () => 0)
  return counts
}

/** It is retried, because the version that names the file may have expired since it was loaded. */
export class MissingFileError extends RetriableError {}
export class CorruptFileError extends Error {}

export class Table implements TableVersion {
  readonly metadata: Metadata
  readonly storage: Storage
  readonly commit: TableVersion['commit']
  readonly #catalog: Catalog
  readonly #context: PluginContext

  static async load(catalog: Catalog, context: PluginContext): Promise<Table | null> {
    const version = await catalog.load()
    return version && new Table(version, catalog, context)
  }

  private constructor(version: TableVersion, catalog: Catalog, context: PluginContext) {
    this.metadata = version.metadata
    this.storage = version.storage
    this.commit = version.commit
    this.#catalog = catalog
    this.#context = context
  }

  /** The current version. Null if the table was dropped, even if another has its name now. */
  async reload(): Promise<Table | null> {
    const latest = await Table.load(this.#catalog, this.#context)
    return latest?.metadata['table-uuid'] === this.metadata['table-uuid'] ? latest : null
  }

  async read<Result>(url: string, decode: (bytes: Buffer) => Result): Promise<Awaited<Result>> {
    const bytes = await this.storage.read(url)
    if (bytes === null) throw new MissingFileError(`${url} is missing`)
    try {
      return await decode(bytes)
    } catch (error) {
      throw new CorruptFileError(`Cannot read ${url}: ${messageOf(error)}`)
    }
  }

  async readCurrentList(): Promise<ManifestList> {
    const [head] = historyOf(this.metadata)
    return head ? await this.readList(head) : { manifests: [], unknownFields: [] }
  }

  /** Another engine's list has no checksum. Its totals can be inexact, so only an empty list is refused. */
  readList(snapshot: Snapshot): Promise<ManifestList> {
    return this.read(snapshot['manifest-list'], (bytes) => {
      const list = decodeManifestList(bytes)
      const expected = Number(snapshot.summary?.['total-data-files'])
      if (list.manifests.length === 0 && expected > 0)
        throw new Error('it is empty, but its snapshot has files')
      const found = list.manifests.reduce(
        (sum, one) => sum + (one.content === DATA ? liveCountOf(one) : 0),
        0,
      )
      if (found < expected && snapshot.summary?.[POSITIONS_KEY] === undefined)
        this.#context.log.warn(
          `${snapshot['manifest-list']} has ${found} data files, but its snapshot counts ${expected}. If the list is corrupt, roll the table back`,
        )
      return list
    })
  }

  readManifest(manifest: Manifest): Promise<ReturnType<typeof decodeManifest>> {
    return this.read(manifest.manifest_path, (bytes) => decodeManifest(bytes, manifest))
  }

  /** It has 48 bits, so that tools that parse JSON into doubles keep it. */
  newSnapshotId(): bigint {
    return BigInt(this.#context.random.bytes(6).readUIntBE(0, 6))
  }

  async writeDataFile(file: ParquetFile, partition: Partition): Promise<DataFile> {
    const { properties } = this.metadata
    const modeOf = (column: string): string =>
      properties[`write.metadata.metrics.column.${column}`] ??
      properties['write.metadata.metrics.default'] ??
      ''
    const { chunks, metrics } = file.finish((column) => !/^(none|counts)$/i.test(modeOf(column)))
    const url = newFileUrl(this.metadata, this.#context.random, 'data/*.parquet')
    await this.storage.write(url, chunks)
    return { content: DATA, file_path: url, file_format: 'PARQUET', partition, ...metrics }
  }

  async writeManifests(layout: Layout, all: readonly Entry[]): Promise<NewManifest[]> {
    const manifests: NewManifest[] = []
    for (let start = 0; start < all.length; start += MANIFEST_FILES_MAX) {
      const entries = all.slice(start, start + MANIFEST_FILES_MAX)
      const bytes = encodeManifest(layout, entries)
      const path = newFileUrl(this.metadata, this.#context.random, 'metadata/*-m0.avro')
      await this.storage.write(path, [bytes])
      manifests.push({ path, sizeBytes: bytes.length, layout, entries })
    }
    return manifests
  }

  /** Returns a version that has the snapshot, or null if the plan was abandoned. After a rejection, the outcome is unknown. */
  async commitSnapshot(plan: SnapshotPlan, attempt = 1): Promise<Table | null> {
    const { clock, random, signal } = this.#context
    const list = await this.readCurrentList()
    const rebased = plan.rebase(this.metadata, list.manifests)
    if (rebased === null) return null

    const sequence = this.metadata['last-sequence-number'] + 1
    const properties = { [POSITIONS_KEY]: encodePositions(rebased.positions, sequence) }
    const [parent] = historyOf(this.metadata)
    const snapshot: Snapshot = {
      'snapshot-id': Number(plan.id),
      'parent-snapshot-id': parent?.['snapshot-id'],
      'sequence-number': sequence,
      // Java refuses a table whose times go backwards.
      'timestamp-ms': Math.max(clock.wallMs(), this.metadata['last-updated-ms']),
      'manifest-list': newFileUrl(this.metadata, random, `metadata/snap-${plan.id}-${attempt}-*.avro`),
      'schema-id': this.metadata['current-schema-id'],
      summary: { operation: plan.operation, ...countsOf(plan.added, parent), ...properties },
    }
    const manifests = rebased.kept.filter((manifest) => liveCountOf(manifest) > 0)
    await this.storage.write(snapshot['manifest-list'], [
      encodeManifestList(snapshot, plan.added, { ...list, manifests }),
    ])
    const isAccepted = await this.commit({ snapshot, properties })
    if (!isAccepted) await pause(clock, withJitter(backoffMs(BACKOFF, attempt - 1), random), signal)

    // A request that was repeated on its way conflicts with itself, and some catalogs accept both of two racing commits.
    const latest = await this.reload()
    const winner = latest?.metadata.snapshots.find((one) => one['sequence-number'] === sequence)
    if (latest === null || winner?.['snapshot-id'] === snapshot['snapshot-id']) return latest

    if (!isAccepted && winner) await bestEffort(this.storage.delete(snapshot['manifest-list']))
    if (attempt === ATTEMPTS_MAX)
      throw new RetriableError(`${attempt} commits in a row conflicted with other writers of the table`)
    return await latest.commitSnapshot(plan, attempt + 1)
  }
}
