/**
 * Deletes the objects of the leader's own backup that its catalog has given up, and those of failed uploads.
 *
 * A sweep lists, then commits, then deletes. The commit proves that the next term will find this catalog, and that it has written
 * none of the listed objects. It runs between two steps of the leader, so no upload of this term can still join the ledger.
 */
import { assert } from '../../common/assert.ts'
import { messageOf } from '../../common/errors.ts'
import { bucketEntry } from '../../coordination/object-store/bucket-state.ts'
import type { Catalog, PartitionCopy } from '../../protocol/stored/backup.ts'
import { backupKeys } from '../../storage/backup/backup-store.ts'
import { publishEntries } from '../object-store/bucket-commits.ts'
import { isSameProblem } from '../object-store/errors.ts'
import { deleteWhile } from '../object-store/writer-guard.ts'
import type { Ledger, LedgerEnvironment } from './ledger.ts'

/** Other keys are not Sluice's. A directory store may leave a partial file. */
const DATA_KEY = /^backups\/data\/[\w-]{22}\/(manifests|packs)\/[\w-]{22}(\.partial)?$/
/** A shorter failure never deletes what the catalog lists. */
const FAILING_MS_MIN = 30_000
const FAILURE_LENGTH_MAX = 500

export class BackupSweeper {
  readonly #env: LedgerEnvironment
  readonly #ledger: Ledger
  /** When each topic of the newest point was first seen to be deleted. */
  #deletedMs = new Map<string, number>()

  constructor(env: LedgerEnvironment, ledger: Ledger) {
    this.#env = env
    this.#ledger = ledger
  }

  /**
   * The topics of the newest point that were deleted longer ago than the retention. There are none unless backups fail.
   * That point never expires, and would otherwise keep a full bucket full.
   */
  expiredTopicIds(): Set<string> {
    const { services, term } = this.#env
    const nowMs = services.world.calendar.monotonicMs()
    const topicIds = term.state.problem === null ? [] : this.#ledger.catalog.topicIds
    const deleted = topicIds.filter((id) => !services.quorum.image.topics.has(id))
    this.#deletedMs = new Map(deleted.map((id) => [id, this.#deletedMs.get(id) ?? nowMs]))

    const retentionMs = Math.max(FAILING_MS_MIN, services.settings.number('backup.retention.ms'))
    const isExpired = (id: string): boolean =>
      nowMs - (this.#deletedMs.get(id) as number) > retentionMs &&
      !term.state.restores.some(({ sourceTopicId }) => sourceTopicId === id)
    return new Set(deleted.filter(isExpired))
  }

  /** Needs no write to the store. Returns false if it should be repeated soon. */
  async sweep(budgetMs: number): Promise<boolean> {
    const { services, store, term, guard } = this.#env
    const { clock } = services.world
    const ledger = this.#ledger
    const expiredTopicIds = this.expiredTopicIds()
    if (!guard.mayDelete) return false

    const data = await store.objects.list(backupKeys.data(ledger.backupId))
    const catalogs = await ledger.listCatalogs()
    // A restore without the cluster knows only the catalog, so points expire ahead of it only if none can be written.
    const isStuck = clock.monotonicMs() - ledger.writtenMs >= FAILING_MS_MIN
    await term.commit(isStuck ? { expired: ledger.expiry() } : {})

    const needed = await this.#neededKeys(expiredTopicIds)
    const recorded = new Set(this.#keysOf(ledger.catalog))
    // A catalog whose write has failed may still appear, and refer to any object that this one does not know.
    const isAccountedFor = (key: string): boolean =>
      recorded.has(key) || (ledger.isSettled && DATA_KEY.test(key))
    // Older catalogs go first, so that none outlives what it refers to. One stays for a restore that finds the newest corrupt.
    const unneeded = [
      ...catalogs.filter((key) => key < ledger.catalogKey).slice(1),
      ...data.filter((key) => isAccountedFor(key) && !needed.has(key)),
    ]

    const deadlineMs = clock.monotonicMs() + budgetMs
    return await this.#delete(unneeded, () => guard.mayDelete && clock.monotonicMs() <= deadlineMs)
  }

  #keysOf({ manifestId, points, packs }: Catalog): string[] {
    const { backupId } = this.#ledger
    return [
      ...[{ manifestId }, ...points].map((one) => backupKeys.manifest(backupId, one.manifestId)),
      ...packs.map(({ id }) => backupKeys.pack(backupId, id)),
    ]
  }

  #packKeysOf(copies: readonly PartitionCopy[]): string[] {
    const extents = copies.flatMap((copy) => copy.extents)
    return extents.map(({ packId }) => backupKeys.pack(this.#ledger.backupId, packId))
  }

  async #neededKeys(expiredTopicIds: ReadonlySet<string>): Promise<Set<string>> {
    const { backupId, retained, copies } = this.#ledger
    const kept = (all: readonly PartitionCopy[]): string[] =>
      this.#packKeysOf(all.filter(({ topicId }) => !expiredTopicIds.has(topicId)))
    if (expiredTopicIds.size === 0) return new Set([...this.#keysOf(retained), ...kept(copies)])

    const needed = new Set([...this.#keysOf({ ...retained, packs: [] }), ...kept(copies)])
    for (const { manifestId } of [retained, ...retained.points]) {
      const { partitions } = await this.#env.store.readManifest(backupId, manifestId)
      for (const key of kept(partitions)) needed.add(key)
    }
    return needed
  }

  /** A store that refuses deletions, as an append-only one does, is no failure of the backup. */
  async #delete(keys: readonly string[], mayContinue: () => boolean): Promise<boolean> {
    const { services, store } = this.#env
    const { backupId, catalogKey, catalog, copies } = this.#ledger
    const current = new Set([
      catalogKey,
      ...this.#keysOf({ ...catalog, points: catalog.points.slice(-1), packs: [] }),
      ...this.#packKeysOf(copies.filter(({ topicId }) => services.quorum.image.topics.has(topicId))),
    ])
    for (const key of keys) {
      assert(key.includes(`/${backupId}/`), 'a sweep deletes only from its own backup')
      assert(!current.has(key), 'a sweep deletes nothing that the newest point or the next one needs')
    }

    let isComplete = true
    let deleteFailure: string | null = null
    try {
      isComplete = await deleteWhile(keys, (key) => store.objects.delete(key), mayContinue)
    } catch (error) {
      deleteFailure = messageOf(error).slice(0, FAILURE_LENGTH_MAX)
    }
    if (!isSameProblem(deleteFailure, bucketEntry(services.quorum.image, 'deleteFailure')))
      await publishEntries(services, { deleteFailure })
    return isComplete
  }
}
