/**
 * Wraps the broker's handlers with fault injection, in test clusters only.
 *
 * Requests between nodes are never affected. A failed request is not executed unless the rule says so. If a
 * rule fails one topic, the request is executed for the others. A Fetch is always executed, without waiting,
 * because only its session knows all its partitions.
 */

import { withOverrides } from '../../broker/handlers/common/call-overrides.ts'
import { CurrentLeaders } from '../../broker/handlers/common/current-leaders.ts'
import type { Call, Handler } from '../../broker/handlers/common/handler.ts'
import { handlers } from '../../broker/handlers/index.ts'
import { codeForVersion } from '../../broker/requests/legacy-error-codes.ts'
import { errorMessage } from '../../protocol/error-messages.ts'
import { errorCode } from '../../protocol/errors.ts'
import type { FetchRequest } from '../../protocol/messages/fetch.ts'
import type { MetadataRequest } from '../../protocol/messages/metadata.ts'
import type { ProduceRequest } from '../../protocol/messages/produce.ts'
import { type ApiName, type ErrorContext, errorResponders } from './error-responses.ts'
import type { FaultRules, InjectedError } from './fault-rules.ts'
import {
  hasTopics,
  type NameOf,
  requestedTopics,
  requestWith,
  responseTopics,
  responseWith,
  type TopicApiName,
} from './topic-lists.ts'

const ACKS_NONE = 0
const FIRST_PRODUCE_WITH_LEADERS = 10
const FIRST_FETCH_WITH_LEADERS = 16
/** Session errors go into the top-level error code. */
const SESSION_CODES: ReadonlySet<number> = new Set([
  errorCode.FETCH_SESSION_ID_NOT_FOUND,
  errorCode.INVALID_FETCH_SESSION_EPOCH,
  errorCode.FETCH_SESSION_TOPIC_ID_ERROR,
])

/** `isNode` recognizes the addresses that other nodes connect from. */
export function faultyHandlers(rules: FaultRules, isNode: (address: string) => boolean): readonly Handler[] {
  return handlers.map((handler) => {
    const api = handler.api.name as ApiName
    return {
      ...handler,
      handle(request: unknown, call: Call<unknown>) {
        if (isNode(call.connection.socket.remoteAddress)) {
          handler.handle(request, call)
          return
        }
        const injection = rules.match(api, (topic) => includesTopic(api, request, call, topic))
        const proceed = (later: Call<unknown>): void => {
          if (injection.error === null) handler.handle(request, later)
          else new FailedRequest(handler, api, request, later, injection.error).respond()
        }
        if (injection.delayMs > 0) delayCall(call, injection.delayMs, proceed)
        else proceed(call)
      },
    }
  })
}

/** Keeps the request's frame during the delay, and hands it to the handler if the handler keeps it too. */
function delayCall(call: Call<unknown>, delayMs: number, proceed: (call: Call<unknown>) => void): void {
  const release = call.keepFrame()
  call.broker.world.clock.schedule(delayMs, () => {
    let isKept = false
    proceed(
      withOverrides(call, {
        keepFrame() {
          isKept = true
          return release
        },
      }),
    )
    if (!isKept) release()
  })
}

function namesOf(call: Call<unknown>): NameOf {
  return (topicId) => call.broker.quorum.image.topics.get(topicId)?.name
}

function includesTopic(api: ApiName, request: unknown, call: Call<unknown>, topic: string): boolean {
  if (!hasTopics(api)) return false
  const requested = api === 'Fetch' ? wholeFetch(request as FetchRequest, call) : request
  const topics = requestedTopics(api, requested, namesOf(call))
  return (
    topics.includes(topic) ||
    (requestsAllTopics(api, requested, call.apiVersion) && call.broker.quorum.image.topicIds.has(topic))
  )
}

/** In some APIs, a null or empty topic list means all topics. */
function requestsAllTopics(api: ApiName, request: unknown, apiVersion: number): boolean {
  const { topics } = request as { readonly topics?: readonly unknown[] | null }
  const meansAllByNone = api === 'DescribeTopicPartitions' || (api === 'Metadata' && apiVersion === 0)
  return (api === 'Metadata' && topics === null) || (meansAllByNone && topics?.length === 0)
}

/** Adds the partitions of the request's fetch session. */
function wholeFetch(request: FetchRequest, { broker }: Call<unknown>): FetchRequest {
  const session = request.sessionEpoch > 0 ? broker.fetchSessions.session(request.sessionId) : undefined
  if (session === undefined) return request
  const known = [...session.targets.values()].map(({ topic, topicId, index }) => ({
    topic,
    topicId,
    partitions: [{ partition: index }],
  }))
  return { ...request, topics: [...request.topics, ...known] as FetchRequest['topics'] }
}

/** A request that gets an injected error. */
class FailedRequest {
  readonly #handler: Handler
  readonly #api: ApiName
  readonly #request: unknown
  readonly #call: Call<unknown>
  readonly #error: InjectedError
  readonly #errorContext: ErrorContext
  readonly #nameOf: NameOf

  constructor(handler: Handler, api: ApiName, request: unknown, call: Call<unknown>, error: InjectedError) {
    this.#handler = handler
    this.#api = api
    this.#request = request
    this.#call = call
    this.#error = error
    const { apiVersion } = call
    const code = codeForVersion(handler.api.key, apiVersion, error.code)
    this.#errorContext = { code, apiVersion, message: errorMessage(code) }
    this.#nameOf = namesOf(call)
  }

  respond(): void {
    const api = this.#api
    if (api === 'Produce' && (this.#request as ProduceRequest).acks === ACKS_NONE) {
      // There is no response, so close the connection as the broker would.
      this.#call.disconnect(`injected error ${this.#errorContext.code} into a Produce request with acks=0`)
      return
    }
    if (api === 'Fetch') this.#respondToFetch(this.#request as FetchRequest)
    else if (this.#error.executed) this.#execute(this.#request, this.#request)
    else if (hasTopics(api)) this.#respondPerTopic(api)
    else this.#call.reply(this.#errorResponse(this.#request))
  }

  #respondPerTopic(api: TopicApiName): void {
    if (requestsAllTopics(api, this.#request, this.#call.apiVersion)) {
      this.#execute(this.#request, null)
      return
    }
    const rest = requestWith(api, this.#request, this.#nameOf, (topic) => !this.#isFailed(topic))
    if (requestedTopics(api, rest, this.#nameOf).length > 0) this.#execute(rest, this.#request)
    // Metadata must still list the brokers: clients take a response without any for a starting broker's and
    // ignore its errors. Keep the topics, because an empty list means all topics in version 0, but do not
    // create them.
    else if (api === 'Metadata')
      this.#execute({ ...(this.#request as MetadataRequest), allowAutoTopicCreation: false }, this.#request)
    else this.#call.reply(this.#errorResponse(this.#request))
  }

  #respondToFetch(request: FetchRequest): void {
    if (SESSION_CODES.has(this.#errorContext.code)) {
      this.#call.reply({ throttleTimeMs: 0, errorCode: this.#errorContext.code, responses: [] })
      return
    }
    const whole = oncePerPartition(wholeFetch(request, this.#call))
    this.#execute({ ...request, maxWaitMs: 0 }, whole)
  }

  /**
   * Executes `request`, then overwrites the results of the failed topics. Those come from `requested`, or
   * from the response if it is null.
   */
  #execute(request: unknown, requested: unknown): void {
    const api = this.#api
    const reply = (body: unknown, sent?: () => void): void => {
      if (!hasTopics(api)) {
        this.#call.reply(this.#errorResponse(requested), sent)
        return
      }
      const isFailed = (topic: string | undefined): boolean => this.#isFailed(topic)
      const named = requested ?? { topics: responseTopics(api, body) }
      const errors = this.#errorResponse(requestWith(api, named, this.#nameOf, isFailed))
      this.#call.reply(responseWith(api, body, errors, this.#nameOf, isFailed), sent)
    }
    this.#handler.handle(request, withOverrides(this.#call, { reply }))
  }

  #isFailed(topic: string | undefined): boolean {
    return this.#error.topic === null || topic === this.#error.topic
  }

  #errorResponse(request: unknown): unknown {
    const errorBody = errorResponders[this.#api].respond(request, this.#errorContext)
    return this.#errorContext.code === errorCode.NOT_LEADER_OR_FOLLOWER
      ? this.#withLeaders(errorBody)
      : errorBody
  }

  /** Adds the leader hints that accompany NOT_LEADER_OR_FOLLOWER (KIP-951). */
  #withLeaders(errorBody: unknown): unknown {
    const { apiVersion } = this.#errorContext
    const hasLeaderHints =
      (this.#api === 'Produce' && apiVersion >= FIRST_PRODUCE_WITH_LEADERS) ||
      (this.#api === 'Fetch' && apiVersion >= FIRST_FETCH_WITH_LEADERS)
    if (!hasLeaderHints) return errorBody
    const leaders = new CurrentLeaders(this.#call as Call<never>)
    const { responses, ...rest } = errorBody as { readonly responses: readonly Record<string, unknown>[] }
    const hinted = responses.map((response) => {
      const list = this.#api === 'Produce' ? 'partitionResponses' : 'partitions'
      const topic = { name: String(response.name ?? response.topic ?? ''), topicId: String(response.topicId) }
      const partitions = (response[list] as readonly Record<string, unknown>[]).map((partition) => ({
        ...partition,
        currentLeader: leaders.leaderOf(topic, Number(partition.index ?? partition.partitionIndex)),
      }))
      return { ...response, [list]: partitions }
    })
    return { ...rest, responses: hinted, nodeEndpoints: leaders.endpoints }
  }
}

function oncePerPartition(request: FetchRequest): FetchRequest {
  const seen = new Set<string>()
  const topics = new Map<string, FetchRequest['topics'][number]>()
  for (const { topic, topicId, partitions } of request.topics) {
    const key = `${topic} ${topicId}`
    const fresh = partitions.filter(({ partition }) => !seen.has(`${key} ${partition}`))
    for (const { partition } of fresh) seen.add(`${key} ${partition}`)
    const known = topics.get(key)?.partitions ?? []
    topics.set(key, { topic, topicId, partitions: [...known, ...fresh] })
  }
  return { ...request, topics: [...topics.values()] }
}
