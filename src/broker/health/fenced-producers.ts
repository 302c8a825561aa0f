/**
 * What a broker with stale metadata still does for kafkajs producers, whose retry after a disconnect would repeat records.
 *
 * It forwards their writes to brokers that authorize them again. Lookups get an error, after which kafkajs tries another broker.
 */

import {
  connectionNeeds,
  LAST_FORWARDED_PRODUCE_VERSION,
  LAST_FORWARDED_TRANSACTION_VERSION,
} from '../../coordination/client-profile.ts'
import { errorCode } from '../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../protocol/messages/end-txn.ts'
import { findCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { type MetadataRequest, metadata } from '../../protocol/messages/metadata.ts'
import { type ProduceRequest, produce } from '../../protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../protocol/messages/txn-offset-commit.ts'
import type { Gateway } from '../forwarding/gateway.ts'
import type { ProducerConnections } from '../forwarding/producer-connections.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Call } from '../requests/call.ts'
import type { ErrorResponseOf } from '../requests/dispatcher.ts'
import type { RequestContext } from '../requests/interceptor.ts'

export type MetadataState = 'current' | 'fenced' | 'cut-off'

const LAST_FORWARDED_VERSIONS: ReadonlyMap<number, number> = new Map([
  [produce.key, LAST_FORWARDED_PRODUCE_VERSION],
  ...[addPartitionsToTxn, addOffsetsToTxn, txnOffsetCommit, endTxn].map(
    ({ key }) => [key, LAST_FORWARDED_TRANSACTION_VERSION] as const,
  ),
])

interface Services {
  readonly gateway: Gateway
  readonly producerConnections: ProducerConnections
}

export class FencedProducers {
  readonly #services: () => Services
  readonly #errorResponse: ErrorResponseOf

  constructor(services: () => Services, errorResponse: ErrorResponseOf) {
    this.#services = services
    this.#errorResponse = errorResponse
  }

  setState(state: MetadataState): void {
    this.#services().producerConnections.setMetadataStale(state === 'fenced')
    this.#services().gateway.isCutOff = state === 'cut-off'
  }

  keeps(connection: ClientConnection): boolean {
    return (
      this.#mayForwardFor(connection) && this.#services().producerConnections.find(connection) !== undefined
    )
  }

  /** A new login was checked against stale users, so it gets nothing forwarded. */
  forwards({ api, apiVersion, connection }: RequestContext): boolean {
    if (apiVersion > (LAST_FORWARDED_VERSIONS.get(api.key) ?? -1)) return false
    return connection.sasl === null ? this.#mayForwardFor(connection) : this.keeps(connection)
  }

  /** Responds with an error where a disconnect would make kafkajs repeat records. Returns whether it did. */
  refuse(call: RequestContext & Call<unknown>): boolean {
    const code = this.#mayForwardFor(call.connection) ? this.#errorFor(call) : undefined
    if (code !== undefined) call.reply(this.#errorResponse(call.api, call.request, code, call.apiVersion))
    return code !== undefined
  }

  #errorFor(call: RequestContext): number | undefined {
    const { api, apiVersion, request, connection } = call
    if (api.key === produce.key) {
      const hasResponse =
        apiVersion <= LAST_FORWARDED_PRODUCE_VERSION && (request as ProduceRequest).acks !== 0
      // kafkajs does not retry this code, so the send fails.
      return hasResponse && !this.forwards(call) ? errorCode.BROKER_NOT_AVAILABLE : undefined
    }

    const producer = this.#services().producerConnections.find(connection)
    if (producer === undefined) return undefined
    if (api.key === findCoordinator.key) return errorCode.NOT_COORDINATOR
    // Only a topic can carry the error of a Metadata response.
    if (api.key !== metadata.key || !(request as MetadataRequest).topics?.length) return undefined
    // A second one in a row may come from a client that has no other connection.
    if (producer.wasMetadataRefused) connection.halfClose()
    producer.wasMetadataRefused = true
    return errorCode.NOT_LEADER_OR_FOLLOWER
  }

  #mayForwardFor(connection: ClientConnection): boolean {
    return connectionNeeds(connection).gateway && this.#services().gateway.isForwarding
  }
}
