/** Accounts for each listed object of tiered storage, by the metadata, the restore points and, where those do not say, its content. */

import { partitionKey } from '../../common/partitions.ts'
import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { deletedGenerations, generationName } from '../../coordination/object-store/bucket-state.ts'
import { isExactCover, isPinned, judgeObject } from '../../coordination/tiering/sweep-plan.ts'
import { type TierState, tierOwnerOf, tierStateOf } from '../../coordination/tiering/tier-state.ts'
import { parseTierKeys, type RemoteSegment, type TierObject, tierKeys } from '../../protocol/stored/tier.ts'
import { nextTurn } from '../../runtime/scheduling/waiting.ts'
import { nullIfLost } from '../../storage/object-store/blocks.ts'
import { describeSegment } from '../../storage/tiering/manifest-rebuild.ts'
import { hasSameBatches } from '../../storage/tiering/segment-comparison.ts'
import type { Holdings, Pin } from '../backup/holdings.ts'
import { commitBucket } from '../object-store/bucket-commits.ts'
import { RetryableBackupError } from '../object-store/errors.ts'
import type { TierEnvironment } from './environment.ts'

/** The objects that no state needs. `sweep-plan.ts` explains the kinds. */
export interface Accounts {
  /** It is newer than the listing. */
  readonly image: MetadataImage
  readonly expired: TierObject[]
  /** Failed uploads, whose records were found in the committed segments. */
  readonly duplicates: TierObject[]
  /** Also those of failed uploads that reach beyond the committed segments. */
  readonly pending: TierObject[]
  readonly foreign: TierObject[]
  readonly unknown: TierObject[]
  /** Foreign or unknown, but a point needs them. */
  readonly held: TierObject[]
  /** Without a record of their deletion, which 0.2.0 did not write, but in a point of this cluster's own history. */
  readonly unrecorded: TierObject[]
}

export class ObjectAccounts {
  readonly #env: TierEnvironment
  readonly #holdings: Holdings
  /** The keys of segments that have other records than the committed ones. That never changes. */
  #differing = new Set<string>()

  constructor(env: TierEnvironment, holdings: Holdings) {
    this.#env = env
    this.#holdings = holdings
  }

  async list(): Promise<TierObject[]> {
    const { owner, store } = this.#env
    return owner.id === null ? [] : parseTierKeys(await store.objects.list(tierKeys.owner(owner.id)))
  }

  /** Without `compares`, it reads no segment, and every segment that the manifest does not list counts as foreign. */
  async examine(objects: readonly TierObject[], compares: boolean): Promise<Accounts> {
    const { services } = this.#env
    await commitBucket(services, {})
    const { image } = services.quorum
    if (objects[0]?.key.startsWith(tierKeys.owner(tierOwnerOf(image) ?? '')) === false)
      throw new RetryableBackupError('The prefix of tiered storage has changed')

    // After the image, so that a point that completes later has no older state.
    const pins = Map.groupBy(
      await this.#holdings.fetchPins(await this.#holdings.fetchBackups()),
      partitionKey,
    )
    const deleted = deletedGenerations(image)
    const found: Accounts = {
      image,
      expired: [],
      duplicates: [],
      pending: [],
      foreign: [],
      unknown: [],
      held: [],
      unrecorded: [],
    }
    for (const [key, listed] of Map.groupBy(objects, partitionKey)) {
      const { topicId, partition } = listed[0] as TierObject
      const state = tierStateOf(image, topicId, partition)
      const held = (pins.get(key) ?? []).filter(({ backup }) => !backup.expiredTopicIds.has(topicId))
      const segments: TierObject[] = []
      for (const object of listed) {
        const verdict = judgeObject(object, state, deleted.get(generationName(object)))
        if (verdict === 'retained') {
          if (!object.isManifest) segments.push(object)
        } else if (!held.some((pin) => isPinned(object, pin.state))) found[verdict].push(object)
        else if (verdict !== 'expired') found.held.push(object)
      }

      if (state !== null && !isExactCover(segments, state))
        await this.#examineSurplus(segments, state, held, compares, found)
      await nextTurn(services.world.clock)
    }

    const isInOwnPoint = (object: TierObject): boolean =>
      pins.get(partitionKey(object))?.some((pin) => isOwnPinOf(object, pin)) === true
    for (const object of objects) {
      if (!object.isManifest || deleted.has(generationName(object))) continue
      const state = tierStateOf(image, object.topicId, object.partition)
      if (judgeObject(object, state, undefined) === 'unknown' && isInOwnPoint(object))
        found.unrecorded.push(object)
    }
    this.#differing = new Set(found.foreign.map(({ key }) => key).filter((key) => this.#differing.has(key)))
    return found
  }

  /** A segment stays if it, the manifest or its committed equal is unreadable, because it may be the only good copy. */
  async #examineSurplus(
    segments: readonly TierObject[],
    state: TierState,
    pins: readonly Pin[],
    compares: boolean,
    found: Accounts,
  ): Promise<void> {
    const { store } = this.#env
    if (segments.length === 0) return
    const committed =
      state.manifestKey === null ? [] : await store.readManifest(state.manifestKey).catch(nullIfLost)
    if (committed === null) return

    const used = new Set(committed.map(tierKeys.segment))
    // A point of this history needs only committed segments, but one of an earlier backup may be of another history.
    const { backupId } = backupStateOf(found.image)
    const earlier = pins.filter(({ backup }) => backup.backupId !== backupId)
    for (const object of segments) {
      if (used.has(object.key) || earlier.some((pin) => isPinned(object, pin.state))) continue
      const isSame = compares && (await this.#compare(object, committed, state).catch(nullIfLost))
      if (isSame === false) found.foreign.push(object)
      else if (isSame === true && !(await this.#isInPoint(object, pins)))
        found[object.endOffset > state.endOffset ? 'pending' : 'duplicates'].push(object)
    }
  }

  /** A manifest that was rebuilt may have chosen the other of two equal uploads. */
  async #isInPoint(object: TierObject, pins: readonly Pin[]): Promise<boolean> {
    const related = pins.filter(({ state }) => isPinned(object, state))
    for (const key of new Set(related.flatMap(({ state }) => state.manifestKey ?? []))) {
      const segments = await this.#env.store.readManifest(key).catch(nullIfLost)
      if (segments?.some(({ id }) => id === object.id)) return true
    }
    return false
  }

  async #compare(
    object: TierObject,
    committed: readonly RemoteSegment[],
    state: TierState,
  ): Promise<boolean> {
    const { store } = this.#env
    if (this.#differing.has(object.key)) return false
    if (object.baseOffset >= state.endOffset) return true
    const segment = await describeSegment(store, object, -1)
    const isSame = await hasSameBatches(store, segment, committed, [state.startOffset, state.endOffset])
    if (!isSame) this.#differing.add(object.key)
    return isSame
  }
}

function isOwnPinOf({ directory }: TierObject, { backup, state }: Pin): boolean {
  return backup.catalogKey !== null && state.manifestKey?.startsWith(directory) === true
}
