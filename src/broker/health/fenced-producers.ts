/**
 * What a broker with stale metadata still does for kafkajs producers, which would drop records after a disconnect.
 *
 * It forwards their writes to brokers that authorize them again. Lookups get an error, after which kafkajs tries another broker.
 */
import { errorCode } from '../../protocol/errors.ts'
import { addOffsetsToTxn } from '../../protocol/messages/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { endTxn } from '../../protocol/messages/end-txn.ts'
import { findCoordinator } from '../../protocol/messages/find-coordinator.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { produce } from '../../protocol/messages/produce.ts'
import { txnOffsetCommit } from '../../protocol/messages/txn-offset-commit.ts'
import { mayBeKafkajs } from '../forwarding/legacy-producer.ts'
import {
  LAST_LEGACY_PRODUCE_VERSION,
  LAST_LEGACY_TRANSACTION_VERSION,
  type LegacyProducers,
} from '../forwarding/legacy-producers.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Call } from '../requests/call.ts'
import type { ErrorResponseOf } from '../requests/dispatcher.ts'
import type { RequestContext } from '../requests/interceptor.ts'

const LAST_FORWARDED_VERSIONS: ReadonlyMap<number, number> = new Map([
  [produce.key, LAST_LEGACY_PRODUCE_VERSION],
  ...[addPartitionsToTxn, addOffsetsToTxn, txnOffsetCommit, endTxn].map(
    ({ key }) => [key, LAST_LEGACY_TRANSACTION_VERSION] as const,
  ),
])

const LOOKUP_ERRORS: ReadonlyMap<number, number> = new Map([
  [metadata.key, errorCode.NOT_LEADER_OR_FOLLOWER],
  [findCoordinator.key, errorCode.NOT_COORDINATOR],
])

export class FencedProducers {
  readonly #producers: LegacyProducers
  readonly #errorResponse: ErrorResponseOf

  constructor(producers: LegacyProducers, errorResponse: ErrorResponseOf) {
    this.#producers = producers
    this.#errorResponse = errorResponse
  }

  setFenced(isFenced: boolean): void {
    this.#producers.setMetadataStale(isFenced)
  }

  keeps(connection: ClientConnection): boolean {
    return this.#mayForwardFor(connection) && this.#producers.find(connection) !== undefined
  }

  /** A new login was checked against stale users, so it gets nothing forwarded. */
  forwards({ api, apiVersion, connection }: RequestContext): boolean {
    if (apiVersion > (LAST_FORWARDED_VERSIONS.get(api.key) ?? -1)) return false
    return connection.sasl === null ? this.#mayForwardFor(connection) : this.keeps(connection)
  }

  /** Returns false, without a response, unless the request is a lookup of a producer that is kept. */
  failLookup(call: RequestContext & Call<unknown>): boolean {
    const { api, apiVersion, request, connection } = call
    const code = LOOKUP_ERRORS.get(api.key)
    const producer = this.#producers.find(connection)
    if (code === undefined || producer === undefined || !this.#mayForwardFor(connection)) return false
    // A second Metadata request in a row may come from a client that has no other connection.
    if (api.key === metadata.key && producer.redirectedMs > producer.producedMs) connection.halfClose()
    call.reply(this.#errorResponse(api, request, code, apiVersion))
    return true
  }

  #mayForwardFor(connection: ClientConnection): boolean {
    return mayBeKafkajs(connection) && this.#producers.isForwarding
  }
}
