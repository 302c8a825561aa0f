/**
 * Creates the internal topics of streams groups in the background. Members that report the same missing topic share one
 * attempt.
 */
import type { InternalTopic } from '../../../coordination/groups/streams/streams-group.ts'
import type { Clock } from '../../../runtime/clock.ts'

/** Time between attempts to create an internal topic of a streams group, and for which a failure is reported. */
const INTERNAL_TOPIC_RETRY_MS = 2_000
const INTERNAL_TOPIC_FAILURE_RETENTION_MS = 60_000

/** Resolves with the reason for each topic that could not be created. */
export type CreateTopics = (topics: readonly InternalTopic[]) => Promise<ReadonlyMap<string, string>>

export class InternalTopicCreations {
  readonly #clock: () => Pick<Clock, 'schedule'>
  /** The latest attempt to create each topic. The topic is not requested again until `isRetryDue`. */
  readonly #recent = new Map<string, { isRetryDue: boolean; failure: string | null }>()

  constructor(clock: () => Pick<Clock, 'schedule'>) {
    this.#clock = clock
  }

  /** Starts the creations that are due. Returns the earlier failures among `topics`, as `name (reason)`. */
  request(topics: readonly InternalTopic[], create: CreateTopics): string[] {
    const due = topics.filter(({ name }) => this.#recent.get(name)?.isRetryDue ?? true)
    if (due.length > 0) void this.#attempt(due, create)
    return topics.flatMap(({ name }) => {
      const failure = this.#recent.get(name)?.failure
      return failure ? `${name} (${failure})` : []
    })
  }

  async #attempt(topics: readonly InternalTopic[], create: CreateTopics): Promise<void> {
    const attempts = topics.map(({ name }) => {
      const attempt = { isRetryDue: false, failure: this.#recent.get(name)?.failure ?? null }
      this.#recent.set(name, attempt)
      return { name, attempt }
    })

    const failures = await create(topics).catch(
      (error: unknown) => new Map(topics.map(({ name }) => [name, String(error)])),
    )
    for (const { name, attempt } of attempts) attempt.failure = failures.get(name) ?? null

    this.#clock().schedule(INTERNAL_TOPIC_RETRY_MS, () => {
      for (const { attempt } of attempts) attempt.isRetryDue = true
    })
    this.#clock().schedule(INTERNAL_TOPIC_FAILURE_RETENTION_MS, () => {
      for (const { name, attempt } of attempts)
        if (this.#recent.get(name) === attempt) this.#recent.delete(name)
    })
  }
}
