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
  /** The same while no other producer waits for the result. It also covers the first back-off of kafkajs. */
  settledMs: 1_000,
  /** A producer that still sends this long into the hold does not await its sends. */
  holdPatienceMs: 200,
  /** An idempotent one first works off its queue, one request at a time. Only its pauses count, so a slow disk does not. */
  pausedMsMax: 1_000,
  /** How long a transaction may write without a request to its coordinator, before the broker stops waiting for its end. */
  transactionMsMax: 10_000,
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

export function isRunningTransactions({ here, elsewhere }: DrainedProducer): boolean {
  const { msSinceProduce, msSinceCoordinatorRequest } = latestActivity(here, elsewhere)
  const isWriting = msSinceProduce < drainLimits.settledMs
  return msSinceCoordinatorRequest < (isWriting ? drainLimits.transactionMsMax : drainLimits.settledMs)
}

function writesElsewhere({ elsewhere }: DrainedProducer): boolean {
  return elsewhere.msSinceProduce < drainLimits.sendSpreadMs
}

/** The first way, `heldMs` after the other brokers began to hold their responses. A `busy` producer needs another way. */
export function planHold(producer: DrainedProducer, heldMs: number): 'idle' | 'wait' | 'busy' {
  const { msSinceCoordinatorRequest } = latestActivity(producer.here, producer.elsewhere)
  if (msSinceCoordinatorRequest < drainLimits.settledMs) return 'busy'
  if (producer.isProxied && isRunningTransactions(producer)) return 'busy'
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

/** The other ways, `elapsedMs` after the broker stopped listening. */
export function planRedirect(producer: DrainedProducer, elapsedMs: number): RedirectStep {
  const { idleMs, msSinceRedirect, here, elsewhere } = producer
  const isTransacting = isRunningTransactions(producer)
  const way = isTransacting ? 'lookup' : writesElsewhere(producer) ? 'store' : 'refuse'
  const isSettled = idleMs >= drainLimits.settledMs
  // A producer that was held has been idle for long, and is about to send again.
  if (msSinceRedirect > elapsedMs)
    return { redirect: way, isDone: isSettled && !isTransacting && elapsedMs >= drainLimits.idleMs }

  // The transaction that was open at the refresh may still have a request for this broker.
  const hasEndedTransaction = latestActivity(here, elsewhere).msSinceEndTxn < msSinceRedirect
  const isDone = isSettled && (!isTransacting || hasEndedTransaction)
  return { redirect: !isSettled && msSinceRedirect >= drainLimits.redirectAgainMs ? way : null, isDone }
}
