/**
 * Plans how a broker that shuts down parts from a kafkajs producer. The client must refresh its metadata, but its retry
 * after a failed request can drop or repeat records. From best to worst, there are four ways:
 *
 * 1. The connection is idle. The broker closes it and stops listening, so the next send is refused before any request of it
 *    has left. The other brokers hold their responses meanwhile, which makes a producer that awaits its sends fall idle.
 * 2. The producer runs transactions. Between two of its requests it waits for the coordinator, so idleness proves nothing.
 *    But it refreshes its metadata when FindCoordinator names an unknown broker.
 * 3. The producer writes to no other broker. Its retry is complete, so a request can be refused.
 * 4. The broker stores a request and returns an error for it. This loses nothing, but can repeat the records of that send.
 *    It remains for a producer that never falls idle, and for one behind a proxy, which would not refuse the connection.
 */

/** Infinity stands for never. */
export interface ProducerActivity {
  readonly msSinceProduce: number
  /** 0 while one is in flight. */
  readonly msSinceCoordinatorRequest: number
  readonly msSinceEndTxn: number
}

export interface DrainedProducer {
  readonly isIdempotent: boolean
  readonly isTransactional: boolean
  readonly isProxied: boolean
  /** Since this broker's last Produce response, or 0 while it has a request. */
  readonly idleMs: number
  /** The sum of its pauses between a response and the next request, since the hold began. */
  readonly pausedMs: number
  /** Since the client was last made to refresh its metadata. */
  readonly msSinceRedirect: number
  readonly here: ProducerActivity
  readonly elsewhere: ProducerActivity
}

export const drainLimits = {
  /** Longer than the pauses of a busy client, which may have further requests queued. */
  idleMs: 300,
  /** Longer than a step of a send, including a metadata refresh and the first back-off of kafkajs. */
  settledMs: 1_000,
  /** A producer that still sends this long into the hold does not await its sends. */
  holdPatienceMs: 200,
  /** An idempotent one first works off its queue, one request at a time. Only its pauses count, so a slow disk does not. */
  pausedMsMax: 1_000,
  /** A few long pauses suggest a few loops that await their sends, which the hold stops one by one. */
  countedPauseMsMax: 80,
  /** How long a transaction may write without a request to its coordinator, before the broker stops waiting for its end. */
  transactionMsMax: 10_000,
  /** How long the broker waits for the next lookup of a transactional producer that pauses. */
  transactionPauseMs: 4_000,
  /** The client may have refreshed from a broker that had not applied the hand-over. */
  redirectAgainMs: 4_000,
  /** How long a request of kafkajs can wait in the client after the other requests of its send. */
  sendSpreadMs: 66_000,
} as const

export const NO_ACTIVITY: ProducerActivity = {
  msSinceProduce: Number.POSITIVE_INFINITY,
  msSinceCoordinatorRequest: Number.POSITIVE_INFINITY,
  msSinceEndTxn: Number.POSITIVE_INFINITY,
}

export function latestActivity(one: ProducerActivity, other: ProducerActivity): ProducerActivity {
  return {
    msSinceProduce: Math.min(one.msSinceProduce, other.msSinceProduce),
    msSinceCoordinatorRequest: Math.min(one.msSinceCoordinatorRequest, other.msSinceCoordinatorRequest),
    msSinceEndTxn: Math.min(one.msSinceEndTxn, other.msSinceEndTxn),
  }
}

/**
 * Whether a send that began more than `agoMs` ago may be waiting for its coordinator, with a request for this broker still to
 * come. The end of a transaction is the end of all its sends.
 */
export function mayHaveOlderSend({ here, elsewhere }: DrainedProducer, agoMs: number): boolean {
  const { msSinceCoordinatorRequest, msSinceEndTxn } = latestActivity(here, elsewhere)
  return msSinceCoordinatorRequest < drainLimits.settledMs && msSinceEndTxn >= agoMs
}

/** Whether the producer can be expected to look up its coordinator soon. */
export function isRunningTransactions({ isTransactional, here, elsewhere }: DrainedProducer): boolean {
  const { msSinceProduce, msSinceCoordinatorRequest } = latestActivity(here, elsewhere)
  return (
    isTransactional && Math.min(msSinceProduce, msSinceCoordinatorRequest) < drainLimits.transactionPauseMs
  )
}

export function writesElsewhere({ elsewhere }: DrainedProducer): boolean {
  return elsewhere.msSinceProduce < drainLimits.sendSpreadMs
}

/** The first way, `heldMs` after the other brokers began to hold their responses. A `busy` producer needs another way. */
export function planHold(producer: DrainedProducer, heldMs: number): 'idle' | 'wait' | 'busy' {
  const { msSinceCoordinatorRequest } = latestActivity(producer.here, producer.elsewhere)
  if (msSinceCoordinatorRequest < drainLimits.transactionPauseMs) return 'busy'
  if (producer.isProxied && producer.isTransactional) return 'busy'
  if (producer.idleMs >= drainLimits.idleMs) return 'idle'
  const mayFallIdle = producer.isIdempotent
    ? producer.pausedMs < drainLimits.pausedMsMax
    : heldMs - producer.here.msSinceProduce < drainLimits.holdPatienceMs
  return mayFallIdle && writesElsewhere(producer) ? 'wait' : 'busy'
}

export interface RedirectStep {
  /** What to do with the producer's next request. */
  readonly redirect: 'lookup' | 'refuse' | 'store' | null
  /** The producer has nothing left for this broker. */
  readonly isDone: boolean
}

function chooseRedirect(producer: DrainedProducer): RedirectStep['redirect'] {
  const { msSinceProduce, msSinceCoordinatorRequest } = latestActivity(producer.here, producer.elsewhere)
  const isLongTransaction = msSinceCoordinatorRequest - msSinceProduce >= drainLimits.transactionMsMax
  if (producer.isTransactional && !isLongTransaction) return 'lookup'
  return writesElsewhere(producer) ? 'store' : 'refuse'
}

/** The other ways, `elapsedMs` after the broker stopped listening. */
export function planRedirect(producer: DrainedProducer, elapsedMs: number): RedirectStep {
  const { idleMs, msSinceRedirect } = producer
  const isSettled = idleMs >= drainLimits.settledMs
  if (msSinceRedirect > elapsedMs) {
    // A producer that was held has been idle for long, and is about to send again.
    const isIdle = isSettled && elapsedMs >= drainLimits.idleMs && !isRunningTransactions(producer)
    return { redirect: chooseRedirect(producer), isDone: isIdle }
  }

  const hasStayed = !isSettled && msSinceRedirect >= drainLimits.redirectAgainMs
  return {
    redirect: hasStayed ? chooseRedirect(producer) : null,
    isDone: isSettled && !mayHaveOlderSend(producer, msSinceRedirect),
  }
}
