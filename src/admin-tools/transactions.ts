/** Aborts the transaction that an operator has seen, and never its producer's next one. */
import type { Admin, TransactionDescription } from '../client/index.ts'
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
