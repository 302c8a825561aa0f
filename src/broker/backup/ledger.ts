/**
 * The backup leader's account of the bucket: the catalog, and the extents of every partition.
 *
 * A leader may be deposed at any moment without knowing it, and any write may take effect after it has failed. Three rules keep
 * every object that the highest catalog refers to:
 *
 * 1. A catalog is written after all that it refers to, under a key that is higher than every earlier one of its term.
 * 2. A term reads the highest catalog after it has begun, and writes its own before it has anything uploaded.
 * 3. Only `backup-sweeper.ts` deletes.
 */

import { assert } from '../../common/assert.ts'
import { partitionKey } from '../../common/partitions.ts'
import type { Expiry } from '../../coordination/backup/backup-state.ts'
import { partialPointOf } from '../../coordination/backup/backup-status.ts'
import {
  catalogName,
  isLastCatalog,
  isOwnCatalog,
  ownCatalogsOf,
  withConfirmed,
  withReserved,
} from '../../coordination/backup/own-catalogs.ts'
import {
  retainedPacks,
  retainedPoints,
  sparsePackIds,
  withoutExpired,
} from '../../coordination/backup/point-retention.ts'
import { extentsAfter, mergeOffset, sizeOf } from '../../coordination/backup/upload-plan.ts'
import { bucketEntry } from '../../coordination/object-store/bucket-state.ts'
import { includesPoint } from '../../coordination/object-store/point-runs.ts'
import type { PartitionReport, UploadRequest } from '../../protocol/extensions/backup.ts'
import {
  AS_OF_POINT,
  type Catalog,
  type Extent,
  type Manifest,
  type PartitionCopy,
  type RestorePoint,
} from '../../protocol/stored/backup.ts'
import { randomUuid } from '../../runtime/random.ts'
import { type BackupStore, backupKeys } from '../../storage/backup/backup-store.ts'
import { hasErasureDeadline } from '../../storage/log/log-config.ts'
import { raiseConflict } from '../object-store/bucket-commits.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { WriterGuard } from '../object-store/writer-guard.ts'
import type { LeaderTerm } from './leader-term.ts'

export interface LedgerEnvironment {
  readonly services: StoreServices
  readonly store: BackupStore
  readonly term: LeaderTerm
  readonly guard: WriterGuard
}

export interface NewPoint
  extends Pick<RestorePoint, 'id' | 'timeMs' | 'isRequested' | 'staleCount' | 'staleAsOfMs'> {
  readonly manifest: Manifest
}

interface Replacement {
  readonly copy: PartitionCopy
  readonly purgeStamp: string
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

export function nameOfCatalog(key: string): string {
  return key.slice(key.lastIndexOf('/') + 1)
}

export class Ledger {
  /** This term has written a catalog. */
  hasWritten = false
  /** When it last did, or else when it began. */
  writtenMs: number
  readonly backupId: string
  readonly #env: LedgerEnvironment
  /** By `partitionKey`. They run ahead of the catalog's manifest. */
  readonly #copies: Map<string, PartitionCopy>
  readonly #purgeStamps = new Map<string, string>()
  /**
   * Uploads that replace extents of a copy and have not reached its end, by `partitionKey`. The copy stays until they have,
   * because it may be the last one. No manifest lists them, so the next term starts them again.
   */
  readonly #replacements = new Map<string, Replacement>()
  /** The copies whose renewal has begun since the last point, by `partitionKey`, and their bytes. */
  #renewals = { keys: new Set<string>(), sizeBytes: 0 }
  #catalog: Catalog
  /** Empty if there is no catalog yet. */
  #catalogKey: string
  /** Of the writes that have failed since then. */
  #unsettledPoints: RestorePoint[] = []
  #confirmedPoints: readonly RestorePoint[] = []
  /** Counts failed writes too. */
  #sequence: number
  /** Of the catalog with which this term began. */
  readonly #inheritedSequence: number
  #sparsePackIds: ReadonlySet<string> = new Set()

  constructor(
    env: LedgerEnvironment,
    backupId: string,
    catalogKey: string,
    catalog: Catalog,
    copies: readonly PartitionCopy[],
  ) {
    this.backupId = backupId
    this.writtenMs = env.services.world.clock.monotonicMs()
    this.#env = env
    this.#catalog = catalog
    this.#catalogKey = catalogKey
    this.#sequence = catalog.sequence
    this.#inheritedSequence = catalog.sequence
    this.#copies = new Map(copies.map((copy) => [partitionKey(copy), copy]))
  }

  get catalog(): Catalog {
    return this.#catalog
  }

  /** The catalog without what has expired since it was written. */
  get retained(): Catalog {
    return withoutExpired(this.#catalog, this.backupId, this.#env.term.state.expired)
  }

  /** Whether no failed write can still replace the catalog. */
  get isSettled(): boolean {
    return isLastCatalog(ownCatalogsOf(this.#env.term.state), nameOfCatalog(this.#catalogKey))
  }

  /** The points that a restore may find, now or when a failed write takes effect. */
  get possiblePoints(): RestorePoint[] {
    return [...this.retained.points, ...this.#unsettledPoints]
  }

  /** Everything whose packs the next point may need, including unfinished replacements. */
  get copies(): PartitionCopy[] {
    return [...this.#copies.values(), ...this.#replacements.values().map(({ copy }) => copy)]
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
    const extents = this.#growingCopyOf(key)?.extents ?? []
    const { endOffset = 0, leaderEpoch = -1 } = extents.at(-1) ?? {}
    return {
      topicId,
      partition,
      baseOffset: extents[0]?.baseOffset ?? 0,
      endOffset,
      leaderEpoch,
      sizeBytes: sizeOf(extents),
      mergeOffset: this.#needsRenewal(key) ? 0 : mergeOffset(extents, this.#sparsePackIds, this.#copies.size),
      purgeStamp: this.#replacements.get(key)?.purgeStamp ?? this.#purgeStamps.get(key) ?? '',
    }
  }

  /** The copy that the next upload continues. */
  #growingCopyOf(key: string): PartitionCopy | undefined {
    return this.#replacements.get(key)?.copy ?? this.#copies.get(key)
  }

  /** Call when the log cannot be read. The next upload continues the whole copy. */
  abandonReplacement(key: string): void {
    this.#replacements.delete(key)
  }

  /**
   * A copy keeps the values that compaction has since removed from the log. With an erasure deadline, it is replaced once
   * per retention. Its age counts up to the newest point, so that an upload which takes longer than that still completes.
   *
   * The next point waits for each renewal, so only as many begin between two points as take half an interval.
   */
  #needsRenewal(key: string): boolean {
    const copy = this.#growingCopyOf(key)
    if (copy === undefined || !this.#hasErasureDeadline(copy.topicId)) return false
    const ageMs = (this.#catalog.points.at(-1)?.timeMs ?? 0) - copy.renewedMs
    const { settings } = this.#env.services
    if (ageMs < settings.number('backup.retention.ms')) return false

    const renewals = this.#renewals
    const budgetBytes =
      (settings.number('backup.throttle.bytes.per.second') * settings.number('backup.interval.ms')) / 2_000
    if (!renewals.keys.has(key) && renewals.sizeBytes < budgetBytes) {
      renewals.keys.add(key)
      renewals.sizeBytes += sizeOf(copy.extents)
    }
    return renewals.keys.has(key)
  }

  #hasErasureDeadline(topicId: string): boolean {
    const { quorum, settings } = this.#env.services
    const topic = quorum.image.topics.get(topicId)
    return topic !== undefined && hasErasureDeadline(settings.logConfig(topic.name))
  }

  onUploaded(report: PartitionReport): void {
    const { topicId, partition, startOffset, endOffset } = report
    const key = partitionKey(report)
    const before = this.#growingCopyOf(key)
    const extents = extentsAfter(before?.extents ?? [], report)
    assert(
      extents.every(({ baseOffset }, index) => baseOffset === (extents[index - 1]?.endOffset ?? baseOffset)),
      'the extents of a partition follow each other',
    )
    const isRenewed = report.fromOffset <= startOffset && this.#hasErasureDeadline(topicId)
    const renewedMs = isRenewed ? this.#env.services.world.clock.wallMs() : (before?.renewedMs ?? 0)
    const copy: PartitionCopy = {
      topicId,
      partition,
      startOffset,
      endOffset,
      isExcluded: false,
      tier: null,
      asOfMs: AS_OF_POINT,
      extents,
      renewedMs,
    }

    const isWhole = report.isDone && !report.isUnreadable
    if (!isWhole && endOffset < (this.#copies.get(key)?.endOffset ?? 0)) {
      this.#replacements.set(key, { copy, purgeStamp: report.purgeStamp })
      return
    }
    this.#replacements.delete(key)
    this.#copies.set(key, copy)
    this.#purgeStamps.set(key, report.purgeStamp)
  }

  /** Forgets the partitions that were deleted or excluded. */
  retainOnly(keys: ReadonlySet<string>): void {
    for (const key of this.#copies.keys()) {
      if (keys.has(key)) continue
      this.#copies.delete(key)
      this.#replacements.delete(key)
      this.#purgeStamps.delete(key)
    }
  }

  /** Has each partition uploaded again from its first extent in a lost pack on. Returns whether there was one. */
  dropPacks(isLost: (key: string) => boolean): boolean {
    const isInLostPack = ({ packId }: Extent): boolean => isLost(backupKeys.pack(this.backupId, packId))
    for (const [key, { copy }] of this.#replacements)
      if (copy.extents.some(isInLostPack)) this.#replacements.delete(key)

    let hasDropped = false
    for (const [key, copy] of this.#copies) {
      const index = copy.extents.findIndex(isInLostPack)
      if (index < 0) continue
      const extents = copy.extents.slice(0, index)
      this.#copies.set(key, { ...copy, extents, endOffset: extents.at(-1)?.endOffset ?? copy.startOffset })
      // Compaction may have purged a tombstone that only the dropped extents had.
      this.#purgeStamps.delete(key)
      hasDropped = true
    }
    return hasDropped
  }

  /** What retention has passed by now. */
  expiry(): Expiry {
    const [oldest] = this.#retain(this.retained.points)
    return { backupId: this.backupId, sequence: oldest?.sequence ?? 0 }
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

    const grown = point === null ? this.retained : withPoint(this.retained, point, sequence, manifestId)
    const points = this.#retain(grown.points)
    // A pack never returns to a catalog, so one that a replacement shares with another partition must not leave it.
    const used = [...manifest.partitions, ...this.#replacingParts()]
    const packs = retainedPacks(grown.packs, used, sequence, points)
    const catalog = { ...grown, sequence, manifestId, points, packs }
    const name = catalogName(term.state.epoch, sequence)
    const key = backupKeys.catalogs(this.backupId) + name
    assert(key > this.#catalogKey, 'a catalog sorts above the one that it replaces')
    await term.commit({ catalogs: withReserved(ownCatalogsOf(term.state), name) })
    if (point !== null) this.#unsettledPoints.push(...points.slice(-1))
    await store.writeCatalog(key, catalog)

    this.#catalog = catalog
    this.#catalogKey = key
    this.#unsettledPoints = []
    if (point !== null) this.#renewals = { keys: new Set(), sizeBytes: 0 }
    this.#sparsePackIds = sparsePackIds(packs, used)
    await this.listCatalogs()
    await term.commit({
      hasCatalog: true,
      catalogs: withConfirmed(ownCatalogsOf(term.state), name),
      newestPointMs: points.at(-1)?.timeMs ?? null,
      partialPoint: partialPointOf(points.at(-1)),
      storedBytes: sizeOf(packs),
      ...(point !== null && { problem: null, pendingBytes: 0 }),
    })
    this.#confirmedPoints = points
    this.hasWritten = true
    this.writtenMs = services.world.clock.monotonicMs()
  }

  /** Each replacement, without the extents that it has kept of its copy. */
  #replacingParts(): PartitionCopy[] {
    return Array.from(this.#replacements, ([key, { copy }]) => {
      const kept = new Set(this.#copies.get(key)?.extents)
      return { ...copy, extents: copy.extents.filter((extent) => !kept.has(extent)) }
    })
  }

  /** Newest first. If another cluster has written one, this backup ends: the two would delete each other's objects. */
  async listCatalogs(): Promise<string[]> {
    const { store, term, services } = this.#env
    const keys = (await store.findCatalogs()).get(this.backupId) ?? []
    const foreign = keys.find((key) => !isOwnCatalog(ownCatalogsOf(term.state), nameOfCatalog(key)))
    if (foreign === undefined) return keys

    // This commit fails if the catalog is merely that of the next term.
    const message = `Another writer has stored the catalog ${foreign}`
    await term.abandonBackup(message)
    services.world.log.error(
      `The backup ${this.backupId} is left as it is, and a new one begins. ${message}.`,
    )
    await raiseConflict(services, { kind: 'other-writer', key: foreign })
    throw new Error(message)
  }

  #retain(points: readonly RestorePoint[]): RestorePoint[] {
    const { services, term, guard } = this.#env
    // This cluster may be a copy, whose catalog would hide the points of its original.
    const inherited = points.filter(({ sequence }) => sequence <= this.#inheritedSequence && !guard.mayDelete)
    // A damaged point cannot replace the last good one, which may have the only copy of the lost records.
    const damaged = bucketEntry(services.quorum.image, 'damage')?.points
    const good = points.filter(
      ({ sequence }) => !includesPoint(damaged, { backupId: this.backupId, sequence }),
    )
    return retainedPoints(points, {
      nowMs: services.world.calendar.wallMs(),
      retentionMs: services.settings.number('backup.retention.ms'),
      pinnedIds: [
        ...term.state.restores.map(({ pointId }) => pointId),
        ...[...inherited, ...good.slice(-1)].map(({ id }) => id),
      ],
    })
  }
}
