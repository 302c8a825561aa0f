/**
 * Runs the diagnosis on the active controller, and commits the impairments and hand-overs that follow from it.
 *
 * The controller gives way to another voter if its own disk is stalled, or if broken links leave it too few brokers.
 */
import { assert } from '../../common/assert.ts'
import type { BrokerReport } from '../../coordination/health/broker-report.ts'
import { Diagnosis } from '../../coordination/health/diagnosis.ts'
import { handOverRecords } from '../../coordination/health/hand-over.ts'
import {
  hasImpairment,
  type Impairments,
  impairmentRecords,
  impairmentsOf,
} from '../../coordination/health/impairments.ts'
import { healthLimits } from '../../coordination/health/limits.ts'
import type { NodeFacts } from '../../coordination/metadata/config-layers.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { Timer } from '../../runtime/clock.ts'
import type { World } from '../../runtime/world.ts'
import { logFailedDuty } from '../controller/active/failed-duty.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'

export interface HealthMonitorOptions {
  readonly quorum: ClusterQuorum
  readonly node: NodeFacts
  readonly world: Pick<World, 'clock' | 'log'>
  /** `disk.stall.timeout.ms` */
  readonly stallTimeoutMs: () => number
  /** See `SelfCheck.metadataStallMs`. */
  readonly metadataStallMs: () => number
}

export class HealthMonitor {
  readonly #options: HealthMonitorOptions
  /** Null unless this node is the active controller. */
  #diagnosis: Diagnosis | null = null
  #timer: Timer | null = null
  /** The latest image in which nothing was left to hand over. */
  #relieved: MetadataImage | null = null
  #isCommitting = false
  #isTransferring = false

  constructor(options: HealthMonitorOptions) {
    this.#options = options
    options.quorum.onLeadership({
      lead: () => {
        this.#diagnosis = new Diagnosis(options.stallTimeoutMs)
        this.#scheduleCheck(this.#diagnosis)
      },
      resign: () => {
        this.#diagnosis = null
        this.#timer?.cancel()
      },
    })
  }

  onReport(brokerId: number, brokerEpoch: bigint, report: BrokerReport): void {
    this.#diagnosis?.onReport(brokerId, brokerEpoch, report)
  }

  #scheduleCheck(diagnosis: Diagnosis): void {
    this.#timer = this.#options.world.clock.schedule(healthLimits.checkIntervalMs, () => {
      this.#scheduleCheck(diagnosis)
      this.#check(diagnosis)
    })
  }

  #check(diagnosis: Diagnosis): void {
    assert(diagnosis === this.#diagnosis, 'a diagnosis ends with the leadership that began it')
    const { quorum, node, metadataStallMs } = this.#options
    const { image, status } = quorum
    const replicas = [...status.voters, ...status.observers]
    const found = diagnosis.check(image, {
      highWatermark: status.highWatermark,
      // A voter that has a new disk replicates as an observer, under the same id.
      syncedOffsetOf: (nodeId) =>
        Math.max(-1, ...replicas.filter(({ id }) => id === nodeId).map(({ logEndOffset }) => logEndOffset)),
    })

    const stallMs = metadataStallMs()
    const self = { id: node.nodeId, callers: quorum.callerIds }
    const successor = diagnosis.betterController(
      image,
      self,
      status.voters.map(({ id }) => id),
    )
    if (stallMs > 0 && diagnosis.hasSettled && diagnosis.isOutlier(node.nodeId, stallMs))
      void this.#transfer(null, 'the metadata log is on a stalled disk')
    else if (successor !== null)
      void this.#transfer(
        successor,
        `node ${successor} is in contact with a voter that cannot reach this node`,
      )

    const mayHaveWork = found.size > 0 && image !== this.#relieved
    if (mayHaveWork || impairmentRecords(image, found).length > 0) void this.#commit(image, found)
  }

  async #transfer(to: number | null, reason: string): Promise<void> {
    if (this.#isTransferring) return
    const { quorum, world } = this.#options
    this.#isTransferring = true
    await quorum.transferLeadership(to)
    this.#isTransferring = false
    if (!quorum.isActive) world.log.warn(`Handed over the role of active controller: ${reason}`)
  }

  async #commit(checked: MetadataImage, wanted: Impairments): Promise<void> {
    if (this.#isCommitting) return
    const { quorum, node, world } = this.#options
    this.#isCommitting = true
    try {
      await quorum.submit((image) => {
        // A broker may have restarted in a change that was not yet committed at the check.
        const isSameIncarnation = (id: number): boolean =>
          image.brokers.get(id)?.epoch === checked.brokers.get(id)?.epoch
        const records = handOverRecords(
          image,
          new Map([...wanted].filter(([id]) => isSameIncarnation(id))),
          node,
        )
        if (records.length === 0) this.#relieved = image
        return { records, reply: null }
      })
      this.#logChanges(impairmentsOf(checked), wanted)
    } catch (error) {
      logFailedDuty(world.log, 'Failed to hand over the work of impaired brokers; retrying', error)
    } finally {
      this.#isCommitting = false
    }
  }

  #logChanges(before: Impairments, after: Impairments): void {
    const { log } = this.#options.world
    for (const [broker, impairments] of after)
      for (const { cause, message } of impairments)
        if (!hasImpairment(before, broker, cause))
          log.warn(`Broker ${broker} is impaired: ${message}`, { broker, cause })
    for (const [broker, impairments] of before)
      for (const { cause } of impairments)
        if (!hasImpairment(after, broker, cause))
          log.info(`Broker ${broker} has recovered from ${cause}`, { broker, cause })
  }
}
