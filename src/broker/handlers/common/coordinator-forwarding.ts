/**
 * Hides a move of a coordinator from the transactions of legacy producers.
 *
 * kafkajs sends AddPartitionsToTxn as a part of each Produce request, so its failure costs a retry of the send. It does
 * not retry the other requests of a transaction at all. Moves are rare, because it looks the coordinator up every time.
 */

import { backoffMs } from '../../../common/backoff.ts'
import { coordinatorPartition } from '../../../coordination/coordinator-partition.ts'
import { topicByName } from '../../../coordination/metadata/image/image.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { type Tagged, writeForwardedClient } from '../../../protocol/extensions/forwarding-tags.ts'
import type { Fields, StructInput, StructValue } from '../../../protocol/schema/field.ts'
import type { Api } from '../../../protocol/schema/message.ts'
import { limits } from '../../../runtime/limits.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { isPeerDenial } from '../../forwarding/forwarded-write.ts'
import { mayBeKafkajs } from '../../forwarding/legacy-producer.ts'
import { LAST_LEGACY_TRANSACTION_VERSION } from '../../forwarding/legacy-producers.ts'
import { atMostVersion } from '../../peers/broker-channel.ts'
import { connectTo } from '../../peers/broker-request.ts'
import { codeForVersion } from '../../requests/legacy-error-codes.ts'
import { errorFinder } from '../../requests/response-errors.ts'
import type { Access, ErrorResponse } from './access.ts'
import { type Call, type Handler, replyAsync, type ServeOptions, serve } from './handler.ts'

/** In all these APIs it has tagged fields and the meaning of the legacy versions. The receiver never forwards it. */
const FORWARDED_VERSION = 3

const RETRIABLE: ReadonlySet<number> = new Set([
  errorCode.NOT_COORDINATOR,
  errorCode.COORDINATOR_NOT_AVAILABLE,
  errorCode.COORDINATOR_LOAD_IN_PROGRESS,
  errorCode.CONCURRENT_TRANSACTIONS,
])

export interface CoordinatorApi<Q extends Fields, R extends Fields> extends Pick<ServeOptions, 'versions'> {
  readonly api: Api<Q, R>
  readonly access: NoInfer<Access<StructValue<Q>, StructInput<R>>>
  readonly errorResponse: NoInfer<ErrorResponse<StructValue<Q>, StructInput<R>>>
  /** The coordinator leads the partition of `key` in `topic`. */
  readonly locate: (request: NoInfer<StructValue<Q>>) => {
    readonly topic: string
    readonly key: string
  }
  readonly handle: NoInfer<(request: StructValue<Q>, call: Call<never>) => Promise<StructInput<R>>>
}

export function serveByCoordinator<Q extends Fields, R extends Fields>(
  served: CoordinatorApi<Q, R>,
): Handler {
  const findErrors = errorFinder(served.api as unknown as Api)
  const codesIn = (response: unknown): number[] => {
    const codes: number[] = []
    findErrors?.(response, (code) => codes.push(code))
    return codes
  }
  const handle = (request: StructValue<Q>, call: Call<StructInput<R>>): void => {
    const { apiVersion, connection } = call
    const isLegacy =
      apiVersion <= LAST_LEGACY_TRANSACTION_VERSION && mayBeKafkajs(connection) && !connection.sharedAddress
    const producer = isLegacy ? call.broker.legacyProducers.admit(call.connection) : null
    if (producer === null) replyAsync(call, served.handle(request, call))
    else replyAsync(call, new CoordinatorRequest(served, codesIn, request, call).run())
  }
  return serve(served.api, served.access, handle, { ...served, forwardingDenial: served.errorResponse })
}

class CoordinatorRequest<Q extends Fields, R extends Fields> {
  readonly #served: CoordinatorApi<Q, R>
  readonly #codesIn: (response: unknown) => number[]
  readonly #request: StructValue<Q>
  readonly #call: Call<never>
  /** A request got no response. If it were sent again, the first copy could arrive late and act on the next transaction. */
  #isInDoubt = false

  constructor(
    served: CoordinatorApi<Q, R>,
    codesIn: (response: unknown) => number[],
    request: StructValue<Q>,
    call: Call<never>,
  ) {
    this.#served = served
    this.#codesIn = codesIn
    this.#request = request
    this.#call = call
  }

  async run(): Promise<StructInput<R>> {
    const { broker, connection } = this.#call
    const { clock } = broker.world
    const startMs = clock.monotonicMs()
    for (let retries = 0; ; retries++) {
      const response = await this.#attempt(retries)
      if (this.#isInDoubt || !this.#codesIn(response).some((code) => RETRIABLE.has(code))) return response
      await pause(clock, backoffMs(limits.forwardBackoff, retries))
      // A client that has disconnected may have begun its next transaction.
      if (connection.closed || clock.monotonicMs() - startMs >= limits.forwardWaitMsMax) return response
    }
  }

  async #attempt(retries: number): Promise<StructInput<R>> {
    const { broker } = this.#call
    const { router } = broker.legacyProducers
    if (router.isMetadataStale) return await this.#forward(router.otherBroker(retries) ?? -1)

    const { topic, key } = this.#served.locate(this.#request)
    const partitions = topicByName(broker.quorum.image, topic)?.partitions
    const leader = partitions?.get(coordinatorPartition(key, partitions.size))?.leader ?? -1
    const isLocal = leader < 0 || leader === broker.config.nodeId
    return await (isLocal ? this.#served.handle(this.#request, this.#call) : this.#forward(leader))
  }

  async #forward(leader: number): Promise<StructInput<R>> {
    const { api, errorResponse } = this.#served
    const { broker, apiVersion, connection: client } = this.#call
    const fail = (code: number): StructInput<R> =>
      errorResponse(this.#request, codeForVersion(api.key, apiVersion, code), '', apiVersion)
    const connection = await connectTo(
      broker,
      leader,
      'forwarding',
      limits.transactionConnectTimeoutMs,
    ).catch(() => null)
    if (connection === null) return fail(errorCode.NOT_COORDINATOR)

    const tags = writeForwardedClient(api.name, {
      principal: client.principal,
      address: client.socket.remoteAddress,
    })
    const request: Tagged = { ...this.#request, _unknownTaggedFields: tags }
    try {
      if (!broker.legacyProducers.router.mayForwardTo(connection)) return fail(errorCode.NOT_COORDINATOR)
      const response = await connection.request(
        atMostVersion(api, FORWARDED_VERSION),
        request as StructInput<Q>,
        (received) => received as unknown as StructInput<R>,
        limits.transactionResponseTimeoutMs,
      )
      const codes = this.#codesIn(response)
      if (codes.some((code) => isPeerDenial(connection, code))) return fail(errorCode.NOT_COORDINATOR)
      const tooNew = codes.find((code) => codeForVersion(api.key, apiVersion, code) !== code)
      return tooNew === undefined ? response : fail(tooNew)
    } catch {
      this.#isInDoubt = true
      return fail(errorCode.NOT_COORDINATOR)
    } finally {
      connection.close()
    }
  }
}
