/** A broker's backups, as the node and the handlers see them. Only a broker with an object store loads this module. */

import { UNDECIDED } from '../../common/reports/restore-losses.ts'
import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import { isExpired } from '../../coordination/backup/point-retention.ts'
import { stalenessOf } from '../../coordination/backup/stale-copies.ts'
import { bucketEntry } from '../../coordination/object-store/bucket-state.ts'
import { includesPoint } from '../../coordination/object-store/point-runs.ts'
import { errorCode } from '../../protocol/errors.ts'
import {
  type BackupRequest,
  type BackupResponse,
  backupAction,
  type StepRequest,
  type StepResponse,
} from '../../protocol/extensions/backup.ts'
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { BackupStore } from '../../storage/backup/backup-store.ts'
import type { ObjectFault } from '../../storage/object-store/blocks.ts'
import { BackupError, failureResponse } from '../object-store/errors.ts'
import type { StoreServices } from '../object-store/services.ts'
import { WriterGuard } from '../object-store/writer-guard.ts'
import { BackupLeader } from './backup-leader.ts'
import { type HeldPoint, Holdings } from './holdings.ts'
import type { ClusterIdentity } from './open-ledger.ts'
import { openBackupStore } from './restore/open-store.ts'
import { PointRequests } from './restore/point-requests.ts'
import { listPoints, type PointListing } from './restore/points.ts'
import { StepServer } from './step-server.ts'
import { beginRestore } from './topic-restores.ts'

export class Backups {
  readonly store: BackupStore
  readonly guard: WriterGuard
  readonly leader: BackupLeader
  readonly holdings: Holdings
  /** Receives the objects that a verification on request has found unreadable. */
  onDamageFound: ((faults: ReadonlyMap<string, ObjectFault>) => Promise<void>) | null = null
  readonly #services: StoreServices
  readonly #identity: ClusterIdentity
  readonly #steps: StepServer
  readonly #points: PointRequests

  constructor(services: StoreServices, metrics: MetricsRegistry, identity: ClusterIdentity) {
    const { objectStore, backupKey } = services.config
    if (objectStore === null) throw new Error('Backups need object.store.url')
    this.#services = services
    this.store = openBackupStore(services.world, objectStore, backupKey)
    this.#identity = identity
    this.guard = new WriterGuard(services, this.store, identity.history)
    this.#points = new PointRequests(services, this.store, () => this.#list())
    this.#steps = new StepServer(services, this.store, metrics)
    this.leader = new BackupLeader(services, this.store, this.#steps, identity, this.guard)
    this.holdings = new Holdings(services, this.store, this.leader)
  }

  start(): void {
    void this.guard.run()
    void this.leader.run()
  }

  close(): void {
    this.guard.close()
    this.leader.close()
    this.#steps.close()
  }

  /** Never rejects. */
  step(request: StepRequest): Promise<Partial<StepResponse>> {
    return this.#steps.execute(request).catch(failureResponse)
  }

  /** Never rejects. */
  serve(request: BackupRequest): Promise<Partial<BackupResponse>> {
    return this.#execute(request).catch(failureResponse)
  }

  async #execute(request: BackupRequest): Promise<Partial<BackupResponse>> {
    switch (request.action) {
      case backupAction.list:
        return await this.#list()
      case backupAction.verify:
        return await this.#verify(request)
      case backupAction.create:
        return this.#create(request)
      case backupAction.restoreTopic:
        return await this.#restoreTopic(request)
      default:
        throw new BackupError(errorCode.INVALID_REQUEST, `The action ${request.action} is unknown`)
    }
  }

  /** The points of this cluster and of its predecessors. Another cluster's records are not for this one's operators to read. */
  async #list(): Promise<PointListing> {
    const { backupId, earlierIds, expired } = backupStateOf(this.#services.quorum.image)
    const listing = await listPoints(this.store, [...earlierIds, backupId ?? ''])
    const retained = listing.points.filter((point) => !isExpired(expired, point.backupId, point))
    return {
      ...listing,
      points: retained.map((point) =>
        this.#withDamage({ ...point, backupRole: point.backupId === backupId ? 'current' : 'earlier' }),
      ),
    }
  }

  #withDamage<Point extends HeldPoint>(point: Point): Point & { readonly isDamaged: boolean } {
    return {
      ...point,
      isDamaged: includesPoint(bucketEntry(this.#services.quorum.image, 'damage')?.points, point),
    }
  }

  async #verify(request: BackupRequest): Promise<Partial<BackupResponse>> {
    const step = await this.#points.verify(request)
    const unreadable = step.losses.filter(({ cause }) => cause !== UNDECIDED)
    await this.onDamageFound?.(
      new Map(unreadable.map(({ objectKey, cause }) => [objectKey, cause as ObjectFault])),
    )

    // An older client knows no list of losses, and would report success.
    const [loss] = step.losses
    if (loss !== undefined && !request.acceptsLoss)
      throw new BackupError(errorCode.CORRUPT_MESSAGE, loss.reason)
    return step
  }

  #create({ cursor }: BackupRequest): Partial<BackupResponse> {
    const { sequence, point } = this.leader.requestPoint(Math.max(0, cursor))
    const backupId = backupStateOf(this.#services.quorum.image).backupId ?? ''
    const { clusterId } = this.#identity
    return {
      nextCursor: sequence,
      points:
        point === undefined
          ? []
          : [this.#withDamage({ ...point, backupId, clusterId, backupRole: 'current' })],
    }
  }

  async #restoreTopic(request: BackupRequest): Promise<Partial<BackupResponse>> {
    const { opened, source, saved, warnings } = await this.#points.openTopic(request)
    await this.leader.submit((session) => beginRestore(session, opened, source, request))
    const staleness = stalenessOf(opened.manifest.partitions.filter(({ topicId }) => topicId === source.id))
    return { points: [{ ...opened.point, ...staleness }], ...saved, warnings }
  }
}
