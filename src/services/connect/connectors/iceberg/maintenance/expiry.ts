/**
 * Expires the sink's old snapshots, and deletes its files that only those had.
 *
 * The commit that removes snapshots records their manifest lists in a table property. A later round deletes on that record, so it
 * acts only on a commit that took effect, and repeats what a crash has interrupted. No file is deleted for being unknown.
 */
import { basename } from 'node:path'
import type { TaskContext } from '../../../api/index.ts'
import { canonicalUrl } from '../catalog/storage.ts'
import { isOwnFile } from '../file-names.ts'
import { decodeManifestList, type Manifest } from '../format/manifests.ts'
import { historyOf, type Metadata, type Snapshot } from '../format/metadata.ts'
import { CorruptFileError, MissingFileError, type Table } from '../table.ts'

const EXPIRED_KEY = 'sluice.expired'
/** Iceberg's default. */
const AGE_MS_DEFAULT = 5 * 86_400_000
const CLOCK_SKEW_MS_MAX = 3_600_000
const SNAPSHOTS_PER_ROUND = { min: 10, max: 100 }

const isOwn = (metadata: Metadata, snapshot: Snapshot): boolean =>
  isOwnFile(metadata, snapshot['manifest-list'])
const allowsDeletion = ({ properties }: Metadata): boolean =>
  (properties['gc.enabled'] ?? 'true').toLowerCase() === 'true'

/** Keeps tags, the history of other branches, and the main branch back to the snapshot that has its positions. */
function expirableSnapshots(metadata: Metadata, nowMs: number): Snapshot[] {
  const { properties, refs, snapshots } = metadata
  const retention = (name: 'max-snapshot-age-ms' | 'min-snapshots-to-keep', fallback: number): number => {
    const text = String(refs.main?.[name] ?? properties[`history.expire.${name}`] ?? fallback)
    if (!/^\d+$/.test(text)) throw new Error(`the table's history.expire.${name} is not a number`)
    return Number(text)
  }
  const oldestMs = nowMs - retention('max-snapshot-age-ms', AGE_MS_DEFAULT)
  const kept = new Set(
    Object.entries(refs).flatMap(([name, { type }]) => {
      const history = historyOf(metadata, name)
      if (name !== 'main') return type === 'tag' ? history.slice(0, 1) : history
      const newestOwn = history.findIndex((one) => isOwn(metadata, one))
      return history.slice(0, Math.max(retention('min-snapshots-to-keep', 1), newestOwn + 1))
    }),
  )
  return snapshots.filter((one) => one['timestamp-ms'] < oldestMs && !kept.has(one) && isOwn(metadata, one))
}

/** An interrupted round may have deleted the expired file already. A corrupt one only leaves orphans, and must not end all expiry. */
function ifReadable<Result>(reading: Promise<Result>): Promise<Result | null> {
  return reading.catch((error: unknown) =>
    error instanceof MissingFileError || error instanceof CorruptFileError ? null : Promise.reject(error),
  )
}

/**
 * By name, manifests that between them have every file up to `sequence` that any snapshot has. A later snapshot of the sink need
 * not be read if its parent is retained, because it has only new files and those of its parent.
 */
async function readRetained(table: Table, sequence: number): Promise<Map<string, Manifest>> {
  const { metadata } = table
  const ids = new Set<unknown>(metadata.snapshots.map((one) => one['snapshot-id']))
  const retained = new Map<string, Manifest>()
  for (const snapshot of metadata.snapshots) {
    if (
      snapshot['sequence-number'] > sequence &&
      ids.has(snapshot['parent-snapshot-id']) &&
      isOwn(metadata, snapshot)
    )
      continue
    const { manifests } = await table.readList(snapshot)
    for (const manifest of manifests) retained.set(basename(manifest.manifest_path), manifest)
  }
  return retained
}

/**
 * Returns the files that only the expired `lists` lead to, each before the file that names it. Files are compared by their unique
 * names, because another engine may spell their URLs differently.
 */
async function findUnreferenced(table: Table, lists: readonly string[]): Promise<string[]> {
  const expired = new Map<string, { manifest: Manifest; listCount: number }>()
  let sequence = 0
  for (const url of lists)
    for (const manifest of (await ifReadable(table.read(url, decodeManifestList)))?.manifests ?? []) {
      const name = basename(manifest.manifest_path)
      expired.set(name, { manifest, listCount: (expired.get(name)?.listCount ?? 0) + 1 })
      sequence = Math.max(sequence, Number(manifest.sequence_number))
    }

  const retained = await readRetained(table, sequence)
  const manifests = [...expired].flatMap(([name, { manifest }]) => (retained.has(name) ? [] : manifest))
  const files = new Map<string, string>()
  for (const manifest of manifests)
    for (const { data_file: file } of (await ifReadable(table.readManifest(manifest)))?.entries ?? [])
      files.set(basename(file.file_path), file.file_path)

  // A snapshot has each file once. So a manifest that all the lists had shares no file with their other manifests.
  for (const [name, manifest] of retained)
    if (expired.get(name)?.listCount !== lists.length)
      for (const { data_file: file } of (await table.readManifest(manifest)).entries)
        files.delete(basename(file.file_path))
  return [...files.values(), ...manifests.map((manifest) => manifest.manifest_path), ...lists]
}

export class Expiry {
  readonly #context: TaskContext
  /** The wall clock minus the monotonic clock, when the task started. */
  readonly #clockOffsetMs: number
  /** The record whose files are deleted. */
  #finished: string | undefined

  constructor(context: TaskContext) {
    this.#context = context
    this.#clockOffsetMs = context.clock.wallMs() - context.clock.monotonicMs()
  }

  async run(table: Table): Promise<void> {
    if (!allowsDeletion(table.metadata)) return
    await this.#deleteExpired(table)
    const nowMs = this.#checkedTime(table.metadata)
    if (expirableSnapshots(table.metadata, nowMs).length < SNAPSHOTS_PER_ROUND.min) return

    // A REST catalog cannot require that no tag was added, so the decision is made on the newest version.
    const latest = await table.reload()
    if (latest === null || latest.metadata.properties[EXPIRED_KEY] !== this.#finished) return
    const snapshots = expirableSnapshots(latest.metadata, nowMs).slice(0, SNAPSHOTS_PER_ROUND.max)
    // After a conflict, the next round tries again.
    await latest.commit({
      expired: snapshots.map((one) => one['snapshot-id']),
      properties: { [EXPIRED_KEY]: snapshots.map((one) => basename(one['manifest-list'])).join() },
    })
  }

  /** A jump of the clock makes no snapshot old. But it dates all later ones in the future, because a table's time never goes back. */
  #checkedTime(metadata: Metadata): number {
    const { clock, setWarning } = this.#context
    const nowMs = Math.min(clock.wallMs(), clock.monotonicMs() + this.#clockOffsetMs)
    const message =
      "The table's last change is dated over an hour ahead, which delays the expiry of snapshots. Check the clocks of its writers, and restart the task"
    setWarning('clock', metadata['last-updated-ms'] > nowMs + CLOCK_SKEW_MS_MAX ? message : null)
    return nowMs
  }

  async #deleteExpired(table: Table): Promise<void> {
    const { metadata, storage } = table
    const record = metadata.properties[EXPIRED_KEY]
    if (record && record !== this.#finished) {
      const retained = new Set(metadata.snapshots.map((one) => basename(one['manifest-list'])))
      const lists = record
        .split(',')
        .filter((name) => !retained.has(name))
        .map((name) => `${canonicalUrl(metadata.location)}/metadata/${name}`)
      for (const url of await findUnreferenced(table, lists)) {
        this.#context.signal.throwIfAborted()
        if (isOwnFile(metadata, url)) await storage.delete(url)
      }
    }
    this.#finished = record
  }
}
