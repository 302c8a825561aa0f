/**
 * Deletes the tiered objects that neither a state nor a restore point refers to: expired segments, replaced manifests, those of
 * deleted topics, and failed uploads.
 *
 * It compares a listing with the metadata and keeps no record of its own, so any broker can take over. An object goes in the
 * second sweep that finds it unneeded, which leaves readers of the previous state time to finish.
 */

import { partitionKey } from '../../coordination/backup/cut.ts'
import { TIERING_FEATURE } from '../../coordination/metadata/features.ts'
import {
  expiredObjects,
  isExactCover,
  isPinned,
  liveSegments,
} from '../../coordination/tiering/sweep-plan.ts'
import {
  directoryOf,
  type TieredPartition,
  type TierState,
  tieredPartitions,
  tierOwnerOf,
} from '../../coordination/tiering/tier-state.ts'
import { parseTierKeys, type TierObject, tierKeys } from '../../protocol/stored/tier.ts'
import { nextTurn } from '../../runtime/waiting.ts'
import type { TierEnvironment } from './environment.ts'

const DELETES_AT_ONCE = 8

/** The states in the restore points, by `partitionKey`. A point that completes later has none older than the current ones. */
export type FetchPins = () => Promise<ReadonlyMap<string, readonly TierState[]>>

interface Findings {
  readonly expired: TierObject[]
  /** No restore point can need these. */
  readonly orphans: TierObject[]
  readonly missing: string[]
  /** Of manifests that cannot be read. The other partitions are still swept. */
  readonly failures: unknown[]
}

export class Sweeper {
  readonly #env: TierEnvironment
  readonly #fetchPins: FetchPins
  #condemned: ReadonlySet<string> = new Set()

  constructor(env: TierEnvironment, fetchPins: FetchPins) {
    this.#env = env
    this.#fetchPins = fetchPins
  }

  async sweep(): Promise<void> {
    const { services, store, committer } = this.#env
    // Before the listing, so that it shows every object that the image refers to.
    const { image, appliedOffset } = services.quorum
    if (!image.features.has(TIERING_FEATURE.name)) return
    const ownerId = tierOwnerOf(image)
    const all = [...tieredPartitions(image)]
    const tiered = all.filter(({ topicId }) => image.topics.has(topicId))
    await committer.forget(all.filter(({ topicId }) => !image.topics.has(topicId)))

    if (ownerId !== null) await this.#env.owner.check()
    const objects = ownerId === null ? [] : parseTierKeys(await store.objects.list(tierKeys.owner(ownerId)))
    if (all.length === 0 && objects.length === 0) await committer.send({ ownerId, releasesOwner: true })
    if (ownerId === null) return

    const { expired, orphans, missing, failures } = await this.#examine(
      ownerId,
      objects,
      tiered,
      appliedOffset,
    )
    const pins = expired.length === 0 ? null : await this.#fetchPins()
    const isFree = (object: TierObject): boolean =>
      !pins?.get(partitionKey(object))?.some((state) => isPinned(object, state))
    await this.#delete([...expired.filter(isFree), ...orphans])
    if (failures.length > 0) throw failures[0]
    if (missing.length > 0)
      throw new Error(
        `${missing.length} objects were deleted from ${store.objects.url}, such as ${missing[0]}. Put them back, and check the bucket's lifecycle rules`,
      )
  }

  async #examine(
    ownerId: string,
    objects: readonly TierObject[],
    tiered: readonly TieredPartition[],
    metadataOffset: number,
  ): Promise<Findings> {
    const findings: Findings = { expired: [], orphans: [], missing: [], failures: [] }
    const byPartition = Map.groupBy(objects, partitionKey)
    for (const one of tiered) {
      const own = byPartition.get(partitionKey(one)) ?? []
      byPartition.delete(partitionKey(one))
      if (one.state.isUnsure) continue
      for (const object of expiredObjects(own, one.state, metadataOffset)) findings.expired.push(object)
      await this.#compareWithManifest(directoryOf(ownerId, one), own, one.state, findings).catch(
        (error: unknown) => findings.failures.push(error),
      )
      await nextTurn(this.#env.services.world.clock)
    }

    for (const unused of byPartition.values())
      for (const object of expiredObjects(unused, null, metadataOffset)) findings.expired.push(object)
    return findings
  }

  async #compareWithManifest(
    directory: string,
    objects: readonly TierObject[],
    state: TierState,
    { orphans, missing }: Findings,
  ): Promise<void> {
    const { manifestKey, startOffset } = state
    if (manifestKey?.startsWith(directory) && !objects.some(({ key }) => key === manifestKey)) {
      missing.push(manifestKey)
      return
    }
    const live = liveSegments(objects, state)
    if (isExactCover(live, state)) return

    const segments = await this.#env.reader.fetchManifest(manifestKey)
    const needed = new Set(
      segments
        .filter((one) => one.directory === directory && one.endOffset > startOffset)
        .map(tierKeys.segment),
    )
    for (const object of live) if (!needed.delete(object.key)) orphans.push(object)
    for (const key of needed) missing.push(key)
  }

  async #delete(unneeded: readonly TierObject[]): Promise<void> {
    const { store, metrics } = this.#env
    // Manifests go first, and then the oldest segments, so that a recovery finds no gap.
    const due = unneeded
      .filter(({ key }) => this.#condemned.has(key))
      .sort((a, b) => a.baseOffset - b.baseOffset)
    this.#condemned = new Set(unneeded.map(({ key }) => key))

    for (let index = 0; index < due.length; index += DELETES_AT_ONCE)
      await Promise.all(
        due
          .slice(index, index + DELETES_AT_ONCE)
          .map(({ key }) => metrics.deletes.count(0, store.objects.delete(key))),
      )
  }
}
