/** The cluster's prefix in the object store. */
import { bestEffort } from '../../common/errors.ts'
import { backupLeaderOf } from '../../coordination/backup/backup-state.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { isPinned } from '../../coordination/tiering/sweep-plan.ts'
import { isOwnerInUse, tierOwnerOf, tierStateOf } from '../../coordination/tiering/tier-state.ts'
import { parseTierKeys, type TierObject, tierKeys } from '../../protocol/stored/tier.ts'
import { randomUuid } from '../../runtime/random.ts'
import { checkObject, isLoss, nullIfLost, UnreadableObject } from '../../storage/object-store/blocks.ts'
import type { TierStore } from '../../storage/tiering/tier-store.ts'
import { commitBucket } from '../object-store/bucket-commits.ts'
import { RetryableBackupError } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { Committer } from './committer.ts'

const WITNESSES_MAX = 10

/** Metadata that is about to adopt uploads may need any object. */
function isRetained(image: MetadataImage, object: TierObject): boolean {
  const state = tierStateOf(image, object.topicId, object.partition)
  return state !== null && (state.isUnsure || isPinned(object, state))
}

export class Owner {
  readonly #services: StoreServices
  readonly #store: TierStore
  readonly #committer: Committer
  /** A prefix whose marker this broker has written. */
  #markedId: string | null = null
  #claim: Promise<void> | null = null
  #recovery: Promise<boolean> | null = null

  constructor(services: StoreServices, store: TierStore, committer: Committer) {
    this.#services = services
    this.#store = store
    this.#committer = committer
  }

  get id(): string | null {
    return tierOwnerOf(this.#services.quorum.image)
  }

  /** Proposes a prefix. Another broker's proposal may win. */
  claim(): Promise<void> {
    this.#claim ??= this.#propose().finally(() => {
      this.#claim = null
    })
    return this.#claim
  }

  /**
   * Returns the prefix's id if this broker can read its marker, or in its place another of its objects. A broker with another bucket
   * or key, or with an unmounted directory, would commit objects that no other can read.
   */
  async check(): Promise<string> {
    const { id } = this
    if (id === null) throw new RetryableBackupError('Tiered storage has no prefix')
    this.#markedId = null
    await this.#store.readMarker(id).catch(async (error: unknown) => {
      if (!(error instanceof UnreadableObject)) throw error
      if (isLoss(error) && (await this.#recoverMarker(id))) return
      throw new Error(
        `${error.message}. Every broker needs the object.store.url and backup.key.file with which tiered storage began. If the bucket was emptied, see \`sluice bucket accept-loss\``,
      )
    })
    return id
  }

  /** For an operator who has confirmed that the prefix's objects are lost. */
  async restoreMarker(): Promise<void> {
    const { id } = this
    if (id !== null && (await this.#store.readMarker(id).catch(nullIfLost)) === null)
      await this.#store.writeMarker(id)
  }

  #recoverMarker(id: string): Promise<boolean> {
    this.#recovery ??= this.#replaceMarker(id).finally(() => {
      this.#recovery = null
    })
    return this.#recovery
  }

  async #replaceMarker(id: string): Promise<boolean> {
    const { quorum, config, world } = this.#services
    const objects = parseTierKeys(await this.#store.objects.list(tierKeys.owner(id)))
    // An upload that is still pending may have gone to an unmounted directory, and proves nothing.
    const isInUse = isOwnerInUse(quorum.image)
    const witnesses = objects.filter((object) => !isInUse || isRetained(quorum.image, object))
    for (const { key } of witnesses.sort((a, b) => a.baseOffset - b.baseOffset).slice(0, WITNESSES_MAX)) {
      if ((await checkObject(this.#store, key).catch(nullIfLost)) === null) continue
      // If the bucket is full, the next check tries again.
      const written = this.#store.writeMarker(id)
      await bestEffort(
        written.then(() => world.log.warn(`Wrote the lost object ${tierKeys.marker(id)} again`)),
      )
      return true
    }
    if (isInUse || backupLeaderOf(quorum.image) !== config.nodeId) return false

    // Nothing shows that this is the right bucket. A new prefix makes it so, because no other bucket has its marker.
    const ownerId = randomUuid(world.random)
    await this.#store.writeMarker(ownerId)
    await commitBucket(this.#services, { ownerId })
    throw new RetryableBackupError('The prefix of tiered storage has changed')
  }

  async #propose(): Promise<void> {
    const ownerId = this.#markedId ?? randomUuid(this.#services.world.random)
    if (this.#markedId === null) await this.#store.writeMarker(ownerId)
    this.#markedId = ownerId
    await this.#committer.send({ ownerId })
  }
}
