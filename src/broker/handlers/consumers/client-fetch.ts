/**
 * Serves a consumer's fetch: a plain `ConsumerFetch`, and then what its client needs. No other code changes that response.
 *
 * | Need | Change |
 * |---|---|
 * | `plainBatches` | Batches are decompressed (`decompress-fetch.ts`). |
 * | `rejoinHelp` | An error replaces the records of a member that must join its group (`member-redirect.ts`). |
 * | `fetchesOnDemand` | A partition at which the handler keeps failing has one record (`first-record.ts`). |
 * | `skipMarkers` | A marker replaces records that are gone (`skip-markers.ts`). |
 * | `sparseFetches` | Quiet partitions are left out (`fetch/quiet-partitions.ts`). |
 */

import { type ClientNeeds, requestNeeds } from '../../../coordination/client-profile.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { neededBytesTag, readForwardedClient } from '../../../protocol/extensions/forwarding-tags.ts'
import type { FetchRequest, FetchResponseInput } from '../../../protocol/messages/fetch.ts'
import type { OversizedBatchGate } from '../../../storage/log/read/read-outcome.ts'
import { ConsumerFetch, type FetchResult, type FetchStage } from '../../fetch/consumer-fetch.ts'
import { fetchResponseTopics, partsToReport } from '../../fetch/fetch-response.ts'
import { type FetchTarget, FINAL_EPOCH, NO_SESSION, type OpenContext } from '../../fetch/fetch-sessions.ts'
import { isBelowLogStart } from '../../fetch/missed-records.ts'
import { emptyPart, type FetchedPartition, type FetchOutcome } from '../../fetch/partition-fetch.ts'
import { quietPartitionsOf } from '../../fetch/quiet-partitions.ts'
import { fetchForwarderFor } from '../../forwarding/fetch-forwarder.ts'
import { type Permissions, unrestricted } from '../../security/authorizer.ts'
import { topicDenialCode } from '../common/access.ts'
import { CurrentLeaders } from '../common/current-leaders.ts'
import type { Call } from '../common/handler.ts'
import { decompressFetch, needsDecompression } from './decompress-fetch.ts'
import { withFirstRecord } from './first-record.ts'
import { skipEmptyBatches, skipToLogStart } from './skip-markers.ts'

/** From this version a response can carry leader hints (KIP-951). */
const FIRST_VERSION_WITH_LEADERS = 16

/**
 * The returned function runs at every read, so revoking a permission also affects open sessions and parked fetches.
 * Consecutive partitions of a topic share one decision while the metadata image is unchanged.
 */
function topicAuthorizer(
  { broker: { quorum } }: Call<never>,
  permissions: Permissions,
): (target: FetchTarget) => number {
  let last: { readonly target: FetchTarget; readonly image: MetadataImage; readonly code: number } | null =
    null
  return (target) => {
    const { topic: name, topicId } = target
    const { image } = quorum
    if (last?.image !== image || last.target.topic !== name || last.target.topicId !== topicId)
      last = { target, image, code: topicDenialCode(permissions, 'READ', { name, topicId }, image) }
    return last.code
  }
}

function topicOf({ partition, target }: FetchedPartition): string {
  return partition?.topic ?? target.topic
}

export class ClientFetch implements FetchStage {
  readonly #call: Call<FetchResponseInput>
  readonly #request: FetchRequest
  readonly #context: OpenContext
  readonly #needs: ClientNeeds
  /** The request comes from the consumer's gateway, which knows the client and counts what it delivers. */
  readonly #isForwarded: boolean
  readonly #isRedirectable: boolean

  constructor(call: Call<FetchResponseInput>, request: FetchRequest, context: OpenContext) {
    this.#call = call
    this.#request = request
    this.#context = context
    this.#needs = requestNeeds('Fetch', call)
    this.#isForwarded = readForwardedClient('Fetch', request) !== null
    this.#isRedirectable = this.#needs.rejoinHelp && request.sessionEpoch === FINAL_EPOCH
  }

  start(permissions: Permissions): void {
    const call = this.#call
    const { targets, session } = this.#context
    const code = this.#isRedirectable ? call.broker.memberRedirect.onFetch(call, this.#request) : 0
    if (code !== 0) {
      const responses = fetchResponseTopics(
        targets.map((target) => emptyPart(target, code)),
        call.apiVersion,
        null,
      )
      call.reply({ throttleTimeMs: 0, responses })
      return
    }

    const isSparse = this.#needs.sparseFetches && session === null && !call.connection.closed
    new ConsumerFetch(call, this.#request, targets, this, {
      gateway: fetchForwarderFor(call),
      quiet: isSparse ? quietPartitionsOf(call.connection) : null,
      topicError: permissions === unrestricted ? null : topicAuthorizer(call, permissions),
      isForwarded: this.#isForwarded,
      acceptsRegions: !this.#needs.plainBatches,
    }).read()
  }

  convert(stored: FetchOutcome, maxBytes: number, gate: OversizedBatchGate): Promise<FetchOutcome> | null {
    return this.#needs.plainBatches && needsDecompression(stored)
      ? decompressFetch(this.#call, stored, maxBytes, gate)
      : null
  }

  respond({ parts: read, mayLackLeader, neededBytes, release }: FetchResult): void {
    const { broker, apiVersion } = this.#call
    const adapted = read.map((part) => this.#adapt(part))
    const code = this.#isRedirectable ? broker.memberRedirect.onResponse(this.#call, adapted) : 0
    const all = code === 0 ? adapted : this.#context.targets.map((target) => emptyPart(target, code))
    const parts = partsToReport(broker.fetchSessions, this.#context, all)
    if (code === 0) this.#count(parts)

    const hasHints = mayLackLeader && apiVersion >= FIRST_VERSION_WITH_LEADERS
    const leaders = hasHints ? new CurrentLeaders(this.#call) : null
    const responses = fetchResponseTopics(parts, apiVersion, leaders)
    const response = {
      throttleTimeMs: 0,
      errorCode: 0,
      sessionId: this.#context.session?.id ?? NO_SESSION,
      responses,
      nodeEndpoints: leaders?.endpoints,
      ...neededBytesTag.write(neededBytes),
    }
    this.#call.reply(response, release)
  }

  #adapt(part: FetchedPartition): FetchedPartition {
    if (this.#isForwarded) return part
    if (isBelowLogStart(part)) return this.#afterMissing(part)
    if (part.sizeBytes === 0) return part

    const { broker, connection, clientId } = this.#call
    // Only a client that fetches on demand shows by its next fetch whether it has handled a record.
    const isIsolated =
      this.#needs.fetchesOnDemand &&
      broker.refetches.isIsolated(connection, clientId ?? '', topicOf(part), part)
    const delivered = isIsolated ? withFirstRecord(part) : part
    return this.#needs.skipMarkers ? skipEmptyBatches(delivered, broker.world.clock.wallMs()) : delivered
  }

  #afterMissing(part: FetchedPartition): FetchedPartition {
    const { broker, clientId, connection } = this.#call
    broker.missedRecords.onMissed(topicOf(part), part, clientId ?? '', connection.socket.remoteAddress)
    // A marker causes no commit. If no record follows it, the group's offset would stay behind and show a lag.
    if (this.#needs.skipMarkers && part.logStartOffset !== part.highWatermark)
      return skipToLogStart(part, broker.world.clock.wallMs())
    broker.logStartResets.onMissed(connection, topicOf(part), part)
    return emptyPart(part.target, part.errorCode)
  }

  #count(parts: readonly FetchedPartition[]): void {
    const { broker, connection, clientId } = this.#call
    if (connection.closed || this.#isForwarded) return
    const readBytes = new Map<string, number>()
    for (const part of parts) {
      const { target, sizeBytes, errorCode } = part
      const topic = topicOf(part)
      if (sizeBytes > 0) {
        readBytes.set(topic, (readBytes.get(topic) ?? 0) + sizeBytes)
        broker.refetches.onDelivered(connection, clientId ?? '', topic, part, this.#needs.fetchesOnDemand)
      }
      broker.traffic.onFetched(topic, target.topicId, sizeBytes, errorCode !== 0)
      broker.usage.onFetched(topic, connection.principal, sizeBytes)
    }
    const kind = broker.gateway.hidesLeadersFrom('Fetch', this.#call) ? 'gatewayReads' : 'directReads'
    for (const [topic, sizeBytes] of readBytes) broker.work.count(kind, topic, '', sizeBytes)
  }
}
