/**
 * Writes a lost object again under its key, from the replicas that still have its records.
 *
 * It overwrites only with a complete replacement, and only this cluster's own objects.
 */

import type { TierState } from '../../coordination/tiering/tier-state.ts'
import type { Extent, PartitionCopy } from '../../protocol/stored/backup.ts'
import { parseTierKeys, tierKeys } from '../../protocol/stored/tier.ts'
import { nullIfLost, openBlocks, readRange } from '../../storage/object-store/blocks.ts'
import { joinPack, sealRange } from '../../storage/object-store/object-rewrite.ts'
import { isPlaceholder } from '../../storage/tiering/manifest-rebuild.ts'
import { TierStore } from '../../storage/tiering/tier-store.ts'
import {
  type Build,
  buildFromReplicas,
  type PartitionId,
  rewriteSegment,
  twinsOf,
} from '../object-store/replica-copies.ts'
import type { BucketEnvironment, Pace } from './environment.ts'
import { pointsOf, type Reference, type ReferenceFinder, type TierUser } from './references.ts'

/** The state among those of one manifest that needs the most of it. */
export function earliestState(users: readonly TierUser[]): TierState {
  return users.map(({ state }) => state).reduce((a, b) => (b.startOffset < a.startOffset ? b : a))
}

export class ObjectRepair {
  readonly #env: BucketEnvironment
  readonly #finder: ReferenceFinder
  readonly #pace: Pace

  constructor(env: BucketEnvironment, finder: ReferenceFinder, pace: Pace) {
    this.#env = env
    this.#finder = finder
    this.#pace = pace
  }

  /** Returns whether the object was replaced. */
  async repair(key: string, reference: Reference): Promise<boolean> {
    const { services, backups } = this.#env
    switch (reference.kind) {
      case 'catalog':
        await backups.leader.submit(async ({ ledger }) => await ledger?.write(null))
        return true
      case 'point':
        return false
      case 'pack':
        return (
          reference.backup.catalogKey !== null &&
          (await this.#put(key, await this.#buildPack(key, reference)))
        )
      case 'manifest':
        return (await this.#isOwn(key)) && (await this.#repairManifest(key, earliestState(reference.users)))
      case 'segment':
        return (
          (await this.#isOwn(key)) &&
          (await rewriteSegment(services, backups.store, reference.users[0] as TierUser, reference.segment))
        )
    }
  }

  async #isOwn(key: string): Promise<boolean> {
    const owner = this.#env.tiering?.owner
    if (!owner?.id || !key.startsWith(tierKeys.owner(owner.id))) return false
    await this.#pace(1, 0)
    return key.startsWith(tierKeys.owner(await owner.check()))
  }

  async #put(key: string, body: Buffer | null): Promise<boolean> {
    if (body !== null) await this.#env.backups.store.objects.put(key, body)
    return body !== null
  }

  async #repairManifest(key: string, state: TierState): Promise<boolean> {
    const segments = await this.#finder.fetchSegments(state)
    if (segments === null || segments.some(isPlaceholder)) return false
    // Of two equal uploads, the leader may have cached the other, which a sweep would then delete.
    const { store } = this.#env.backups
    const listed = parseTierKeys(await store.objects.list(key.replace(/[^/]+$/, '')))
    const byOffset = Map.groupBy(listed, ({ baseOffset }) => baseOffset)
    if (segments.some((one) => twinsOf(one, byOffset.get(one.baseOffset) ?? []).length > 0)) return false

    await new TierStore(store).writeManifest(key, segments)
    return true
  }

  async #buildPack(key: string, reference: Reference & { kind: 'pack' }): Promise<Buffer | null> {
    const { objects, cipher } = this.#env.backups.store
    const extents = await this.#findExtents(reference)
    const old = (await readRange(objects, key).catch(nullIfLost)) ?? Buffer.alloc(0)
    const salvage = async ({ position, sizeBytes }: Extent): Promise<Buffer | null> => {
      const bytes = old.subarray(position, position + sizeBytes)
      Array.from(openBlocks(cipher, key, position, bytes))
      return bytes.length === sizeBytes ? bytes : null
    }

    const parts: { position: number; bytes: Buffer }[] = []
    for (const extent of extents) {
      const build: Build = (batches) => {
        const blocks = sealRange(cipher, key, extent, batches)
        return blocks && Buffer.concat(blocks.map(({ bytes }) => bytes))
      }
      const bytes =
        (await salvage(extent).catch(nullIfLost)) ??
        (await buildFromReplicas(this.#env.services, extent, extent, build))
      if (bytes === null) return null
      parts.push({ position: extent.position, bytes })
    }
    return parts.length === 0 ? null : joinPack(cipher, key, parts, reference.pack.sizeBytes)
  }

  /** All extents of the pack that a point refers to, or that the next one will. */
  async #findExtents(reference: Reference & { kind: 'pack' }): Promise<(Extent & PartitionId)[]> {
    const { store, leader } = this.#env.backups
    const byPosition = new Map<number, Extent & PartitionId>()
    const add = (copies: readonly PartitionCopy[] = []): void => {
      for (const { topicId, partition, extents } of copies)
        for (const extent of extents)
          if (extent.packId === reference.pack.id)
            byPosition.set(extent.position, { ...extent, topicId, partition })
    }

    let { backup } = reference
    await leader.submit(async ({ ledger }) => {
      if (ledger?.backupId !== backup.backupId) throw new Error('The backup has ended')
      add(ledger.copies)
      backup = {
        ...backup,
        points: ledger.possiblePoints.map((point) => ({ ...point, backupId: ledger.backupId })),
      }
    })
    for (const { backupId, manifestId } of pointsOf({ ...reference, backup })) {
      await this.#pace(1, 0)
      add((await store.readManifest(backupId, manifestId).catch(nullIfLost))?.partitions)
    }
    return [...byPosition.values()]
  }
}
