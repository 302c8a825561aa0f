/** Which partitions the application has paused, whether or not they are assigned. */
import type { TopicPartition } from '../../client/index.ts'
import type { TopicSelection } from './types.ts'

export class Pauses {
  /** A partition's own state overrides that of its topic. */
  readonly #topics = new Map<
    string,
    { readonly isPaused: boolean; readonly partitions: Map<number, boolean> }
  >()

  set({ topic, partitions }: TopicSelection, isPaused: boolean): void {
    if (partitions === undefined || !this.#topics.has(topic))
      this.#topics.set(topic, { isPaused: isPaused && partitions === undefined, partitions: new Map() })
    for (const partition of partitions ?? []) this.#topics.get(topic)?.partitions.set(partition, isPaused)
  }

  has({ topic, partition }: TopicPartition): boolean {
    const state = this.#topics.get(topic)
    return state?.partitions.get(partition) ?? state?.isPaused ?? false
  }

  clear(): void {
    this.#topics.clear()
  }
}
