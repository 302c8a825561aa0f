/** Aborts the transaction that an operator has seen, and never its producer's next one. */
import {
  type ActiveProducer,
  ClientError,
  type TopicPartition,
  type TransactionDescription,
} from '../client/index.ts'
import { Admin, type Cluster, findHangingTransactions, partitionName } from '../client/internal.ts'
import { errorCode } from '../protocol/errors.ts'
import { describeTransactions } from '../protocol/messages/describe-transactions.ts'
import { endTxn } from '../protocol/messages/end-txn.ts'
import { describeAmount } from './impact/losses.ts'
import { withCounter } from './impact/record-counter.ts'
import { Refusal } from './refusal.ts'

export const OPEN_STATES = ['Ongoing', 'PrepareCommit', 'PrepareAbort', 'PrepareEpochFence']

/** An epoch can span many transactions, so only the start tells them apart. */
export type SeenTransaction = Pick<TransactionDescription, 'transactionalId' | 'startTimeMs'>

const ENDINGS: Readonly<Record<string, string>> = {
  PrepareCommit: 'has committed',
  CompleteCommit: 'has committed',
  PrepareAbort: 'has already been aborted',
  PrepareEpochFence: 'has already been aborted',
  CompleteAbort: 'has already been aborted',
}

function notOpen(transactionalId: string, ending: string): Refusal {
  const message = `The transaction of ${transactionalId} ${ending}. Nothing was aborted, and its producer was not fenced`
  return new Refusal(message, 'conflict')
}

/** Rejects unless the id has a transaction that can still be aborted. */
export async function fetchOngoing(admin: Admin, transactionalId: string): Promise<TransactionDescription> {
  const [current] = (await admin.describeTransactions([transactionalId])) as [TransactionDescription]
  if (current.state !== 'Ongoing') throw notOpen(transactionalId, ENDINGS[current.state] ?? 'is not open')
  return current
}

/** Kafka's only way to abort for a producer is to fence it, which succeeds whether or not a transaction is open. */
export async function abortOngoing(
  admin: Admin,
  { transactionalId, startTimeMs }: SeenTransaction,
): Promise<void> {
  const current = await fetchOngoing(admin, transactionalId)
  if (current.startTimeMs !== startTimeMs)
    throw notOpen(transactionalId, 'has ended, and a newer one is open')
  await admin.fenceProducers([transactionalId])
}

/**
 * Whether the caller has WRITE on the id, which no API reports. A broker checks that right first, and then refuses this request,
 * because no producer has the id -1.
 */
export async function mayAbort(cluster: Cluster, transactionalId: string): Promise<boolean> {
  const request = { transactionalId, producerId: -1n, producerEpoch: -1, committed: false }
  const response = await cluster.request(null, endTxn, request, { versionMax: 4 })
  return response.errorCode !== errorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
}

/** The open transactions that no coordinator lists for the caller, however recent. A coordinator lists only the ids that it may describe. */
export async function findUnlisted(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
): Promise<ActiveProducer[]> {
  const found = await findHangingTransactions(cluster, partitions, { idleMs: Number.NEGATIVE_INFINITY })
  if (found.length === 0) return []

  // A transaction that has ended during the search is unlisted too.
  const keyOf = (one: ActiveProducer): string => `${partitionName(one)} ${one.producerId} ${one.startOffset}`
  const affected = new Map(
    found.map(({ topic, partition }) => [partitionName({ topic, partition }), { topic, partition }]),
  )
  const open = new Set((await new Admin(cluster).describeProducers([...affected.values()])).map(keyOf))
  return found.filter((one) => open.has(keyOf(one)))
}

/** Stands for the ids that no ACL names, alone or after a prefix. It appears in the audit log if it is denied. */
const OTHER_ID = '~any-other-id'

/** No API reports this. Ids that match the same ACLs have the same rights, so it tries one id for each ACL, and one that matches none. */
async function mayDescribeAllIds(cluster: Cluster): Promise<boolean> {
  const acls = await new Admin(cluster)
    .describeAcls({ resourceType: 'transactionalId' })
    .catch((error: unknown) => {
      if (error instanceof ClientError && error.code === 'SECURITY_DISABLED') return []
      throw error
    })
  const named = acls.map(({ resourceName, patternType }) =>
    patternType === 'prefixed' ? resourceName + OTHER_ID : resourceName,
  )
  // A broker checks the right before it looks for the coordinator.
  const { transactionStates } = await cluster.request(null, describeTransactions, {
    transactionalIds: [...new Set([OTHER_ID, ...named])],
  })
  return transactionStates.every((one) => one.errorCode !== errorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
}

/**
 * Rejects unless no coordinator has the producer's transaction. A running one would lose its records in this partition, and its commit
 * would still succeed.
 */
async function requireHanging(cluster: Cluster, producer: ActiveProducer): Promise<void> {
  const { topic, partition, producerId, startOffset } = producer
  const subject = `The transaction at offset ${startOffset} of ${partitionName(producer)}`
  if (!(await mayDescribeAllIds(cluster)))
    throw new Refusal(
      `${subject} may still be running. To abort it, you need DESCRIBE on every transactional id`,
      'conflict',
    )

  const unlisted = await findUnlisted(cluster, [{ topic, partition }])
  if (!unlisted.some((one) => one.producerId === producerId && one.startOffset === startOffset))
    throw new Refusal(
      `${subject} does not hang: it has ended, or you can abort it by its transactional id`,
      'conflict',
    )
}

export interface PartitionAbort {
  readonly producer: ActiveProducer
  readonly losses: readonly string[]
  execute(): Promise<void>
}

/** For a hanging transaction. It is aborted in this partition only, and without its coordinator. */
export async function planPartitionAbort(
  cluster: Cluster,
  { topic, partition, startOffset: from }: TopicPartition & { readonly startOffset: number },
): Promise<PartitionAbort> {
  const admin = new Admin(cluster)
  const producer = (await admin.describeProducers([{ topic, partition }])).find(
    ({ startOffset }) => startOffset === from,
  )
  if (producer === undefined)
    throw new Refusal(`no open transaction starts at offset ${from} of ${topic}-${partition}`, 'missing')
  await requireHanging(cluster, producer)

  const amount = await withCounter(cluster, (counter) =>
    describeAmount(counter, [{ topic, partition, from }]),
  )
  return {
    producer,
    losses: [`this discards what producer ${producer.producerId} wrote in that transaction: up to ${amount}`],
    execute: () => admin.abortTransaction(producer),
  }
}
