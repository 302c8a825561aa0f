/** Has the brokers upload their logs and cut them, and assembles the manifest of a restore point. */

import { bestEffort } from '../../common/errors.ts'
import { nameMatcher } from '../../common/name-patterns.ts'
import { backupStateOf } from '../../coordination/backup/backup-state.ts'
import {
  cutPhase,
  hasOutdatedTier,
  isCutValid,
  isExcluded,
  leaderlessCount,
  partitionKey,
} from '../../coordination/backup/cut.ts'
import { pointRecords } from '../../coordination/backup/point-metadata.ts'
import { isComplete } from '../../coordination/backup/upload-plan.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { encodeAtLevel } from '../../coordination/metadata/record-versions.ts'
import { type PartitionReport, stepAction } from '../../protocol/extensions/backup.ts'
import type { PartitionCopy } from '../../protocol/stored/backup.ts'
import { randomUuid } from '../../runtime/random.ts'
import { retryable } from '../object-store/errors.ts'
import { unfencedBrokerIds } from '../object-store/services.ts'
import type { Ledger, LedgerEnvironment, NewPoint } from './ledger.ts'
import type { Step, StepClient } from './step-client.ts'

/** Keeps a request within what a broker decodes without delaying others. */
const UPLOADS_PER_REQUEST_MAX = 10_000

interface Led {
  readonly topicId: string
  readonly partition: number
  readonly leader: number
  readonly isExcluded: boolean
}

export interface Clients {
  /** For requests that do no I/O. */
  readonly quick: StepClient
  readonly slow: StepClient
}

export class PointTaker {
  /** An estimate of what the brokers have not uploaded. */
  pendingBytes = 0
  readonly #env: LedgerEnvironment
  readonly #ledger: Ledger
  readonly #clients: Clients
  /** The partitions that have not reached their high watermarks in this pass, by `partitionKey`. */
  #behind = new Map<string, Led>()

  constructor(env: LedgerEnvironment, ledger: Ledger, clients: Clients) {
    this.#env = env
    this.#ledger = ledger
    this.#clients = clients
  }

  /** Uploads a bounded amount. Returns true when so little is left that a cut would be uploaded soon. */
  async catchUp(): Promise<boolean> {
    if (this.#behind.size === 0)
      this.#behind = this.#included(this.#partitionsOf(this.#env.services.quorum.image))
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
    const offline = leaderlessCount(quorum.image)
    if (offline > 0) throw new Error(`A point needs every partition, and ${offline} have no leader`)

    const timeMs = world.clock.wallMs()
    const cutId = randomUuid(world.random)
    const before = quorum.image
    const brokerIds = unfencedBrokerIds(quorum.image)
    const toAll = (step: Step): [number, Step][] => brokerIds.map((id) => [id, { ...step, cutId }])
    try {
      const cut = await this.#cut(toAll)
      await term.commit({})
      const { image } = quorum
      if (!isCutValid(image, cut) || hasOutdatedTier(before, cut))
        throw retryable('A leader changed or was not ready while the logs were being cut')

      const all = this.#partitionsOf(image)
      const pending = this.#included(all)
      while (pending.size > 0) await this.#upload(pending, cutId)

      const partitions = all.map((led) => this.#copyAt(led, cut))
      const { records, omitsCredentials } = pointRecords(image, store.cipher !== null)
      const metadata = records.map((record) => encodeAtLevel(record, image.features))
      return {
        id: `${new Date(timeMs).toISOString().replace(/[:-]|\.\d+/g, '')}-${world.random.bytes(3).toString('hex')}`,
        timeMs,
        isRequested,
        manifest: { metadata, omitsCredentials, partitions },
      }
    } finally {
      // A broker that misses this gives up the cut by itself.
      await bestEffort(this.#clients.quick.sendEach(toAll({ action: stepAction.finish })))
    }
  }

  async #cut(toAll: (step: Step) => [number, Step][]): Promise<Map<string, PartitionReport>> {
    const { quick } = this.#clients
    const cut = new Map<string, PartitionReport>()
    await quick.sendEach(toAll({ action: stepAction.hold }))
    for (const phase of Object.values(cutPhase))
      await quick.sendEach(toAll({ action: stepAction.cut, phase }), ({ partitions }) => {
        for (const report of partitions) cut.set(partitionKey(report), report)
      })
    await quick.sendEach(toAll({ action: stepAction.release }))
    return cut
  }

  /** Sends one request to each leader, and removes the partitions that need no further one. */
  async #upload(pending: Map<string, Led>, cutId: string): Promise<void> {
    const ledger = this.#ledger
    const byLeader = Map.groupBy(pending.values(), ({ leader }) => leader)
    const steps = new Map<number, Step>()
    for (const [leader, all] of byLeader) {
      const led = leader < 0 ? all : all.slice(0, UPLOADS_PER_REQUEST_MAX)
      for (const one of led) pending.delete(partitionKey(one))
      if (leader < 0) continue
      const uploads = led.map(({ topicId, partition }) => ledger.uploadRequest(topicId, partition))
      const { backupId, catalogKey } = ledger
      steps.set(leader, { action: stepAction.upload, cutId, backupId, catalogKey, uploads })
    }

    this.pendingBytes = 0
    await this.#clients.slow.sendEach(steps, ({ partitions, pendingBytes }, leader) => {
      this.pendingBytes += pendingBytes
      for (const report of partitions) {
        const { topicId, partition } = report
        ledger.onUploaded(report)
        if (!report.isDone)
          pending.set(partitionKey(report), { topicId, partition, leader, isExcluded: false })
      }
      // An earlier copy may end at the cut by chance, without the leader having compared it with its log.
      if (cutId !== '' && partitions.length !== steps.get(leader)?.uploads?.length)
        throw retryable('A leader changed before its partition was uploaded')
    })
  }

  #copyAt({ topicId, partition, isExcluded }: Led, cut: ReadonlyMap<string, PartitionReport>): PartitionCopy {
    const key = partitionKey({ topicId, partition })
    const { endOffset, tier } = cut.get(key) as PartitionReport
    if (isExcluded)
      return { topicId, partition, startOffset: endOffset, endOffset, isExcluded, tier: null, extents: [] }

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
