/** Finds the states of tiered partitions that restore points hold, whose objects must stay. */
import { partitionKey } from '../../coordination/backup/cut.ts'
import { savedTierOf } from '../../coordination/tiering/tier-records.ts'
import type { TierState } from '../../coordination/tiering/tier-state.ts'
import type { BackupStore } from '../../storage/backup/backup-store.ts'
import { UnreadableObject } from '../../storage/object-store/blocks.ts'
import type { ListedPoint } from './restore/points.ts'

type Pin = readonly [partition: string, state: TierState]

export class TierPins {
  readonly #store: BackupStore
  /** By manifest id. A point never changes. */
  #known = new Map<string, readonly Pin[]>()

  constructor(store: BackupStore) {
    this.#store = store
  }

  /** By `partitionKey`. */
  async fetch(points: readonly ListedPoint[]): Promise<Map<string, TierState[]>> {
    const known = new Map<string, readonly Pin[]>()
    for (const point of points) {
      const pins = this.#known.get(point.manifestId) ?? (await this.#read(point))
      if (pins !== null) known.set(point.manifestId, pins)
    }
    this.#known = known

    const byPartition = Map.groupBy([...known.values()].flat(), ([partition]) => partition)
    return new Map(
      Array.from(byPartition, ([partition, pins]) => [partition, pins.map(([, state]) => state)]),
    )
  }

  /** Null if the point cannot be restored anyway. */
  async #read({ backupId, manifestId }: ListedPoint): Promise<Pin[] | null> {
    try {
      const { partitions } = await this.#store.readManifest(backupId, manifestId)
      return partitions.flatMap((copy) => {
        const state = savedTierOf(copy)
        return state === null ? [] : [[partitionKey(copy), state] as const]
      })
    } catch (error) {
      if (error instanceof UnreadableObject) return null
      throw error
    }
  }
}
