/** Finds what the restore points of a cluster and its predecessors hold on to: their packs, and states of tiered partitions. */
import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import { withoutExpired } from '../../coordination/backup/point-retention.ts'
import { savedTierOf } from '../../coordination/tiering/tier-records.ts'
import type { TieredPartition } from '../../coordination/tiering/tier-state.ts'
import type { Pack, RestorePoint } from '../../protocol/stored/backup.ts'
import type { BackupStore } from '../../storage/backup/backup-store.ts'
import { UnreadableObject } from '../../storage/object-store/blocks.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { BackupLeader } from './backup-leader.ts'
import { readNewest } from './restore/points.ts'

export interface HeldPoint extends RestorePoint {
  readonly backupId: string
}

export interface HeldBackup {
  readonly backupId: string
  /** Set if this broker writes the backup, so that all of its points are of this cluster's own history. */
  readonly catalogKey: string | null
  readonly points: readonly HeldPoint[]
  readonly packs: readonly Pack[]
  /** See `BackupSweeper.expiredTopicIds`. */
  readonly expiredTopicIds: ReadonlySet<string>
}

/** The state of a tiered partition in a point. */
export interface Pin extends TieredPartition {
  readonly backup: HeldBackup
  readonly point: HeldPoint
}

export class Holdings {
  readonly #services: StoreServices
  readonly #store: BackupStore
  readonly #leader: BackupLeader
  /** By manifest id. A point never changes. */
  #tiers = new Map<string, readonly TieredPartition[]>()

  constructor(services: StoreServices, store: BackupStore, leader: BackupLeader) {
    this.#services = services
    this.#store = store
    this.#leader = leader
  }

  /** As the backup leader. A point that is not among them has no state of tiered storage from before the call. */
  async fetchBackups(): Promise<HeldBackup[]> {
    const { settings, quorum } = this.#services
    const backups: HeldBackup[] = []
    if (settings.boolean('backup.enable'))
      await this.#leader.submit(async ({ ledger, sweeper }) => {
        if (ledger === null || sweeper === null) return
        const { backupId, catalogKey, possiblePoints, retained } = ledger
        const points = possiblePoints.map((point) => ({ ...point, backupId }))
        const expiredTopicIds = sweeper.expiredTopicIds()
        backups.push({ backupId, catalogKey, points, packs: retained.packs, expiredTopicIds })
      })

    const { backupId, earlierIds } = backupStateOf(quorum.image)
    const unread = [...earlierIds, backupId].filter((id) => id !== null && id !== backups[0]?.backupId)
    return unread.length === 0
      ? backups
      : [...(await this.readBackups((id) => unread.includes(id))), ...backups]
  }

  /** Omits an earlier backup whose catalogs cannot be read, as after a change of key. */
  async readBackups(isWanted: (backupId: string) => boolean): Promise<HeldBackup[]> {
    const { backupId: currentId, expired } = backupStateOf(this.#services.quorum.image)
    const backups: HeldBackup[] = []
    for (const [backupId, keys] of await this.#store.findCatalogs()) {
      const warnings: string[] = []
      const catalog = isWanted(backupId)
        ? await readNewest(this.#store, keys, ({ message }) => warnings.push(message))
        : null
      if (backupId === currentId && warnings[0] !== undefined) throw new Error(warnings[0])
      if (catalog === null) continue

      const { points, packs } = withoutExpired(catalog, backupId, expired)
      const held = points.map((point) => ({ ...point, backupId }))
      backups.push({ backupId, catalogKey: null, points: held, packs, expiredTopicIds: new Set() })
    }
    return backups
  }

  async fetchPins(backups: readonly HeldBackup[]): Promise<Pin[]> {
    const known = new Map<string, readonly TieredPartition[]>()
    const pins: Pin[] = []
    for (const backup of backups)
      for (const point of backup.points) {
        const tiers = this.#tiers.get(point.manifestId) ?? (await this.#readTiers(point))
        if (tiers === null) continue
        // A later failure must not cost the progress.
        this.#tiers.set(point.manifestId, tiers)
        known.set(point.manifestId, tiers)
        for (const tier of tiers) pins.push({ ...tier, backup, point })
      }
    this.#tiers = known
    return pins
  }

  /** Null if the point cannot be restored anyway. */
  async #readTiers({ backupId, manifestId }: HeldPoint): Promise<TieredPartition[] | null> {
    try {
      const { partitions } = await this.#store.readManifest(backupId, manifestId)
      return partitions.flatMap((copy) => {
        const state = savedTierOf(copy)
        return state === null ? [] : { topicId: copy.topicId, partition: copy.partition, state }
      })
    } catch (error) {
      if (error instanceof UnreadableObject) return null
      throw error
    }
  }
}
