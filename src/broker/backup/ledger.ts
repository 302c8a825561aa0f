/**
 * The backup leader's account of the bucket: the catalog, and the extents of every partition.
 *
 * A leader may be deposed at any moment without knowing it, and any write may take effect after it has failed. Three rules keep
 * every object that the highest catalog refers to:
 *
 * 1. A catalog is written after all that it refers to, under a key that is higher than every earlier one of its term.
 * 2. A term reads the highest catalog after it has begun, and writes its own before anything else.
 * 3. A sweep lists, then commits, then deletes. The commit proves that the next term will find this catalog, and that it has
 *    written none of the listed objects.
 */
import { partitionKey } from '../../coordination/backup/cut.ts'
import { retainedPacks, retainedPoints, sparsePackIds } from '../../coordination/backup/point-retention.ts'
import { extentsAfter, mergeOffset, sizeOf } from '../../coordination/backup/upload-plan.ts'
import type { PartitionReport, UploadRequest } from '../../protocol/extensions/backup.ts'
import type { Catalog, Manifest, PartitionCopy, RestorePoint } from '../../protocol/stored/backup.ts'
import { randomUuid } from '../../runtime/random.ts'
import { type BackupStore, backupKeys } from '../../storage/backup/backup-store.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { LeaderTerm } from './leader-term.ts'

const DELETES_AT_ONCE = 8

export interface LedgerEnvironment {
  readonly services: StoreServices
  readonly store: BackupStore
  readonly term: LeaderTerm
}

export interface NewPoint extends Pick<RestorePoint, 'id' | 'timeMs' | 'isRequested'> {
  readonly manifest: Manifest
}

function withPoint(catalog: Catalog, point: NewPoint, sequence: number, manifestId: string): Catalog {
  const { manifest, ...fields } = point
  const topicIds = new Set(manifest.partitions.map(({ topicId }) => topicId))
  const sizeBytes = sizeOf(manifest.partitions.flatMap(({ extents }) => extents))
  const isLastOfTopic = catalog.topicIds.some((id) => !topicIds.has(id))
  const previous = catalog.points.slice(-1).map((one) => ({ ...one, isLastOfTopic }))
  const added = {
    ...fields,
    sequence,
    manifestId,
    sizeBytes,
    topicCount: topicIds.size,
    isLastOfTopic: false,
  }
  return { ...catalog, points: [...catalog.points.slice(0, -1), ...previous, added], topicIds: [...topicIds] }
}

export class Ledger {
  readonly backupId: string
  readonly #env: LedgerEnvironment
  /** By `partitionKey`. They run ahead of the catalog's manifest. */
  readonly #copies: Map<string, PartitionCopy>
  readonly #purgeStamps = new Map<string, string>()
  #catalog: Catalog
  #catalogKey = ''
  /** The catalog before it, for a restore that finds the newest one corrupt. */
  #previousKey = ''
  #confirmedPoints: readonly RestorePoint[] = []
  /** Counts failed writes too. */
  #sequence: number
  #sparsePackIds: ReadonlySet<string> = new Set()

  constructor(env: LedgerEnvironment, backupId: string, catalog: Catalog, copies: readonly PartitionCopy[]) {
    this.backupId = backupId
    this.#env = env
    this.#catalog = catalog
    this.#sequence = catalog.sequence
    this.#copies = new Map(copies.map((copy) => [partitionKey(copy), copy]))
  }

  get catalog(): Catalog {
    return this.#catalog
  }

  /** The points that every later leader will find. */
  get confirmedPoints(): readonly RestorePoint[] {
    return this.#confirmedPoints
  }

  get catalogKey(): string {
    return this.#catalogKey
  }

  get sequence(): number {
    return this.#sequence
  }

  copyOf(key: string): PartitionCopy | undefined {
    return this.#copies.get(key)
  }

  uploadRequest(topicId: string, partition: number): UploadRequest {
    const key = partitionKey({ topicId, partition })
    const extents = this.#copies.get(key)?.extents ?? []
    const { endOffset = 0, leaderEpoch = -1 } = extents.at(-1) ?? {}
    return {
      topicId,
      partition,
      baseOffset: extents[0]?.baseOffset ?? 0,
      endOffset,
      leaderEpoch,
      sizeBytes: sizeOf(extents),
      mergeOffset: mergeOffset(extents, this.#sparsePackIds),
      purgeStamp: this.#purgeStamps.get(key) ?? '',
    }
  }

  onUploaded(report: PartitionReport): void {
    const { topicId, partition, startOffset, endOffset } = report
    const key = partitionKey(report)
    const extents = extentsAfter(this.#copies.get(key)?.extents ?? [], report)
    this.#copies.set(key, {
      topicId,
      partition,
      startOffset,
      endOffset,
      isExcluded: false,
      tier: null,
      extents,
    })
    this.#purgeStamps.set(key, report.purgeStamp)
  }

  /** Forgets the partitions that were deleted or excluded. */
  retainOnly(keys: ReadonlySet<string>): void {
    for (const key of this.#copies.keys()) {
      if (keys.has(key)) continue
      this.#copies.delete(key)
      this.#purgeStamps.delete(key)
    }
  }

  /** Writes the next catalog. Without a point, it only records the uploads for the next term. */
  async write(point: NewPoint | null): Promise<void> {
    const { services, store, term } = this.#env
    const sequence = ++this.#sequence
    const manifestId = randomUuid(services.world.random)
    const manifest = point?.manifest ?? {
      metadata: [],
      omitsCredentials: false,
      partitions: [...this.#copies.values()],
    }
    await store.writeManifest(this.backupId, manifestId, manifest)

    const grown = point === null ? this.#catalog : withPoint(this.#catalog, point, sequence, manifestId)
    const points = retainedPoints(grown.points, {
      nowMs: services.world.calendar.wallMs(),
      retentionMs: services.settings.number('backup.retention.ms'),
      pinnedIds: term.state.restores.map(({ pointId }) => pointId),
    })
    const packs = retainedPacks(this.#catalog.packs, manifest.partitions, sequence, points)
    const catalog = { ...grown, sequence, manifestId, points, packs }
    const key = backupKeys.catalog(this.backupId, term.state.epoch, sequence)
    await store.writeCatalog(key, catalog)

    this.#catalog = catalog
    this.#previousKey = this.#catalogKey
    this.#catalogKey = key
    this.#sparsePackIds = sparsePackIds(packs, manifest.partitions)
    await term.commit({
      hasCatalog: true,
      newestPointMs: points.at(-1)?.timeMs ?? null,
      storedBytes: sizeOf(packs),
      ...(point !== null && { problem: null, pendingBytes: 0 }),
    })
    this.#confirmedPoints = points
  }

  /** Deletes what the catalog does not refer to. Call right after `write`. Returns false if it ran out of time. */
  async sweep(budgetMs: number): Promise<boolean> {
    const { services, store, term } = this.#env
    const { clock } = services.world
    const deadlineMs = clock.monotonicMs() + budgetMs
    // An older catalog goes first, so that none outlives what it refers to.
    const catalogs = await store.objects.list(backupKeys.catalogs(this.backupId))
    const data = await store.objects.list(backupKeys.data(this.backupId))
    await term.commit({})

    await this.#checkPresence(data)
    const needed = this.#neededKeys()
    const unneeded = [...catalogs, ...data].filter((key) => !needed.has(key))
    for (let index = 0; index < unneeded.length; index += DELETES_AT_ONCE) {
      await Promise.all(
        unneeded.slice(index, index + DELETES_AT_ONCE).map((key) => store.objects.delete(key)),
      )
      if (clock.monotonicMs() > deadlineMs) return false
    }
    return true
  }

  #neededKeys(): Set<string> {
    const { manifestId, points, packs } = this.#catalog
    return new Set([
      this.#catalogKey,
      this.#previousKey,
      backupKeys.manifest(this.backupId, manifestId),
      ...points.map((point) => backupKeys.manifest(this.backupId, point.manifestId)),
      ...packs.map(({ id }) => backupKeys.pack(this.backupId, id)),
    ])
  }

  /** Rejects if someone has deleted an object, which also ends this backup. */
  async check(): Promise<void> {
    await this.#checkPresence(await this.#env.store.objects.list(backupKeys.data(this.backupId)))
  }

  /** The objects may return, as those of an unmounted directory do, so this backup is left as it is. */
  async #checkPresence(listed: readonly string[]): Promise<void> {
    const { store, term, services } = this.#env
    const present = new Set([...listed, this.#catalogKey, this.#previousKey])
    const missing = [...this.#neededKeys()].find((key) => !present.has(key))
    if (missing === undefined) return

    const message = `Objects of the backup were deleted from ${store.objects.url}, such as ${missing}`
    services.world.log.error(
      `${message}. The points that need them cannot be restored, and a new backup begins. Check the bucket's lifecycle rules.`,
    )
    await term.abandonBackup(message)
    throw new Error(message)
  }
}
