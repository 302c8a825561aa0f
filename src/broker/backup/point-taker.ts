/** Has the brokers upload their logs and cut them, and assembles the manifest of a restore point. */

import { nameMatcher } from '../../common/config/name-patterns.ts'
import { bestEffort } from '../../common/errors.ts'
import { listFirst } from '../../common/list-first.ts'
import { partitionKey } from '../../common/partitions.ts'
import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import {
  cutPhase,
  hasOutdatedTier,
  isCutValid,
  isExcluded,
  offlinePartitions,
} from '../../coordination/backup/cut.ts'
import { pointRecords } from '../../coordination/backup/point-metadata.ts'
import { savedRetentionRecords } from '../../coordination/backup/saved-retention.ts'
import { isStale, staleCopy, stalenessOf } from '../../coordination/backup/stale-copies.ts'
import { isComplete } from '../../coordination/backup/upload-plan.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { unfencedBrokerIds } from '../../coordination/metadata/image/image.ts'
import { encodeAtLevel } from '../../coordination/metadata/record-versions.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import { tierStateOf } from '../../coordination/tiering/tier-state.ts'
import { type PartitionReport, stepAction, type UploadRequest } from '../../protocol/extensions/backup.ts'
import { AS_OF_POINT, type PartitionCopy } from '../../protocol/stored/backup.ts'
import { randomUuid } from '../../runtime/random.ts'
import { UnreadableObject } from '../../storage/object-store/blocks.ts'
import { RetryableBackupError } from '../object-store/errors.ts'
import type { Ledger, LedgerEnvironment, NewPoint } from './ledger.ts'
import { emptyReport } from './local-cut.ts'
import type { Step, StepClient } from './step-client.ts'

/** Keeps a request within what a broker decodes without delaying others. */
const UPLOADS_PER_REQUEST_MAX = 10_000
/** An election or a restart is usually over within this time, and is not worth a partial point. */
const OFFLINE_GRACE_MS = 5_000
/** After a failed read, a partition's copy is only appended to, and only for points, for this long. */
const APPEND_ONLY_MS = 600_000
const LOGGED_NAMES_MAX = 10

interface Led {
  readonly topicId: string
  readonly partition: number
  readonly leader: number
  readonly isExcluded: boolean
  /** Whether a point is complete without it. An offline transaction coordinator may have sent only some markers of a commit. */
  readonly isOptional: boolean
}

export interface Clients {
  /** For requests that do no I/O. */
  readonly quick: StepClient
  readonly slow: StepClient
}

export class PointTaker {
  /** An estimate of what the brokers have not uploaded. */
  pendingBytes = 0
  /** The time over which the brokers spread each upload. */
  spreadMs = 0
  readonly #env: LedgerEnvironment
  readonly #ledger: Ledger
  readonly #clients: Clients
  /** The partitions that have not reached their high watermarks in this pass, by `partitionKey`. */
  #behind = new Map<string, Led>()
  /** When the last read of a partition failed, by `partitionKey`. */
  readonly #failedReadMs = new Map<string, number>()
  /** Since when every attempt has found a partition without a leader. */
  #offlineSinceMs: number | null = null
  #loggedStale = ''

  constructor(env: LedgerEnvironment, ledger: Ledger, clients: Clients) {
    this.#env = env
    this.#ledger = ledger
    this.#clients = clients
  }

  /** Uploads a bounded amount. Returns true when so little is left that a cut would be uploaded soon. */
  async catchUp(): Promise<boolean> {
    if (this.#behind.size === 0)
      this.#behind = this.#included(this.#partitionsOf(this.#env.services.quorum.image))
    for (const [key, failedMs] of this.#failedReadMs) {
      if (this.#env.services.world.clock.monotonicMs() - failedMs > APPEND_ONLY_MS)
        this.#failedReadMs.delete(key)
      else this.#behind.delete(key)
    }

    try {
      await this.#upload(this.#behind, '')
    } catch (error) {
      // The leaders may have changed.
      this.#behind.clear()
      throw error
    }
    return this.#behind.size === 0
  }

  async take(isRequested: boolean): Promise<NewPoint> {
    const { services, store, term } = this.#env
    const { quorum, world } = services
    this.#checkOfflineGrace()

    const timeMs = world.clock.wallMs()
    const cutId = randomUuid(world.random)
    const before = quorum.image
    const brokerIds = unfencedBrokerIds(quorum.image)
    const toAll = (step: Step): [number, Step][] => brokerIds.map((id) => [id, { ...step, cutId }])
    try {
      const cut = await this.#cut(toAll, before)
      await term.commit({})
      const { image } = quorum
      if (!isCutValid(before, image, cut) || hasOutdatedTier(before, cut))
        throw new RetryableBackupError('A leader changed or was not ready while the logs were being cut')

      const all = this.#partitionsOf(image)
      const pending = this.#included(all)
      const stale = all.filter(({ leader }) => leader < 0)
      while (pending.size > 0) stale.push(...(await this.#upload(pending, cutId)))

      const staleCopies = await this.#fetchStaleCopies(stale, image)
      const partitions = all.map((led) => staleCopies.get(partitionKey(led)) ?? this.#copyAt(led, cut))
      this.#logStale(partitions, image)
      const { records, omitsCredentials } = pointRecords(image, store.cipher !== null)
      const retention = savedRetentionRecords(image, this.#env.services.config)
      const metadata = [...records, ...retention].map((record) => encodeAtLevel(record, image.features))
      return {
        id: `${new Date(timeMs).toISOString().replace(/[:-]|\.\d+/g, '')}-${world.random.bytes(3).toString('hex')}`,
        timeMs,
        isRequested,
        ...stalenessOf(partitions),
        manifest: { metadata, omitsCredentials, partitions },
      }
    } finally {
      // A broker that misses this gives up the cut by itself.
      await bestEffort(this.#clients.quick.sendEach(toAll({ action: stepAction.finish })))
    }
  }

  #checkOfflineGrace(): void {
    const { quorum, world } = this.#env.services
    const nowMs = world.clock.monotonicMs()
    const isOffline = this.#partitionsOf(quorum.image).some(
      ({ leader, isOptional }) => leader < 0 && !isOptional,
    )
    this.#offlineSinceMs = isOffline ? (this.#offlineSinceMs ?? nowMs) : null
    if (this.#offlineSinceMs !== null && nowMs - this.#offlineSinceMs < OFFLINE_GRACE_MS)
      throw new RetryableBackupError('A partition has no leader')
  }

  async #cut(
    toAll: (step: Step) => [number, Step][],
    before: MetadataImage,
  ): Promise<Map<string, PartitionReport>> {
    const { quick } = this.#clients
    const cut = new Map<string, PartitionReport>()
    await quick.sendEach(toAll({ action: stepAction.hold, offline: offlinePartitions(before) }))
    for (const phase of Object.values(cutPhase))
      await quick.sendEach(toAll({ action: stepAction.cut, phase }), ({ partitions }) => {
        for (const report of partitions) cut.set(partitionKey(report), report)
      })
    await quick.sendEach(toAll({ action: stepAction.release }))
    return cut
  }

  /** Sends one request to each leader, and removes the partitions that need no further one. Returns the unreadable ones. */
  async #upload(pending: Map<string, Led>, cutId: string): Promise<Led[]> {
    const ledger = this.#ledger
    const byLeader = Map.groupBy(pending.values(), ({ leader }) => leader)
    const steps = new Map<number, Step>()
    for (const [leader, all] of byLeader) {
      const led = leader < 0 ? all : all.slice(0, UPLOADS_PER_REQUEST_MAX)
      for (const one of led) pending.delete(partitionKey(one))
      if (leader < 0) continue
      const uploads = led.map((one) => this.#uploadRequest(one))
      const { backupId, catalogKey } = ledger
      steps.set(leader, {
        action: stepAction.upload,
        cutId,
        backupId,
        catalogKey,
        uploads,
        spreadMs: this.spreadMs,
      })
    }

    const unreadable: Led[] = []
    this.pendingBytes = 0
    await this.#clients.slow.sendEach(steps, ({ partitions, pendingBytes }, leader) => {
      this.pendingBytes += pendingBytes
      for (const report of partitions) {
        const { topicId, partition } = report
        const led = { topicId, partition, leader, isExcluded: false, isOptional: false }
        const outcome = this.#onUploaded(report)
        if (outcome === 'pending') pending.set(partitionKey(led), led)
        if (outcome === 'unreadable') unreadable.push(led)
      }
      // An earlier copy may end at the cut by chance, without the leader having compared it with its log.
      if (cutId !== '' && partitions.length !== steps.get(leader)?.uploads?.length)
        throw new RetryableBackupError('A leader changed before its partition was uploaded')
    })
    return unreadable
  }

  #uploadRequest(led: Led): UploadRequest {
    const request = this.#ledger.uploadRequest(led.topicId, led.partition)
    if (!this.#failedReadMs.has(partitionKey(led))) return request
    // The copy may have the records that the log has lost, so neither a merge nor its size may replace it.
    return { ...request, mergeOffset: request.endOffset, sizeBytes: 0 }
  }

  #onUploaded(report: PartitionReport): 'done' | 'pending' | 'unreadable' {
    const ledger = this.#ledger
    ledger.onUploaded(report)
    if (!report.isUnreadable) return report.isDone ? 'done' : 'pending'

    const key = partitionKey(report)
    const wasAppendOnly = this.#failedReadMs.has(key)
    this.#failedReadMs.set(key, this.#env.services.world.clock.monotonicMs())
    ledger.abandonReplacement(key)
    return wasAppendOnly ? 'unreadable' : 'pending'
  }

  /** By `partitionKey`. */
  async #fetchStaleCopies(stale: readonly Led[], image: MetadataImage): Promise<Map<string, PartitionCopy>> {
    const ledger = this.#ledger
    const copies = new Map<string, PartitionCopy>()
    if (stale.length === 0) return copies

    const previous = await this.#fetchNewestCopies()
    for (const led of stale) {
      const { topicId, partition } = led
      const key = partitionKey(led)
      const tier = tierStateOf(image, topicId, partition)
      ledger.abandonReplacement(key)
      const copy = staleCopy({ ...led, uploaded: ledger.copyOf(key), previous: previous.get(key), tier })
      if (!isComplete(copy.extents, copy.startOffset, copy.endOffset))
        throw new Error(`The copy of partition ${key} has a gap`)
      copies.set(key, led.isOptional ? { ...copy, asOfMs: AS_OF_POINT } : copy)

      // The ledger must also drop what tiered storage has taken over, because a pack never returns to the manifests.
      const { purgeStamp } = ledger.uploadRequest(topicId, partition)
      const report = emptyReport(topicId, partition, -1, copy.endOffset)
      if (!led.isExcluded) ledger.onUploaded({ ...report, startOffset: copy.startOffset, purgeStamp })
    }
    return copies
  }

  /** The copies of the newest point, each with its time. They are read from the bucket, so their ages survive a failover. */
  async #fetchNewestCopies(): Promise<Map<string, PartitionCopy>> {
    const { backupId, catalog } = this.#ledger
    const point = catalog.points.at(-1)
    if (point === undefined) return new Map()

    try {
      const { partitions } = await this.#env.store.readManifest(backupId, point.manifestId)
      return new Map(
        partitions.map((copy) => [
          partitionKey(copy),
          isStale(copy) ? copy : { ...copy, asOfMs: point.timeMs },
        ]),
      )
    } catch (error) {
      // Only the ages are lost.
      if (error instanceof UnreadableObject) return new Map()
      throw error
    }
  }

  #logStale(copies: readonly PartitionCopy[], { topics }: MetadataImage): void {
    const names = copies
      .filter(isStale)
      .map(({ topicId, partition }) => `${topics.get(topicId)?.name}-${partition}`)
    const text = listFirst(names, LOGGED_NAMES_MAX)
    if (text === this.#loggedStale) return

    const { log } = this.#env.services.world
    this.#loggedStale = text
    if (text === '') log.info('Restore points are complete again')
    else
      log.warn(
        `Restore points are partial. They keep the last copies of these offline or unreadable partitions: ${text}`,
      )
  }

  #copyAt({ topicId, partition, isExcluded }: Led, cut: ReadonlyMap<string, PartitionReport>): PartitionCopy {
    const key = partitionKey({ topicId, partition })
    const { endOffset, tier } = cut.get(key) as PartitionReport
    if (isExcluded)
      return {
        topicId,
        partition,
        startOffset: endOffset,
        endOffset,
        isExcluded,
        tier: null,
        extents: [],
        renewedMs: 0,
        asOfMs: AS_OF_POINT,
      }

    const copy = this.#ledger.copyOf(key)
    if (copy?.endOffset !== endOffset || !isComplete(copy.extents, copy.startOffset, endOffset))
      throw new Error(`The uploads of partition ${key} do not reach its cut at offset ${endOffset}`)
    return { ...copy, tier }
  }

  #partitionsOf(image: MetadataImage): Led[] {
    const matches = nameMatcher(this.#env.services.settings.list('backup.exclude.topics'))
    const restoring = backupStateOf(image).restores.map(({ topicId }) => topicId)
    return [...image.topics.values()]
      .filter(({ id }) => !restoring.includes(id))
      .flatMap(({ id: topicId, name, partitions }) => {
        const excluded = isExcluded(name, matches)
        return Array.from(partitions, ([partition, { leader }]) => ({
          topicId,
          partition,
          leader,
          isExcluded: excluded,
          isOptional: excluded && !isInternalTopic(name),
        }))
      })
  }

  /** The ledger forgets all others. */
  #included(partitions: readonly Led[]): Map<string, Led> {
    const included = new Map(
      partitions.filter((one) => !one.isExcluded).map((one) => [partitionKey(one), one]),
    )
    this.#ledger.retainOnly(new Set(included.keys()))
    return included
  }
}
