/**
 * Limits how long a client's idle fetch waits in a test cluster.
 *
 * kafkajs waits for its fetch before it disconnects or rejoins. By default that takes 5 s, which is also the time that test
 * runners give a test. The limit is the default of the other clients. A fetch that waits to fill a batch keeps its time.
 */
import type { Handler } from '../../broker/handlers/common/handler.ts'
import { type FetchRequest, fetch } from '../../protocol/messages/fetch.ts'

const IDLE_FETCH_WAIT_MS_MAX = 500

function shortened(request: FetchRequest): FetchRequest {
  const isIdlePoll = request.minBytes <= 1 && request.maxWaitMs > IDLE_FETCH_WAIT_MS_MAX
  return isIdlePoll ? { ...request, maxWaitMs: IDLE_FETCH_WAIT_MS_MAX } : request
}

/** `isNode` recognizes the addresses that other nodes connect from. */
export function withShortPolls(
  handlers: readonly Handler[],
  isNode: (address: string) => boolean,
): readonly Handler[] {
  return handlers.map((handler) =>
    handler.api.key === fetch.key
      ? {
          ...handler,
          handle: (request, call) =>
            handler.handle(
              isNode(call.connection.socket.remoteAddress) ? request : shortened(request as FetchRequest),
              call,
            ),
        }
      : handler,
  )
}
