/** Closes what a node, a service or a task has opened. */
import { messageOf } from './errors.ts'

export interface Closable {
  close(): unknown
}

/** Closes in reverse order, so a resource may use those that were added before it until it has closed. */
export class Resources {
  readonly #closers: (() => unknown)[] = []
  #closing: Promise<void> | null = null

  add<Resource extends Closable>(resource: Resource): Resource {
    this.defer(() => resource.close())
    return resource
  }

  /** If closing has begun, nothing else would close the resource. So this does, and throws to end the caller's start. */
  defer(close: () => unknown): void {
    if (this.#closing !== null) {
      void closeQuietly({ close })
      throw new Error('The startup was stopped')
    }
    this.#closers.push(close)
  }

  /** Closes every resource, even if one fails, and then rejects with the first failure. */
  close(): Promise<void> {
    this.#closing ??= this.#closeAll()
    return this.#closing
  }

  async #closeAll(): Promise<void> {
    const failures: unknown[] = []
    for (const close of this.#closers.toReversed()) {
      try {
        await close()
      } catch (error) {
        failures.push(error)
      }
    }
    if (failures.length > 0) throw failures[0]
  }
}

/** For cleaning up after another failure, which a failure to close must not hide. It never rejects. */
export async function closeQuietly(
  resource: Closable | null | undefined,
  log?: { debug(message: string): void },
): Promise<void> {
  try {
    await resource?.close()
  } catch (error) {
    log?.debug(`Failed to close: ${messageOf(error)}`)
  }
}
