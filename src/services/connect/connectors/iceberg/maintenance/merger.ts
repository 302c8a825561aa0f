/** Merges the sink's small manifests and data files in one snapshot. It never rewrites a file of another writer. */
import { messageOf } from '../../../../../common/errors.ts'
import { runInSlices } from '../../../../../runtime/scheduling/slices.ts'
import { isRetriable, type TaskContext } from '../../../api/index.ts'
import { isOwnFile } from '../file-names.ts'
import {
  addedEntry,
  DATA,
  type DataFile,
  type Entry,
  type LiveEntry,
  liveCountOf,
  type Manifest,
  type NewManifest,
  STATUS,
} from '../format/manifests.ts'
import type { Layout } from '../format/metadata.ts'
import { ParquetFile } from '../format/parquet.ts'
import { partitionKey } from '../format/partitions.ts'
import { positionsOf } from '../positions.ts'
import { MANIFEST_FILES_MAX, MissingFileError, type Table } from '../table.ts'

const COMMITS_PER_ROUND = 10
/** A round holds the newest manifests in memory, up to this length. */
const MANIFEST_BYTES_MAX = 4n * 2n ** 20n
const MERGED_BYTES_MAX = 32n * 2n ** 20n
/** A merged file has this many times the rows of its largest part, so a row is rewritten only a few times. */
const GROWTH_MIN = 4n

/** The manifests of one layout, with their live files. */
interface Family {
  readonly layout: Layout
  readonly manifests: Map<Manifest, readonly LiveEntry[]>
}

/** A delete file applies to data files up to its sequence number. It would not apply to a copy of their rows. */
function lastDeleteOf(manifests: readonly Manifest[]): bigint {
  return manifests
    .filter((manifest) => manifest.content !== DATA && liveCountOf(manifest) > 0)
    .reduce((last, { sequence_number: own }) => (own > last ? own : last), 0n)
}

/** Returns the sets of files that are worth merging, each within one partition. */
export function planMerges(entries: readonly LiveEntry[]): LiveEntry[][] {
  const small = entries
    .filter((entry) => entry.data_file.file_size_in_bytes * GROWTH_MIN <= MERGED_BYTES_MAX)
    .sort((a, b) => Number(a.data_file.record_count - b.data_file.record_count))
  const partitions = Map.groupBy(small, (entry) => partitionKey(entry.data_file.partition))

  const merges: LiveEntry[][] = []
  for (const files of partitions.values())
    for (let count = countToMerge(files); count > 0; count = countToMerge(files))
      merges.push(files.splice(0, count).sort(bySequence))
  return merges
}

/** `files` are in ascending order of rows. */
function countToMerge(files: readonly LiveEntry[]): number {
  let rows = 0n
  let bytes = 0n
  let count = 0
  for (const [index, { data_file: file }] of files.entries()) {
    rows += file.record_count
    bytes += file.file_size_in_bytes
    if (bytes > MERGED_BYTES_MAX) break
    if (rows >= GROWTH_MIN * file.record_count) count = index + 1
  }
  return count
}

const bySequence = (a: LiveEntry, b: LiveEntry): number => Number(a.sequence_number - b.sequence_number)

async function readFamilies(table: Table, manifests: readonly Manifest[]): Promise<Family[]> {
  const families = new Map<string, Family>()
  const own = manifests.filter(
    (manifest) => isOwnFile(table.metadata, manifest.manifest_path) && liveCountOf(manifest) > 0,
  )
  let bytes = 0n
  for (const manifest of own.sort((a, b) => Number(b.min_sequence_number - a.min_sequence_number))) {
    bytes += manifest.manifest_length
    if (bytes > MANIFEST_BYTES_MAX) break
    const { layout, entries } = await table.readManifest(manifest)
    const key = JSON.stringify(layout)
    if (!families.has(key)) families.set(key, { layout, manifests: new Map() })
    families.get(key)?.manifests.set(manifest, entries)
  }
  return [...families.values()]
}

export class Merger {
  readonly #context: TaskContext
  /** A corrupt or missing file must not keep the others from being merged. */
  readonly #unreadable = new Set<string>()
  #lastSequence = 0

  constructor(context: TaskContext) {
    this.#context = context
  }

  async run(table: Table): Promise<void> {
    // A table that was created again counts from 0.
    const sequence = table.metadata['last-sequence-number']
    if (Math.abs(sequence - this.#lastSequence) < COMMITS_PER_ROUND) return

    const { manifests } = await table.readCurrentList()
    const lastDelete = lastDeleteOf(manifests)
    const id = table.newSnapshotId()
    const added: NewManifest[] = []
    const replaced = new Set<string>()
    for (const family of await readFamilies(table, manifests)) {
      const { sources, entries } = await this.#mergeFamily(table, family, id, lastDelete)
      added.push(...(await table.writeManifests(family.layout, entries)))
      for (const source of sources) replaced.add(source.manifest_path)
    }

    if (replaced.size > 0)
      await table.commitSnapshot({
        id,
        operation: 'replace',
        added,
        // A writer that deletes rows either replaces their manifest, or adds a delete file.
        rebase(metadata, current) {
          const kept = current.filter((manifest) => !replaced.has(manifest.manifest_path))
          const isValid =
            kept.length === current.length - replaced.size && lastDeleteOf(current) <= lastDelete
          return isValid ? { kept, positions: positionsOf(metadata) } : null
        },
      })
    this.#lastSequence = sequence
  }

  /** Returns the manifests to replace, and the entries of their successors. */
  async #mergeFamily(
    table: Table,
    { layout, manifests }: Family,
    id: bigint,
    lastDelete: bigint,
  ): Promise<{ sources: Manifest[]; entries: Entry[] }> {
    const candidates = [...manifests.values()]
      .flat()
      .filter(
        (entry) => entry.sequence_number > lastDelete && !this.#unreadable.has(entry.data_file.file_path),
      )
    const added: Entry[] = []
    const merged = new Set<LiveEntry>()
    for (const parts of planMerges(candidates)) {
      const file = await this.#mergeFiles(table, layout, parts)
      if (file === null) continue
      added.push(addedEntry(id, file))
      for (const part of parts) merged.add(part)
    }

    const sources = [...manifests].filter(
      ([, own]) => own.length < MANIFEST_FILES_MAX || own.some((entry) => merged.has(entry)),
    )
    if (sources.length < 2 && merged.size === 0) return { sources: [], entries: [] }
    // The oldest files fill manifests that later rounds leave alone.
    const existing = sources.flatMap(([, own]) => own.filter((entry) => !merged.has(entry))).sort(bySequence)
    const deleted = [...merged].map((entry) => ({ ...entry, status: STATUS.deleted, snapshot_id: id }))
    return { sources: sources.map(([manifest]) => manifest), entries: [...existing, ...added, ...deleted] }
  }

  async #mergeFiles(table: Table, layout: Layout, parts: readonly LiveEntry[]): Promise<DataFile | null> {
    const { clock, signal, setWarning } = this.#context
    const file = new ParquetFile(layout.schema)
    for (const { data_file: part } of parts) {
      signal.throwIfAborted()
      try {
        await table.read(part.file_path, (bytes) =>
          runInSlices(clock, file.addFile(bytes, part.record_count)),
        )
      } catch (error) {
        if (isRetriable(error) && !(error instanceof MissingFileError)) throw error
        this.#unreadable.add(part.file_path)
        setWarning('data files', `A data file is left out of merges: ${messageOf(error)}`)
        return null
      }
    }
    return await table.writeDataFile(file, (parts[0] as LiveEntry).data_file.partition)
  }
}
