/**
 * Deletes the tiered objects whose deletion the metadata records, and the duplicates that failed uploads leave. It reports the
 * objects that it cannot account for.
 *
 * Any broker can take over. An object goes in the second sweep that finds it unneeded, which leaves readers of the previous state
 * time to finish.
 */
import { assert } from '../../common/assert.ts'
import { TIERING_FEATURE } from '../../coordination/metadata/features.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import {
  bucketEntry,
  deletedGenerations,
  generationName,
} from '../../coordination/object-store/bucket-state.ts'
import { tieredPartitions, tierOwnerOf, tierStateOf } from '../../coordination/tiering/tier-state.ts'
import type { TierObject } from '../../protocol/stored/tier.ts'
import { commitBucket, publishEntries, raiseConflict } from '../object-store/bucket-commits.ts'
import { deleteWhile, type WriterGuard } from '../object-store/writer-guard.ts'
import type { TierEnvironment } from './environment.ts'
import type { Accounts, ObjectAccounts } from './object-accounts.ts'

/** The record of a deletion outlasts its objects by this time, in which a failed upload may still take effect. */
const LATE_WRITE_MS = 30_000

function assertExpired(image: MetadataImage, object: TierObject): void {
  const state = tierStateOf(image, object.topicId, object.partition)
  if (state?.generation !== object.generation) return
  assert(object.key !== state.manifestKey, 'a sweep does not delete the current manifest')
  assert(object.endOffset <= state.startOffset, 'an expired segment ends at or below the log start offset')
  assert(object.revision <= state.revision, 'a sweep does not delete an upload that may still commit')
}

export class Sweeper {
  readonly #env: TierEnvironment
  readonly #accounts: ObjectAccounts
  readonly #guard: WriterGuard
  #markedForDeletion: ReadonlySet<string> = new Set()
  /** When each deleted generation was first found empty. */
  #emptySinceMs = new Map<string, number>()

  constructor(env: TierEnvironment, accounts: ObjectAccounts, guard: WriterGuard) {
    this.#env = env
    this.#accounts = accounts
    this.#guard = guard
  }

  async sweep(): Promise<void> {
    const { services, owner } = this.#env
    if (!services.quorum.image.features.has(TIERING_FEATURE.name)) return
    await this.#forgetDeletedTopics()

    const objects = await this.#accounts.list()
    const compares = bucketEntry(services.quorum.image, 'conflict') === null
    const found = await this.#accounts.examine(objects, compares)
    if (found.unrecorded.length > 0) return await this.#recordDeletions(found.unrecorded)
    await this.#report(found, compares)
    await this.#delete(found)

    // An empty listing means nothing if it is that of another bucket.
    if (owner.id !== null) await owner.check()
    await this.#releaseRecords(found.image, objects)
  }

  async #forgetDeletedTopics(): Promise<void> {
    const { services, committer } = this.#env
    const { image } = services.quorum
    const deleted = [...tieredPartitions(image)].filter(({ topicId }) => !image.topics.has(topicId))
    if (deleted.length === 0) return
    await committer.forget(deleted)
  }

  async #recordDeletions(manifests: readonly TierObject[]): Promise<void> {
    const ascending = manifests.toSorted((a, b) => a.revision - b.revision)
    const revisions = new Map(ascending.map((object) => [generationName(object), object.revision]))
    const deletions = Array.from(revisions, ([name, revision]) => ({ name, revision }))
    await commitBucket(this.#env.services, { deletions })
  }

  async #report({ foreign, unknown }: Accounts, wereCompared: boolean): Promise<void> {
    const { services } = this.#env
    // Retention would otherwise reach their offsets, and take them for this cluster's.
    if (wereCompared && foreign[0] !== undefined)
      await raiseConflict(services, { kind: 'unknown-history', key: foreign[0].key })

    const keys = [...foreign, ...unknown].map(({ key }) => key).sort()
    const [key] = keys
    const isFirst = bucketEntry(services.quorum.image, 'unknown') === null
    await publishEntries(services, { unknown: key === undefined ? null : { count: keys.length, key } })
    if (isFirst && key !== undefined)
      services.world.log.warn(
        `Keeping ${keys.length} tiered objects that the metadata does not know, such as ${key}`,
      )
  }

  async #delete({ image, expired, duplicates }: Accounts): Promise<void> {
    const { services, store, metrics } = this.#env
    for (const object of expired) assertExpired(image, object)
    // Manifests go first, and then the oldest segments, so that a recovery finds no gap.
    const keys = [...expired, ...duplicates].sort((a, b) => a.baseOffset - b.baseOffset).map(({ key }) => key)
    const due = keys.filter((key) => this.#markedForDeletion.has(key))
    this.#markedForDeletion = new Set(keys)

    const remove = (key: string): Promise<void> => metrics.deletes.count(0, store.objects.delete(key))
    if (due.length > 0 && (await deleteWhile(due, remove, () => this.#guard.mayDelete)))
      services.world.log.info(`Deleted ${due.length} tiered objects that had expired or were replaced`)
  }

  /** Removes the records of completed deletions, and gives up the prefix after the last. */
  async #releaseRecords(image: MetadataImage, objects: readonly TierObject[]): Promise<void> {
    const { services, committer } = this.#env
    const nowMs = services.world.clock.monotonicMs()
    const deleted = [...deletedGenerations(image).keys()]
    const listed = new Set(objects.map(generationName))
    const empty = deleted.filter((name) => !listed.has(name))
    this.#emptySinceMs = new Map(empty.map((name) => [name, this.#emptySinceMs.get(name) ?? nowMs]))

    const completed = empty.filter(
      (name) => nowMs - (this.#emptySinceMs.get(name) as number) >= LATE_WRITE_MS,
    )
    if (completed.length > 0)
      await commitBucket(services, { deletions: completed.map((name) => ({ name, revision: -1 })) })
    if (objects.length === 0 && completed.length === deleted.length && tieredPartitions(image).next().done)
      await committer.send({ ownerId: tierOwnerOf(image), releasesOwner: true })
  }
}
