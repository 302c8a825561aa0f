/** What an application with the transactions of kafkajs can rely on. */
import type { History } from '../history.ts'
import type { KafkajsTransaction } from '../kafkajs-history.ts'

type Sources = Pick<History, 'kafkajs'>

function nameOf({ application, serial }: KafkajsTransaction): string {
  return `transaction ${serial} of ${application}`
}

/**
 * read_committed returns all records of a transaction whose commit resolved, and none of one that never requested its commit.
 * After a failed commit it returns all or none. The offsets have the outcome of the records.
 */
function transactionsAreWhole({ kafkajs }: Sources): string[] {
  const copies = Map.groupBy(kafkajs.committedLabels, (label) => label)
  const expectedOffsets = new Map<string, number>()
  const violations: string[] = []
  for (const transaction of kafkajs.transactions) {
    const { application, serial, labels, hasOffset, isExact, outcome } = transaction
    const isCommitted =
      outcome === 'committed' || (outcome === 'unknown' && labels.some((label) => copies.has(label)))
    if (isCommitted && hasOffset) expectedOffsets.set(application, serial)
    for (const label of labels) {
      const count = copies.get(label)?.length ?? 0
      const isRight = isCommitted ? count === 1 || (count > 1 && !isExact) : count === 0
      if (!isRight) violations.push(`${nameOf(transaction)} is ${outcome}, and ${label} has ${count} copies`)
    }
  }

  for (const [application, offset] of kafkajs.committedOffsets) {
    const expected = expectedOffsets.get(application) ?? -1
    if (offset !== expected) violations.push(`${application} committed offset ${expected}, and has ${offset}`)
  }
  return violations
}

/** Planned moves fail no transaction, and each application commits again once the cluster has recovered. */
function transactionsGoOn({ kafkajs: { transactions } }: Sources): string[] {
  const planned = transactions.filter(({ phase, error }) => phase === 'planned moves' && error !== null)
  const last = new Map(transactions.map((transaction) => [transaction.application, transaction]))
  const stuck = [...last.values()].filter(({ outcome }) => outcome !== 'committed')
  return [...planned, ...stuck].map(
    (transaction) => `${nameOf(transaction)} failed with ${transaction.error} (${transaction.phase})`,
  )
}

export const kafkajsTransactionInvariants = {
  'kafkajs transactions are whole': transactionsAreWhole,
  'kafkajs transactions go on': transactionsGoOn,
}
