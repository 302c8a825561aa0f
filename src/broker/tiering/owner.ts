/** The cluster's prefix in the object store. */
import { tierOwnerOf } from '../../coordination/tiering/tier-state.ts'
import { randomUuid } from '../../runtime/random.ts'
import { UnreadableObject } from '../../storage/object-store/blocks.ts'
import type { TierStore } from '../../storage/tiering/tier-store.ts'
import { retryable } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'
import type { Committer } from './committer.ts'

export class Owner {
  readonly #services: StoreServices
  readonly #store: TierStore
  readonly #committer: Committer
  /** A prefix whose marker this broker has written. */
  #markedId: string | null = null
  #claim: Promise<void> | null = null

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
   * Returns the prefix's id if this broker can read its marker. One with another bucket or key, or with an unmounted directory,
   * would commit objects that no other can read.
   */
  async check(): Promise<string> {
    const { id } = this
    if (id === null) throw retryable('Tiered storage has no prefix')
    this.#markedId = null
    await this.#store.readMarker(id).catch((error: unknown) => {
      if (!(error instanceof UnreadableObject)) throw error
      throw new Error(
        `${error.message}. Every broker needs the object.store.url and backup.key.file with which tiered storage began`,
      )
    })
    return id
  }

  async #propose(): Promise<void> {
    const ownerId = this.#markedId ?? randomUuid(this.#services.world.random)
    if (this.#markedId === null) await this.#store.writeMarker(ownerId)
    this.#markedId = ownerId
    await this.#committer.send({ ownerId })
  }
}
