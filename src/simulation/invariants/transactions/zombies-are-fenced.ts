/**
 * After InitProducerId has returned an epoch, no write, offset commit or commit that a producer starts with an older
 * epoch takes effect.
 */
import type { History } from '../../history.ts'
import { commitInvokedMs, committedTransactions } from './outcomes.ts'

export function zombiesAreFenced({ transactional }: History): string[] {
  const committed = new Set(committedTransactions(transactional))
  const logged = new Set(transactional.logs.flatMap(({ entries }) => entries.map(({ label }) => label)))
  return transactional.transactions.flatMap((transaction) => {
    const { name, producerId, producerEpoch, writes, offsets } = transaction
    const successor = transactional.inits.find(
      (init) => init.producerId === producerId && init.producerEpoch > producerEpoch,
    )
    if (successor === undefined) return []
    const fencedMs = successor.endedMs
    const effects = [
      ...writes
        .filter(({ invokedMs, offset, label }) => invokedMs > fencedMs && (offset >= 0 || logged.has(label)))
        .map(({ label }) => `wrote ${label}`),
      ...offsets
        .filter(({ invokedMs, isAcknowledged }) => invokedMs > fencedMs && isAcknowledged)
        .map(({ offset }) => `sent offset ${offset}`),
      ...(committed.has(transaction) && commitInvokedMs(transaction) > fencedMs ? ['committed'] : []),
    ]
    return effects.map(
      (effect) =>
        `${name} ${effect} with epoch ${producerEpoch} after epoch ${successor.producerEpoch} was granted`,
    )
  })
}
