/** Serves the requests that read a running cluster's own restore points. */
import { backupStateOf } from '../../../coordination/backup/backup-state.ts'
import { type TopicImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import { errorCode } from '../../../protocol/errors.ts'
import type { BackupRequest } from '../../../protocol/extensions/backup.ts'
import type { BackupStore } from '../../../storage/backup/backup-store.ts'
import { BackupError } from '../../object-store/errors.ts'
import type { StoreServices } from '../../object-store/services.ts'
import { type ChosenPoint, choosePointWith, findPredecessor } from './point-choice.ts'
import { PointReader } from './point-reader.ts'
import {
  candidatePoints,
  checkLosses,
  type ListedPoint,
  type OpenedPoint,
  openPoint,
  type PointListing,
} from './points.ts'
import { readSavedOffsets, type SavedOffsets } from './saved-offsets.ts'
import { Verification, type VerifiedStep } from './verification.ts'

export class PointRequests {
  readonly #services: StoreServices
  readonly #store: BackupStore
  readonly #list: () => Promise<PointListing>
  /** Kept between the requests of one verification. */
  #pending: { readonly topic: string; readonly verification: Verification } | null = null

  /** `list` returns the points that the cluster may read. */
  constructor(services: StoreServices, store: BackupStore, list: () => Promise<PointListing>) {
    this.#services = services
    this.#store = store
    this.#list = list
  }

  async verify(
    request: BackupRequest,
  ): Promise<VerifiedStep & { points: ListedPoint[]; warnings: readonly string[] }> {
    const { cursor, pointId, topic, openTransactions } = request
    let verification = cursor > 0 && this.#pending?.topic === topic ? this.#pending.verification : null
    let warnings: readonly string[] = []
    if (verification?.opened.point.id !== pointId) {
      // A cursor applies only to its own point, so a later step must not fall back on another.
      const chosen = await this.#choose({ ...request, acceptsLoss: request.acceptsLoss && cursor <= 0 })
      const reader = new PointReader(this.#store, chosen.opened.point, { checksBatches: true })
      const topicId = chosen.opened.image.topicIds.get(topic)
      verification = await Verification.open(
        reader,
        chosen.opened,
        topicId === undefined ? 'cluster' : { topicId },
      )
      warnings = chosen.warnings
    }

    const step = await verification.step(Math.max(0, cursor), openTransactions)
    this.#pending = step.nextCursor < 0 ? null : { topic, verification }
    return { ...step, points: [verification.opened.point], warnings }
  }

  /** The search for a topic passes over unreadable points. A named point is binding, because the accepted losses are its own. */
  async openTopic(
    request: BackupRequest,
  ): Promise<ChosenPoint & { source: TopicImage; saved: Partial<SavedOffsets> }> {
    const { opened, warnings } = await this.#choose({ ...request, acceptsLoss: request.pointId === null })
    const source = topicByName(opened.image, request.topic)
    if (source === undefined) throw new BackupError(errorCode.INVALID_REQUEST, 'The request names no topic')
    const chosen = { opened, warnings: [...warnings, ...(await this.#predecessorWarnings(source, opened))] }
    if (request.skipsOffsets) return { ...chosen, source, saved: {} }

    const reader = new PointReader(this.#store, chosen.opened.point, { checksBatches: true })
    const saved = await readSavedOffsets(reader, this.#services.world.clock, chosen.opened, source)
    checkLosses(saved.losses, request.acceptsLoss)
    return { ...chosen, source, saved }
  }

  async #predecessorWarnings({ id, name }: TopicImage, opened: OpenedPoint): Promise<string[]> {
    if (!this.#services.quorum.image.topics.has(id)) return []
    // The restore does not need the older points, so one that cannot be read must not fail it.
    const point = await findPredecessor(name, this.#store, await this.#list(), opened).catch(() => null)
    if (point === null) return []
    return [
      `This is a copy of the topic ${name} that exists now. An earlier topic of that name was deleted. To restore that one, pass --point ${point.id}`,
    ]
  }

  async #choose({ pointId, atMs, topic, acceptsLoss }: BackupRequest): Promise<ChosenPoint> {
    const choice = { pointId: pointId ?? undefined, atMs: atMs < 0 ? undefined : atMs, acceptsLoss }
    const listing = await this.#list()
    const isKnown = listing.points.some(({ id }) => id === (pointId ?? id))
    if (!isKnown && listing.faults.size === 0) await this.#refuseOtherBackups(pointId)

    if (topic !== '') return await choosePointWith(topic, this.#store, listing, choice)
    const [point] = candidatePoints(listing, choice)
    return { opened: await openPoint(this.#store, point as ListedPoint), warnings: listing.warnings }
  }

  /** The broker would read with its own keys, and neither its users nor its ACLs are those that protected the records. */
  async #refuseOtherBackups(pointId: string | null): Promise<void> {
    const { backupId, earlierIds } = backupStateOf(this.#services.quorum.image)
    const backupIds = [...(await this.#store.findCatalogs()).keys()]
    if (backupIds.every((id) => id === backupId || earlierIds.includes(id))) return
    throw new BackupError(
      errorCode.RESOURCE_NOT_FOUND,
      `This cluster has no restore point${pointId === null ? '' : ` ${pointId}`}. The bucket holds another cluster's backup, which this one does not read, because that would bypass the other's ACLs. With the bucket's keys, run \`sluice restore --topic NAME\` into a spare directory, and mirror the topic from there`,
    )
  }
}
