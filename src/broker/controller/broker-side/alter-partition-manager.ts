/**
 * Sends this broker's ISR proposals to the active controller as AlterPartition requests.
 *
 * The proposals of one event loop turn share a request, and one request is in flight at a time. A proposal is
 * retried until its outcome is known. An accepted one arrives with the metadata, and only a definite
 * rejection is reported to the leader.
 */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { errorCode } from '../../../protocol/errors.ts'
import {
  type AlterPartitionRequest,
  type AlterPartitionResponseInput,
  alterPartition,
} from '../../../protocol/messages/alter-partition.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import type { IsrProposal, PartitionController } from '../../partitions/partition-controller.ts'
import { alterPartitionCommand } from '../commands/alter-partition-command.ts'
import { HAND_OVER, writeLostReplicas } from '../commands/broker-tags.ts'
import type { Controller } from '../controller.ts'
import { RetryBackoff } from './retry-backoff.ts'

/**
 * With these codes the outcome arrives with the metadata. A stale partition epoch is not a rejection: an
 * earlier attempt of the same proposal may have succeeded and lost its response.
 */
const SETTLED_BY_METADATA: ReadonlySet<number> = new Set([
  0,
  errorCode.NEW_LEADER_ELECTED,
  errorCode.FENCED_LEADER_EPOCH,
  errorCode.INVALID_UPDATE_VERSION,
])

const RETRY_MS = 50

type Resignation = Parameters<PartitionController['resign']>[0]

export interface IsrProposalsDependencies {
  readonly controller: Pick<Controller, 'call'>
  readonly brokerId: number
  readonly image: () => MetadataImage
  /** -1 until this broker is registered. */
  readonly brokerEpoch: () => bigint
  readonly clock: Clock
  readonly log: Log
  readonly onProposed?: (proposal: IsrProposal) => void
}

export class AlterPartitionManager implements PartitionController {
  readonly #dependencies: IsrProposalsDependencies
  /** The latest unsent proposal of each partition. */
  readonly #unsent = new Map<string, IsrProposal>()
  /** The proposals of the request in flight; null if there is none. */
  #inFlight: ReadonlyMap<string, IsrProposal> | null = null
  readonly #backoff = new RetryBackoff()
  #scheduled = false
  #closed = false

  constructor(dependencies: IsrProposalsDependencies) {
    this.#dependencies = dependencies
  }

  proposeIsr(proposal: IsrProposal): void {
    this.#dependencies.onProposed?.(proposal)
    this.#unsent.set(keyOf(proposal.topicId, proposal.partition), proposal)
    this.#schedule()
  }

  /** The old controller may be frozen, so resend the request in flight and ignore its response. */
  onControllerChanged(): void {
    if (this.#inFlight === null) return
    const batch = [...this.#inFlight.values()]
    this.#inFlight = null
    this.#requeue(batch)
    this.#schedule()
  }

  /**
   * Removes this broker from the ISR of a partition it cannot serve. If it is the leader, that triggers an
   * election.
   */
  resign({ topic, topicId, partition, leaderEpoch, reason }: Resignation): void {
    const { brokerId, image, log } = this.#dependencies
    // A pending proposal goes first. The caller repeats this call until the partition changes.
    const key = keyOf(topicId, partition)
    if (this.#unsent.has(key) || this.#inFlight?.has(key) === true) return
    const known = image().topics.get(topicId)?.partitions.get(partition)
    if (known === undefined || !known.isr.includes(brokerId) || known.leaderEpoch !== leaderEpoch) return
    const leads = known.leader === brokerId
    log.error(
      leads ? `Resigning as leader of ${topic}-${partition}` : `Leaving the ISR of ${topic}-${partition}`,
      {
        topic,
        partition,
        reason,
      },
    )
    const inSync = known.isr.filter((id) => id !== brokerId)
    // Eligible leader replicas also have every committed record (KIP-966).
    const others = inSync.length > 0 ? inSync : known.eligibleLeaderReplicas.filter((id) => this.#isAlive(id))
    const isr = others.map((id) => ({ brokerId: id, brokerEpoch: image().brokers.get(id)?.epoch ?? -1n }))
    const onRejected = (code: number): void =>
      log.error(`The controller refused to remove this broker from the ISR of ${topic}-${partition}`, {
        topic,
        partition,
        code,
      })
    const { partitionEpoch } = known
    this.proposeIsr({ topic, topicId, partition, leaderEpoch, partitionEpoch, isr, lost: [], onRejected })
  }

  #isAlive(id: number): boolean {
    const { brokerId, image } = this.#dependencies
    return id !== brokerId && image().brokers.get(id)?.fenced === false
  }

  close(): void {
    this.#closed = true
    this.#unsent.clear()
  }

  #schedule(): void {
    if (this.#scheduled || this.#inFlight !== null || this.#closed) return
    this.#scheduled = true
    this.#dependencies.clock.endOfTurn(() => {
      this.#scheduled = false
      void this.#send()
    })
  }

  async #send(): Promise<void> {
    if (this.#inFlight !== null || this.#unsent.size === 0 || this.#closed) return
    const sent = new Map(this.#unsent)
    const batch = [...sent.values()]
    this.#inFlight = sent
    this.#unsent.clear()
    const { controller, log } = this.#dependencies
    try {
      const reply = await controller.call(
        alterPartitionCommand,
        alterPartition.versions.max,
        this.#buildRequest(batch),
      )
      if (this.#inFlight !== sent) return
      this.#backoff.onResponse(reply.errorCode)
      this.#onResponse(batch, reply)
    } catch (error) {
      if (this.#inFlight !== sent) return
      log.error('AlterPartition request failed; retrying', { reason: String(error) })
      this.#requeue(batch)
    }
    this.#inFlight = null
    if (this.#unsent.size > 0)
      this.#dependencies.clock.schedule(this.#backoff.delayMs(RETRY_MS), () => this.#schedule())
  }

  #buildRequest(batch: readonly IsrProposal[]): AlterPartitionRequest {
    return {
      brokerId: this.#dependencies.brokerId,
      brokerEpoch: this.#dependencies.brokerEpoch(),
      topics: [...Map.groupBy(batch, ({ topicId }) => topicId)].map(([topicId, ofTopic]) => ({
        topicId,
        partitions: ofTopic.map(
          ({ partition, leaderEpoch, partitionEpoch, isr, lost, isHandOver, leaderRecoveryState = 0 }) => ({
            partitionIndex: partition,
            leaderEpoch,
            newIsr: [],
            newIsrWithEpochs: isr,
            leaderRecoveryState,
            partitionEpoch,
            _unknownTaggedFields: isHandOver ? [HAND_OVER] : writeLostReplicas(lost),
          }),
        ),
      })),
    }
  }

  #onResponse(batch: readonly IsrProposal[], reply: AlterPartitionResponseInput): void {
    // The broker is re-registering or no controller responded, so the proposals were not applied or their
    // outcome is unknown.
    if (reply.errorCode !== 0) {
      this.#requeue(batch)
      return
    }
    const codes = new Map<string, number>()
    for (const { topicId, partitions } of reply.topics)
      for (const { partitionIndex, errorCode: code } of partitions)
        codes.set(keyOf(topicId, partitionIndex), code)
    for (const proposal of batch) {
      const code = codes.get(keyOf(proposal.topicId, proposal.partition)) ?? errorCode.UNKNOWN_SERVER_ERROR
      if (code === errorCode.NOT_CONTROLLER) this.#requeue([proposal])
      else if (!SETTLED_BY_METADATA.has(code)) proposal.onRejected(code)
    }
  }

  #requeue(batch: readonly IsrProposal[]): void {
    for (const proposal of batch) {
      const key = keyOf(proposal.topicId, proposal.partition)
      if (!this.#unsent.has(key)) this.#unsent.set(key, proposal)
    }
  }
}

function keyOf(topicId: string, partition: number): string {
  return `${topicId}\0${partition}`
}
