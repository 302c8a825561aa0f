/**
 * The transaction coordinators of this broker: one for each `__transaction_state` partition that it leads.
 *
 * They run at every level of `transaction.version`, so that transactions left open by Kafka are resolved. At level 0 no
 * new transaction can begin.
 */

import { TRANSACTION_FEATURE } from '../../../coordination/metadata/features.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import {
  errorReply,
  type TransactionReply,
  type TransactionsContext,
} from '../../../coordination/transactions/decision.ts'
import { membership } from '../../../coordination/transactions/partition-set.ts'
import type {
  EndTransactionCommand,
  InitProducerIdCommand,
} from '../../../coordination/transactions/request.ts'
import {
  EPOCH_BUMP_VERSION,
  mayNeedProducerId,
  NO_PRODUCER_ID,
} from '../../../coordination/transactions/state.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { limits } from '../../../runtime/limits.ts'
import type { MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import type { ProducerIdManager } from '../../controller/broker-side/producer-id-manager.ts'
import { CoordinatorRegistry, type CoordinatorServices } from '../runtime/coordinator-registry.ts'
import {
  type AddPartitionsEntry,
  FIRST_BATCHED_VERSION,
  invalidPartitionResults,
  type TopicResults,
  TRANSACTIONS_TOPIC,
  topicResults,
} from './add-partitions.ts'
import { CommitHold } from './commit-hold.ts'
import { MarkerSender, type MarkerSenderServices } from './marker-sender.ts'
import { PartitionVerifier } from './partition-verifier.ts'
import { registerTransactionMetrics, type TransactionMetricsServices } from './transaction-metrics.ts'
import { type TransactionTypes, transactionStateMachine } from './transaction-state-machine.ts'

/** How long a transactional request waits for its record to replicate. */
const TRANSACTION_COMMIT_TIMEOUT_MS = 5_000

export const TRANSACTIONS_DISABLED =
  'Transactions are disabled because transaction.version is 0. Once all nodes run this version, enable them with `sluice cluster upgrade`.'

type Services = CoordinatorServices &
  MarkerSenderServices &
  TransactionMetricsServices & { readonly producerIds: Pick<ProducerIdManager, 'next'> }

/** A command without the fields that this class fills in. */
type ClientFields<Command> = Omit<Command, 'token' | 'newProducerId'>

export class TransactionCoordinators extends CoordinatorRegistry<TransactionTypes> {
  readonly verifier: PartitionVerifier
  readonly commitHold = new CommitHold(
    () => this.all(),
    (id) => this.#markers.partitionsAwaitingMarker(id),
  )
  readonly #services: () => Services
  readonly #markers: MarkerSender
  #disabledWarningMs = Number.NEGATIVE_INFINITY

  constructor(services: () => Services, metrics: MetricsRegistry) {
    const markers = new MarkerSender(services)
    super(services, {
      topic: TRANSACTIONS_TOPIC,
      machine: transactionStateMachine(
        (command) => transactionsContext(services(), command?.type === 'expire-ids'),
        (effect, host) => {
          if (effect.committed) this.commitHold.commitCount++
          markers.send(effect, host)
        },
      ),
      commitTimeoutMs: () => TRANSACTION_COMMIT_TIMEOUT_MS,
      periodic: {
        event: { type: 'expire-ids', from: '' },
        intervalMs: () =>
          services().settings.number('transaction.remove.expired.transaction.cleanup.interval.ms'),
      },
    })
    this.#services = services
    this.#markers = markers
    this.verifier = new PartitionVerifier(services, metrics, (entry) =>
      this.addPartitions(entry, FIRST_BATCHED_VERSION),
    )
    registerTransactionMetrics(metrics, services, this, markers)
  }

  /** Whether new transactions may begin. If not, logs how to enable them. */
  checkEnabled(): boolean {
    const { quorum, world } = this.#services()
    if (featureLevel(quorum.image) > 0) return true
    const nowMs = world.clock.monotonicMs()
    if (nowMs - this.#disabledWarningMs >= limits.disabledFeatureWarningIntervalMs) {
      this.#disabledWarningMs = nowMs
      world.log.warn(`Rejected a transactional client. ${TRANSACTIONS_DISABLED}`)
    }
    return false
  }

  /** Passes InitProducerId or EndTxn to the coordinator, with an unused producer id if it may need one. */
  async submit(
    command: ClientFields<InitProducerIdCommand> | ClientFields<EndTransactionCommand>,
  ): Promise<TransactionReply> {
    const coordinator = this.of(command.transactionalId)
    if (typeof coordinator === 'number') return errorReply({ token: 0 }, coordinator)
    let newProducerId = NO_PRODUCER_ID
    if (coordinator.phase === 'serving' && mayNeedProducerId(coordinator.state, command.transactionalId)) {
      const outcome = await this.#services().producerIds.next()
      if ('producerId' in outcome) newProducerId = outcome.producerId
    }

    const isCommit = command.type === 'end-transaction' && command.committed
    while (isCommit && this.commitHold.released !== null) await this.commitHold.released
    return new Promise((resolve) =>
      coordinator.request((token) => ({ ...command, token, newProducerId }), resolve),
    )
  }

  addPartitions(entry: AddPartitionsEntry, apiVersion: number): Promise<TopicResults> {
    const invalid = invalidPartitionResults(this.#services().quorum.image, entry, apiVersion)
    if (invalid !== null) return Promise.resolve(invalid)
    const { topics, ...producer } = entry
    const partitions = topics.map(({ name, partitions }) => ({ topic: name, partitionIds: partitions }))
    const transactionVersion = apiVersion >= FIRST_BATCHED_VERSION ? EPOCH_BUMP_VERSION : 0
    return new Promise((resolve) =>
      this.request(
        entry.transactionalId,
        (token) => ({ type: 'add-partitions', token, ...producer, partitions, transactionVersion }),
        (reply) => {
          const isUnverified = membership(reply.unverified)
          resolve(
            topicResults(topics, (topic, partition) =>
              isUnverified(topic, partition) ? errorCode.TRANSACTION_ABORTABLE : reply.errorCode,
            ),
          )
        },
      ),
    )
  }

  override follow(image: MetadataImage): void {
    super.follow(image)
    this.#markers.channel.follow(image)
    this.verifier.channel.follow(image)
  }

  override close(): void {
    super.close()
    this.#markers.channel.close()
    this.verifier.channel.close()
  }
}

function featureLevel(image: MetadataImage): number {
  return image.features.get(TRANSACTION_FEATURE) ?? 0
}

function transactionsContext(
  { world, settings, quorum }: CoordinatorServices,
  isExpiry: boolean,
): TransactionsContext {
  return {
    nowMs: (isExpiry ? world.calendar : world.clock).wallMs(),
    featureLevel: featureLevel(quorum.image),
    timeoutMsMax: settings.number('transaction.max.timeout.ms'),
    idExpirationMs: settings.number('transactional.id.expiration.ms'),
  }
}
