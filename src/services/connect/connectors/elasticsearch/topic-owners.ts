/**
 * Keeps a recreated topic from taking the ids of its predecessor's documents, which are `TOPIC+PARTITION+OFFSET`.
 *
 * An index's `_meta` has the id of the first topic that wrote to it under each name. A later topic appends its own id.
 */
import { messageOf } from '../../../../common/errors.ts'
import { isRetriable, type SinkTaskContext } from '../../api/index.ts'
import { cached } from '../../converters/values.ts'
import type { SearchClient } from './search-client.ts'

const META_KEY = 'sluice_topic_ids'

export class TopicOwners {
  readonly #client: SearchClient
  readonly #context: SinkTaskContext
  /** By index and topic name. */
  readonly #owners = new Map<string, Map<string, string>>()
  #expired = new Set<string>()
  /** An index may exist only after its first document. */
  #unsaved: { readonly index: string; readonly topic: string; readonly topicId: string }[] = []

  constructor(client: SearchClient, context: SinkTaskContext) {
    this.#client = client
    this.#context = context
  }

  knownOwner(index: string, topic: string): string | undefined {
    const topicId = this.#owners.get(index)?.get(topic)
    if (topicId !== undefined && this.#expired.delete(index))
      for (const [name, id] of this.#owners.get(index) ?? [])
        this.#unsaved.push({ index, topic: name, topicId: id })
    return topicId
  }

  /** After its next document, each index gets its owners again if it has lost them. */
  expire(): void {
    this.#expired = new Set(this.#owners.keys())
  }

  /** `topicId` becomes the owner if there is none. */
  async fetchOwner(index: string, topic: string, topicId: string): Promise<string> {
    const metas = await this.#client.fetchMetas(index).catch((error: unknown) => this.#warn(index, error))
    const stored = [...(metas?.values() ?? [])]
      .map((meta) => (meta[META_KEY] as Record<string, unknown> | undefined)?.[topic])
      .find((id) => typeof id === 'string')
    if (stored === undefined) this.#unsaved.push({ index, topic, topicId })

    cached(this.#owners, index, () => new Map()).set(topic, stored ?? topicId)
    return stored ?? topicId
  }

  async save(): Promise<void> {
    for (const { index, topic, topicId } of this.#unsaved)
      await this.#store(index, topic, topicId).catch((error: unknown) => this.#warn(index, error))
    this.#unsaved = []
  }

  async #store(index: string, topic: string, topicId: string): Promise<void> {
    // The older indices of an alias are often read-only.
    const [newest, meta] = [...(await this.#client.fetchMetas(index))].at(-1) ?? []
    const ids = (meta?.[META_KEY] ?? {}) as object
    if (newest === undefined || Object.hasOwn(ids, topic)) return
    await this.#client.replaceMeta(newest, { ...meta, [META_KEY]: { ...ids, [topic]: topicId } })
  }

  /** Writing documents needs no right to the mapping, so a refusal stops nothing. */
  #warn(index: string, error: unknown): undefined {
    if (isRetriable(error)) throw error
    this.#context.setWarning(
      'topic ids',
      `A recreated topic could overwrite the documents of index ${index}, because the sink cannot keep the topic's id in its mapping. ${messageOf(error)}`,
    )
    return undefined
  }
}
