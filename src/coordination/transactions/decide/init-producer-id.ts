/**
 * InitProducerId for a transactional id: fences earlier producer instances and returns a new epoch (KIP-98, KIP-360).
 *
 * An ongoing transaction is aborted first, and the request waits for its markers.
 */
import { errorCode } from '../../../protocol/errors.ts'
import { abortAndFence } from '../completion.ts'
import { accept, park, reject, type TransactionDraft, transition } from '../draft.ts'
import { noPartitions } from '../partition-set.ts'
import type { InitProducerIdCommand } from '../request.ts'
import {
  isEpochExhausted,
  isPrepared,
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  PRODUCER_EPOCH_MAX,
  type TransactionMetadata,
} from '../state.ts'

type Producer = Pick<TransactionMetadata, 'producerId' | 'producerEpoch' | 'lastProducerEpoch'>

/**
 * The producer instance that sent the request. `retry` is the current instance after it has missed the latest epoch
 * bump.
 */
type Sender = 'new-instance' | 'current' | 'retry' | 'fenced'

export function decideInitProducerId(draft: TransactionDraft, request: InitProducerIdCommand): void {
  const { transaction, context } = draft
  if (context.featureLevel === 0) reject(draft, request, errorCode.UNSUPPORTED_VERSION)
  else if (request.timeoutMs <= 0 || request.timeoutMs > context.timeoutMsMax)
    reject(draft, request, errorCode.INVALID_TRANSACTION_TIMEOUT)
  else if (transaction === undefined) {
    // The transactional id may have expired, so ignore the request's producer id and assign a new one.
    const producer = { producerId: request.newProducerId, producerEpoch: 0 }
    initialize(draft, request, { ...producer, lastProducerEpoch: NO_PRODUCER_EPOCH })
  } else reinitialize(draft, request, transaction)
}

function reinitialize(
  draft: TransactionDraft,
  request: InitProducerIdCommand,
  transaction: TransactionMetadata,
): void {
  const sender = classifySender(request, transaction)
  const isOngoing = transaction.status === 'Ongoing'
  if (isPrepared(transaction)) park(draft, request)
  // A retry is stale if the producer has already begun a transaction with the new epoch.
  else if (sender === 'fenced' || (sender === 'retry' && isOngoing))
    reject(draft, request, errorCode.PRODUCER_FENCED)
  else if (isOngoing) {
    abortAndFence(draft, transaction, sender === 'current')
    park(draft, request)
  } else initialize(draft, request, nextProducer(request, transaction, sender))
}

function classifySender(
  { producerId, producerEpoch }: InitProducerIdCommand,
  known: TransactionMetadata,
): Sender {
  if (producerId === NO_PRODUCER_ID) return 'new-instance'
  if (producerId === known.producerId && producerEpoch === known.producerEpoch) return 'current'
  const isRotated = producerId === known.previousProducerId && isEpochExhausted(producerEpoch)
  const isSameProducer = producerId === known.producerId || isRotated
  return isSameProducer && producerEpoch === known.lastProducerEpoch ? 'retry' : 'fenced'
}

function nextProducer(request: InitProducerIdCommand, known: TransactionMetadata, sender: Sender): Producer {
  const producerEpoch = known.producerEpoch + (sender === 'retry' ? 0 : 1)
  // A new instance sends -1, so no earlier instance can pass as a retry afterwards.
  const lastProducerEpoch = request.producerEpoch
  return producerEpoch >= PRODUCER_EPOCH_MAX
    ? { producerId: request.newProducerId, producerEpoch: 0, lastProducerEpoch }
    : { producerId: known.producerId, producerEpoch, lastProducerEpoch }
}

function initialize(draft: TransactionDraft, request: InitProducerIdCommand, producer: Producer): void {
  if (producer.producerId === NO_PRODUCER_ID) {
    // The broker supplied no unused producer id. It allocates one when the client retries.
    reject(draft, request, errorCode.COORDINATOR_LOAD_IN_PROGRESS)
    return
  }

  const known = draft.transaction
  const isRetry = known?.producerId === producer.producerId && known.producerEpoch === producer.producerEpoch
  // Write no record for a retry that changes nothing. The record would overwrite `previousProducerId`, which `classifySender`
  // needs to recognize further retries after a producer id rotation.
  if (!isRetry || known.status !== 'Empty')
    transition(draft, {
      ...producer,
      nextProducerId: NO_PRODUCER_ID,
      timeoutMs: request.timeoutMs,
      status: 'Empty',
      partitions: noPartitions,
      startMs: -1,
      transactionVersion: 0,
    })
  accept(draft, request, producer)
}
