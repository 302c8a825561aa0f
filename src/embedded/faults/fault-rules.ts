/**
 * The rules that inject faults into requests: an error code or a delay.
 *
 * Rules are checked in creation order. The first matching delay and the first matching error apply. A rule is
 * removed after `times` matches. A rule with a topic matches only requests for that topic, and fails only
 * that topic.
 */
import { type ErrorName, errorCode } from '../../protocol/errors.ts'
import { type ApiName, errorResponders } from './error-responses.ts'
import { type TopicApiName, topicLists } from './topic-lists.ts'

export type FaultCode = Exclude<ErrorName, 'NONE'>

interface FaultLimit {
  /** How many requests the fault applies to. Default: unlimited. */
  readonly times?: number
}

type OfTopic<A extends ApiName> = A extends TopicApiName
  ? { readonly topic?: string }
  : { readonly topic?: never }

export type FailFault<A extends ApiName = ApiName> = FaultLimit &
  OfTopic<A> & {
    readonly code: FaultCode
    /**
     * Executes the request but still responds with the error, which a client cannot distinguish from a real
     * failure.
     */
    readonly executed?: boolean
  }

export type DelayFault<A extends ApiName = ApiName> = FaultLimit &
  OfTopic<A> & {
    /** How long the request waits before it is processed. */
    readonly ms: number
  }

/** A handle to an injected fault. */
export interface Fault {
  /** How many requests the fault has applied to. */
  readonly count: number
  /** Removes the fault. */
  end(): void
}

export interface InjectedError {
  readonly code: number
  readonly topic: string | null
  readonly executed: boolean
}

interface Rule {
  readonly api: ApiName
  readonly topic: string | null
  readonly effect: { readonly delayMs: number } | Omit<InjectedError, 'topic'>
  timesLeft: number
  count: number
}

/** The faults for one request. */
export interface Injection {
  readonly delayMs: number
  readonly error: InjectedError | null
}

const NO_INJECTION: Injection = { delayMs: 0, error: null }

export class FaultRules {
  #rules: Rule[] = []

  /** Throws a RangeError for an unknown API or error code. */
  fail<A extends ApiName>(api: A, fault: FailFault<A>): Fault {
    if (!Object.hasOwn(errorCode, fault.code) || (fault.code as ErrorName) === 'NONE')
      throw new RangeError(
        `"${fault.code}" is not a Kafka error code; use a name such as NOT_LEADER_OR_FOLLOWER`,
      )
    return this.#add(api, fault, {
      code: errorCode[fault.code],
      executed: fault.executed ?? false,
    })
  }

  delay<A extends ApiName>(api: A, fault: DelayFault<A>): Fault {
    if (!Number.isFinite(fault.ms) || fault.ms < 0)
      throw new RangeError(`ms: ${fault.ms} is not a valid delay`)
    return this.#add(api, fault, { delayMs: fault.ms })
  }

  /**
   * Returns the faults for a request and counts them. `names` reports whether the request includes a topic.
   */
  match(api: ApiName, names: (topic: string) => boolean): Injection {
    if (this.#rules.length === 0) return NO_INJECTION
    let { delayMs, error } = NO_INJECTION
    for (const rule of [...this.#rules]) {
      if (rule.api !== api || (rule.topic !== null && !names(rule.topic))) continue
      if ('delayMs' in rule.effect) {
        if (delayMs > 0) continue
        delayMs = rule.effect.delayMs
      } else {
        if (error !== null) continue
        error = { ...rule.effect, topic: rule.topic }
      }
      rule.count++
      if (--rule.timesLeft === 0) this.#end(rule)
    }
    return { delayMs, error }
  }

  clear(): void {
    this.#rules = []
  }

  #add(api: ApiName, bounds: FaultLimit & { readonly topic?: string }, effect: Rule['effect']): Fault {
    const { times = Number.POSITIVE_INFINITY, topic = null } = bounds
    if (!Object.hasOwn(errorResponders, api))
      throw new RangeError(
        `"${api}" is not a supported API; use one of ${Object.keys(errorResponders).join(', ')}`,
      )
    if (times !== Number.POSITIVE_INFINITY && (!Number.isInteger(times) || times < 1))
      throw new RangeError(`times: ${times} is not a positive integer`)
    if (topic !== null && !Object.hasOwn(topicLists, api))
      throw new RangeError(`${api} requests have no topics; omit the topic option`)
    const rule: Rule = { api, topic, effect, timesLeft: times, count: 0 }
    this.#rules.push(rule)
    return {
      get count() {
        return rule.count
      },
      end: () => this.#end(rule),
    }
  }

  #end(rule: Rule): void {
    this.#rules = this.#rules.filter((other) => other !== rule)
  }
}
