/** Open and hanging transactions. */

import { succeeded } from '../../../admin-tools/partial-results.ts'
import {
  abortOngoing,
  findUnlisted,
  OPEN_STATES,
  planPartitionAbort,
} from '../../../admin-tools/transactions.ts'
import type { OutputOf } from '../api/endpoints.ts'
import type { AddEndpoint, Call } from './router.ts'

/** DescribeProducers needs READ on the topic, and a leader that responds. */
async function listHanging({ session }: Call): Promise<OutputOf<'transactions/hanging'>> {
  const { topics } = await session.monitor.topics.get()
  const readable = await session.rights.topicsWith(
    topics.map(({ name }) => name),
    'READ',
  )
  const all = topics.flatMap(({ name: topic, partitions }) => partitions.map((one) => ({ ...one, topic })))
  const checked = all
    .filter(({ topic, endOffset }) => readable.has(topic) && endOffset !== null)
    .map(({ topic, partition }) => ({ topic, partition }))

  const found = checked.length === 0 ? [] : await findUnlisted(session.cluster, checked)
  return {
    transactions: found.map(({ topic, partition, producerId, startOffset, lastTimestampMs }) => ({
      topic,
      partition,
      producerId: String(producerId),
      startOffset: startOffset as number,
      lastTimestampMs,
    })),
    uncheckedCount: all.length - checked.length,
  }
}

export function addTransactionRoutes(add: AddEndpoint): void {
  add('transactions', async ({ admin }) => {
    const listed = await admin.listTransactions({ states: OPEN_STATES })
    const described = await succeeded(
      admin.describeTransactions(listed.map(({ transactionalId }) => transactionalId)),
    )
    return described
      .filter(({ state }) => OPEN_STATES.includes(state))
      .map((transaction) => ({ ...transaction, producerId: String(transaction.producerId) }))
  })
  add('transaction/abort', ({ admin, input }) => abortOngoing(admin, input))

  add('transactions/hanging', listHanging)
  add(
    'transaction/hanging-losses',
    async ({ session, input }) => (await planPartitionAbort(session.cluster, input)).losses,
  )
  add('transaction/abort-hanging', async ({ session, input }) =>
    (await planPartitionAbort(session.cluster, input)).execute(),
  )
}
