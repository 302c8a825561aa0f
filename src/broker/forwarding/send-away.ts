/**
 * Sends the kafkajs clients of a stopping broker to other gateways, so that no send is repeated. The broker responds to each
 * request that it stores, and stores none after it has closed the connection (`ProducerConnections.refuses`).
 *
 * It prefers to close a connection in a pause. Refusing an idempotent producer's queued sends can leave a gap in its sequence
 * numbers, which delays its next send (`maySkipSequences`).
 */

import { connectionNeeds } from '../../coordination/client-profile.ts'
import { isActive } from '../../coordination/metadata/partitions/new-partition.ts'
import { limits } from '../../runtime/limits.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Listeners } from '../network/listeners.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import type { Gateway } from './gateway.ts'
import type { ProducerConnection } from './producer-connection.ts'
import type { ProducerConnections } from './producer-connections.ts'
import type { Router } from './router.ts'

const POLL_MS = 5
/** A producer that has sends queued makes its next request within this time. */
const PAUSE_MS = 10
/** How long the broker waits for such a pause. */
export const PAUSE_WAIT_MS = 1_000
/** A transactional producer is expected to look up its coordinator again within this time. */
export const LOOKUP_WAIT_MS = 4_000
/** How long the broker waits for clients to close in return. Until then, it stores their requests with acks=0. */
const CLOSE_WAIT_MS = 300

interface StoppingServices extends ChannelServices {
  readonly router: Router
  readonly gateway: Gateway
  readonly producerConnections: ProducerConnections
}

function mayLookUp({ transactionMs }: ProducerConnection, nowMs: number): boolean {
  return nowMs - transactionMs < LOOKUP_WAIT_MS
}

/**
 * Call when the broker begins to stop. The clients of a shared address reconnect, and their balancer chooses another node.
 *
 * A close fails a kafkajs transaction unless it meets a request that kafkajs retries. So such a producer keeps its connection until
 * its next write (`handlers/routing/admission.ts`), or until it has paused for so long that no request is likely to cross the close.
 */
export function sendSharedClientsAway(
  { world, gateway, producerConnections }: StoppingServices,
  connections: Iterable<ClientConnection>,
): void {
  gateway.isStopping = true
  for (const connection of connections) {
    const producer = producerConnections.find(connection)
    const isInTransaction = producer !== undefined && mayLookUp(producer, world.clock.monotonicMs())
    if (connection.view === 'shared' && !isInTransaction) connection.halfClose()
  }
}

/** Call when the broker has handed over its partitions, and so is no client's gateway. */
export async function sendGatewayClientsAway(
  { world: { clock }, quorum, config, router, producerConnections: producers }: StoppingServices,
  listeners: Pick<Listeners, 'stopListening' | 'connections'>,
): Promise<void> {
  const hasSuccessor = (): boolean =>
    [...quorum.image.brokers.values()].some((broker) => broker.id !== config.nodeId && isActive(broker))
  const until = async (msMax: number, isDone: () => boolean): Promise<void> => {
    const endMs = clock.monotonicMs() + msMax
    while (!isDone() && clock.monotonicMs() < endMs && hasSuccessor()) await pause(clock, POLL_MS)
  }
  const open = (): ProducerConnection[] =>
    producers.all.filter(({ connection }) => connectionNeeds(connection).gateway && connection.canRespond)

  producers.onLeaving()
  await listeners.stopListening()

  // Another broker may just have named this one as a coordinator, and kafkajs does not retry a commit that crosses the close.
  // So a transactional producer keeps its connection, also in a pause.
  await until(PAUSE_WAIT_MS, () => {
    for (const producer of open())
      if (producer.idleMs(clock.monotonicMs()) >= PAUSE_MS && !producer.isTransactional)
        producer.connection.halfClose()
    return open().length === 0
  })
  producers.isRefusing = true
  // `ProducerConnections.redirectsLookup` makes such a producer disconnect.
  await until(LOOKUP_WAIT_MS, () => !open().some((producer) => mayLookUp(producer, clock.monotonicMs())))

  // A connection that has not produced yet may have its first request on the way.
  const connections: ClientConnection[] = [...listeners.connections].filter(
    (one) => connectionNeeds(one).gateway,
  )
  for (const connection of connections) connection.halfClose()
  await until(
    limits.forwardWaitMsMax,
    () => router.isIdle && producers.all.every(({ pending }) => pending.count === 0),
  )
  await until(CLOSE_WAIT_MS, () => connections.every(({ closed, busy }) => closed || busy))
}
