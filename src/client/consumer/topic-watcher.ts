/** Keeps the metadata of a consumer's topics fresh: by age, and with back-off on request. */
import { errorCode } from '../../protocol/errors.ts'
import { brokerError, ClientError } from '../client-error.ts'
import type { TopicMetadata } from '../cluster.ts'
import { Condition } from '../group/condition.ts'
import type { SubscribedTopics } from '../group/membership.ts'
import type { ConsumerContext } from './consumer-context.ts'

interface WatcherContext extends Pick<ConsumerContext, 'cluster' | 'errors'> {
  readonly config: Pick<ConsumerContext['config'], 'topics' | 'metadataMaxAgeMs' | 'waitForTopics'>
  readonly assignment: { readonly states: readonly { readonly topic: string }[] }
}

/** A new topic takes a moment to reach every broker. */
const MISSING_GRACE_MS = 1_000
/** A requested refresh after this much quiet starts the back-off again. */
const QUIET_MS = 2_000

/** Removes the flags that make `test` stateful. Any other pattern is kept, because a subclass may do its own matching. */
function stateless(pattern: RegExp): RegExp {
  return /[gy]/.test(pattern.flags) ? new RegExp(pattern.source, pattern.flags.replace(/[gy]/g, '')) : pattern
}

export class TopicWatcher implements SubscribedTopics {
  readonly pattern: RegExp | null
  readonly #context: WatcherContext
  readonly #onRefreshed: () => void
  readonly #changed: Condition
  readonly #topics = new Map<string, TopicMetadata>()
  /** Required topics that have existed, so that waiting for their creation is not the remedy. */
  readonly #deleted = new Set<string>()
  readonly #missingSinceMs = new Map<string, number>()
  #namesById = new Map<string, string>()
  #names: readonly string[]
  /** The topics of other members, which the group's leader watches. */
  #foreignNames: readonly string[] = []
  #isRequested = true
  #hasLoaded = false

  constructor(context: WatcherContext, onRefreshed: () => void) {
    const { topics = [] } = context.config
    const isPattern = 'source' in topics
    this.#context = context
    this.#onRefreshed = onRefreshed
    this.#changed = new Condition(context.cluster.world.clock)
    this.pattern = isPattern ? stateless(topics) : null
    const names = isPattern ? [] : topics.map((topic) => (typeof topic === 'string' ? topic : topic.name))
    this.#names = [...new Set(names)].sort()
  }

  get hasLoaded(): boolean {
    return this.#hasLoaded
  }

  get names(): readonly string[] {
    return this.#names
  }

  includes(topic: string): boolean {
    if (this.pattern === null) return this.#names.includes(topic)
    return this.pattern.test(topic) && !this.#topics.get(topic)?.isInternal
  }

  get(topic: string): TopicMetadata | undefined {
    return this.#topics.get(topic)
  }

  nameOf(topicId: string): string | undefined {
    return this.#namesById.get(topicId)
  }

  partitionCount(topic: string): number | undefined {
    return this.#topics.get(topic)?.partitions.length
  }

  async watch(topics: readonly string[]): Promise<ReadonlyMap<string, number>> {
    this.#foreignNames = topics
    await this.#refresh()
    return new Map(
      topics.flatMap((topic) => {
        const count = this.partitionCount(topic)
        return count === undefined ? [] : [[topic, count]]
      }),
    )
  }

  requestRefresh(): void {
    this.#isRequested = true
    this.#changed.notify()
  }

  close(): void {
    this.#changed.close()
  }

  async run(): Promise<void> {
    const { cluster, config, errors } = this.#context
    const { clock } = cluster.world
    for (let streak = 1; !this.#changed.isClosed; streak++) {
      this.#isRequested = false
      try {
        await this.#changed.race(this.#refresh())
        errors.onConnected()
        errors.onSuccess(this)
        if (this.#missingSinceMs.size === 0) errors.onSuccess(this.#missingSinceMs)
      } catch (error) {
        if (this.#changed.isClosed) return
        if (error instanceof ClientError && error.code === 'CLOSED') throw error
        this.#isRequested = true
        errors.onFailure(this, error)
      }
      if (this.#changed.isClosed) return
      this.#onRefreshed()
      const refreshedMs = clock.monotonicMs()
      await this.#changed.sleep(Math.min(cluster.retryDelayMs(streak), config.metadataMaxAgeMs))
      if (!this.#isRequested)
        await this.#changed.wait(refreshedMs + config.metadataMaxAgeMs - clock.monotonicMs())
      if (!this.#isRequested || clock.monotonicMs() - refreshedMs > QUIET_MS) streak = 0
    }
  }

  async #refresh(): Promise<void> {
    const { cluster, assignment } = this.#context
    const required = new Set(
      this.pattern === null ? [...this.#names, ...assignment.states.map(({ topic }) => topic)] : [],
    )
    const wanted = this.pattern === null ? [...new Set([...required, ...this.#foreignNames])] : null
    const { topics } = await cluster.refresh(wanted)
    const listed = new Set<string>()
    for (const topic of topics) {
      if (topic.name === null) continue
      listed.add(topic.name)
      // The cluster's copy hides leaders that it knows to be stale.
      if (topic.errorCode === 0) this.#topics.set(topic.name, cluster.cachedTopic(topic.name) ?? topic)
      if (topic.errorCode === 0) this.#missingSinceMs.delete(topic.name)
      else await this.#onTopicError(topic.name, topic.errorCode, required.has(topic.name))
    }
    for (const name of [...this.#topics.keys()].filter((known) => !listed.has(known))) {
      if (wanted === null && this.includes(name))
        await this.#onTopicError(name, errorCode.UNKNOWN_TOPIC_OR_PARTITION, false)
      else if (!this.#foreignNames.includes(name) || wanted === null) this.#topics.delete(name)
    }
    for (const name of this.#missingSinceMs.keys()) if (!required.has(name)) this.#missingSinceMs.delete(name)
    this.#namesById = new Map([...this.#topics].map(([name, { topicId }]) => [topicId, name]))
    if (this.pattern !== null)
      this.#names = [...this.#topics.keys()].filter((name) => this.includes(name)).sort()
    this.#hasLoaded = true
  }

  async #onTopicError(name: string, code: number, isRequired: boolean): Promise<void> {
    const { cluster, config, errors } = this.#context
    const error = brokerError(code, `topic ${name}`)
    if (isRequired || error.code === 'LEADER_NOT_AVAILABLE') this.requestRefresh()
    if (code !== errorCode.UNKNOWN_TOPIC_OR_PARTITION) {
      if (isRequired && !error.retriable) errors.report(error)
      return
    }
    try {
      // An isolated broker does not know a new topic. This asks every broker.
      cluster.forget(name)
      this.#topics.set(name, await cluster.topic(name))
      this.#missingSinceMs.delete(name)
    } catch (missing) {
      // A topic also disappears from a pattern's listing when the client loses access to it.
      const codes = [error.code, 'TOPIC_AUTHORIZATION_FAILED']
      if (!(missing instanceof ClientError) || !codes.includes(missing.code)) throw missing
      const wasKnown = this.#topics.delete(name)
      if (!isRequired || config.waitForTopics) return
      if (wasKnown) this.#deleted.add(name)
      const nowMs = cluster.world.clock.monotonicMs()
      const sinceMs = this.#missingSinceMs.get(name) ?? nowMs
      this.#missingSinceMs.set(name, sinceMs)
      if (nowMs - sinceMs < MISSING_GRACE_MS) return
      if (missing.code === error.code && !this.#deleted.has(name))
        missing.message += '; create it, or set waitForTopics to wait for it'
      errors.onFailure(this.#missingSinceMs, missing)
    }
  }
}
