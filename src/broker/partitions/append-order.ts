/**
 * Keeps appends in order while some of them wait for asynchronous validation.
 *
 * An append waits first for the earlier appends of its connection, then for those of its partition. It joins the
 * partition's queue only after the first wait, so a slow connection delays at most one partition at a time.
 */
export class AppendOrder {
  /** The last queued append of each connection and partition. These promises never reject. */
  readonly #tails = new Map<object, Promise<void>>()

  /** Whether an append may run at once. */
  isIdle(connection: object, partition: object): boolean {
    return this.#tails.size === 0 || !(this.#tails.has(connection) || this.#tails.has(partition))
  }

  /** Resolves when the appends that the connection has queued so far have ended. */
  pending(connection: object): Promise<void> | undefined {
    return this.#tails.get(connection)
  }

  /** Runs `append` in its turn, and settles as it does. Waiting for `ready` delays only the append's own connection. */
  enqueue(
    connection: object,
    partition: object,
    append: () => Promise<void>,
    ready?: Promise<void>,
  ): Promise<void> {
    const joinPartition = (): Promise<void> => this.#runAfterTail(partition, append)
    return this.#runAfterTail(connection, () => ready?.then(joinPartition) ?? joinPartition())
  }

  #runAfterTail(key: object, task: () => Promise<void>): Promise<void> {
    const result = this.#tails.get(key)?.then(task) ?? task()
    const leave = (): void => {
      if (this.#tails.get(key) === tail) this.#tails.delete(key)
    }
    const tail = result.then(leave, leave)
    this.#tails.set(key, tail)
    return result
  }
}
