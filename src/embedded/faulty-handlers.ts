/**
 * Wraps the broker's handlers with fault injection, in test clusters only.
 *
 * Requests between nodes are never affected. A failed request is not executed unless the rule says so. If a
 * rule fails one topic, the request is executed for the others. A Fetch is always executed, without waiting,
 * because only its session knows all its partitions.
 */

import { CurrentLeaders } from '../broker/handlers/common/current-leaders.ts'
import type { Call, Handler } from '../broker/handlers/common/handler.ts'
import { codeForVersion } from '../broker/handlers/common/legacy-error-codes.ts'
import { handlers } from '../broker/handlers/index.ts'
import { errorMessage } from '../protocol/error-messages.ts'
import { errorCode } from '../protocol/errors.ts'
import type { FetchRequest } from '../protocol/messages/fetch.ts'
import type { MetadataRequest } from '../protocol/messages/metadata.ts'
import type { ProduceRequest } from '../protocol/messages/produce.ts'
import type { FaultRules, RefusalStrike } from './fault-rules.ts'
import { type ApiName, type Refusing, refusals } from './refusals.ts'
import {
  answeredTopics,
  answerWith,
  askedTopics,
  hasTopics,
  type NameOf,
  requestWith,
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
        const strike = rules.strike(api, (topic) => asksFor(api, request, call, topic))
        const goOn = (later: Call<unknown>): void => {
          if (strike.refusal === null) handler.handle(request, later)
          else new StruckRequest(handler, api, request, later, strike.refusal).answer()
        }
        if (strike.delayMs > 0) holdBack(call, strike.delayMs, goOn)
        else goOn(call)
      },
    }
  })
}

/** Keeps the request's frame during the delay, and hands it to the handler if the handler keeps it too. */
function holdBack(call: Call<unknown>, delayMs: number, goOn: (call: Call<unknown>) => void): void {
  const release = call.keepFrame()
  call.broker.world.clock.schedule(delayMs, () => {
    let isKept = false
    goOn(
      callLike(call, {
        keepFrame() {
          isKept = true
          return release
        },
      }),
    )
    if (!isKept) release()
  })
}

/** Returns `call` with some methods overridden. */
function callLike(
  call: Call<unknown>,
  own: Partial<Pick<Call<unknown>, 'reply' | 'keepFrame'>>,
): Call<unknown> {
  return {
    apiVersion: call.apiVersion,
    clientId: call.clientId,
    connection: call.connection,
    broker: call.broker,
    reply: own.reply ?? ((body, sent) => call.reply(body, sent)),
    completeWithoutResponse: () => call.completeWithoutResponse(),
    disconnect: (reason) => call.disconnect(reason),
    keepFrame: own.keepFrame ?? (() => call.keepFrame()),
    get memory() {
      return call.memory
    },
  }
}

function namesOf(call: Call<unknown>): NameOf {
  return (topicId) => call.broker.quorum.image.topics.get(topicId)?.name
}

function asksFor(api: ApiName, request: unknown, call: Call<unknown>, topic: string): boolean {
  if (!hasTopics(api)) return false
  const asked = api === 'Fetch' ? wholeFetch(request as FetchRequest, call) : request
  const topics = askedTopics(api, asked, namesOf(call))
  return (
    topics.includes(topic) ||
    (asksForAll(api, asked, call.apiVersion) && call.broker.quorum.image.topicIds.has(topic))
  )
}

/** In some APIs, a null or empty topic list means all topics. */
function asksForAll(api: ApiName, request: unknown, apiVersion: number): boolean {
  const { topics } = request as { readonly topics?: readonly unknown[] | null }
  const meansAllByNone = api === 'DescribeTopicPartitions' || (api === 'Metadata' && apiVersion === 0)
  return (api === 'Metadata' && topics === null) || (meansAllByNone && topics?.length === 0)
}

/** Adds the partitions of the request's fetch session. */
function wholeFetch(request: FetchRequest, { broker }: Call<unknown>): FetchRequest {
  const session = request.sessionEpoch > 0 ? broker.fetchSessions.session(request.sessionId) : undefined
  if (session === undefined) return request
  const known = [...session.wanted.values()].map(({ topic, topicId, index }) => ({
    topic,
    topicId,
    partitions: [{ partition: index }],
  }))
  return { ...request, topics: [...request.topics, ...known] as FetchRequest['topics'] }
}

/** A request that gets an injected error. */
class StruckRequest {
  readonly #handler: Handler
  readonly #api: ApiName
  readonly #request: unknown
  readonly #call: Call<unknown>
  readonly #refusal: RefusalStrike
  readonly #refusing: Refusing
  readonly #nameOf: NameOf

  constructor(handler: Handler, api: ApiName, request: unknown, call: Call<unknown>, refusal: RefusalStrike) {
    this.#handler = handler
    this.#api = api
    this.#request = request
    this.#call = call
    this.#refusal = refusal
    const { apiVersion } = call
    const code = codeForVersion(handler.api.key, apiVersion, refusal.code)
    this.#refusing = { code, apiVersion, message: errorMessage(code) }
    this.#nameOf = namesOf(call)
  }

  answer(): void {
    const api = this.#api
    if (api === 'Produce' && (this.#request as ProduceRequest).acks === ACKS_NONE) {
      // There is no response, so close the connection as the broker would.
      this.#call.disconnect(`injected error ${this.#refusing.code} into a Produce request with acks=0`)
      return
    }
    if (api === 'Fetch') this.#answerFetch(this.#request as FetchRequest)
    else if (this.#refusal.carriedOut) this.#carryOut(this.#request, this.#request)
    else if (hasTopics(api)) this.#answerTopics(api)
    else this.#call.reply(this.#refused(this.#request))
  }

  #answerTopics(api: TopicApiName): void {
    if (asksForAll(api, this.#request, this.#call.apiVersion)) {
      this.#carryOut(this.#request, null)
      return
    }
    const rest = requestWith(api, this.#request, this.#nameOf, (topic) => !this.#isStruck(topic))
    if (askedTopics(api, rest, this.#nameOf).length > 0) this.#carryOut(rest, this.#request)
    // Metadata must still list the brokers: clients take a response without any for a starting broker's and
    // ignore its errors. Keep the topics, because an empty list means all topics in version 0, but do not
    // create them.
    else if (api === 'Metadata')
      this.#carryOut({ ...(this.#request as MetadataRequest), allowAutoTopicCreation: false }, this.#request)
    else this.#call.reply(this.#refused(this.#request))
  }

  #answerFetch(request: FetchRequest): void {
    if (SESSION_CODES.has(this.#refusing.code)) {
      this.#call.reply({ throttleTimeMs: 0, errorCode: this.#refusing.code, responses: [] })
      return
    }
    const whole = oncePerPartition(wholeFetch(request, this.#call))
    this.#carryOut({ ...request, maxWaitMs: 0 }, whole)
  }

  /**
   * Executes `request`, then overwrites the results of the failed topics. Those come from `requested`, or
   * from the response if it is null.
   */
  #carryOut(request: unknown, asked: unknown): void {
    const api = this.#api
    const reply = (body: unknown, sent?: () => void): void => {
      if (!hasTopics(api)) {
        this.#call.reply(this.#refused(asked), sent)
        return
      }
      const isStruck = (topic: string | undefined): boolean => this.#isStruck(topic)
      const named = asked ?? { topics: answeredTopics(api, body) }
      const refused = this.#refused(requestWith(api, named, this.#nameOf, isStruck))
      this.#call.reply(answerWith(api, body, refused, this.#nameOf, isStruck), sent)
    }
    this.#handler.handle(request, callLike(this.#call, { reply }))
  }

  #isStruck(topic: string | undefined): boolean {
    return this.#refusal.topic === null || topic === this.#refusal.topic
  }

  #refused(request: unknown): unknown {
    const answer = refusals[this.#api].answer(request, this.#refusing)
    return this.#refusing.code === errorCode.NOT_LEADER_OR_FOLLOWER ? this.#withLeaders(answer) : answer
  }

  /** Adds the leader hints that accompany NOT_LEADER_OR_FOLLOWER (KIP-951). */
  #withLeaders(answer: unknown): unknown {
    const { apiVersion } = this.#refusing
    const isTold =
      (this.#api === 'Produce' && apiVersion >= FIRST_PRODUCE_WITH_LEADERS) ||
      (this.#api === 'Fetch' && apiVersion >= FIRST_FETCH_WITH_LEADERS)
    if (!isTold) return answer
    const leaders = new CurrentLeaders(this.#call as Call<never>)
    const { responses, ...rest } = answer as { readonly responses: readonly Record<string, unknown>[] }
    const told = responses.map((response) => {
      const list = this.#api === 'Produce' ? 'partitionResponses' : 'partitions'
      const topic = { name: String(response.name ?? response.topic ?? ''), topicId: String(response.topicId) }
      const partitions = (response[list] as readonly Record<string, unknown>[]).map((partition) => ({
        ...partition,
        currentLeader: leaders.leaderOf(topic, Number(partition.index ?? partition.partitionIndex)),
      }))
      return { ...response, [list]: partitions }
    })
    return { ...rest, responses: told, nodeEndpoints: leaders.endpoints }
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
