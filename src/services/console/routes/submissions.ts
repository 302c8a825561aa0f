/** Keeps a form from being executed twice, and from overwriting a change that its user has not seen. */
import { HttpError } from '../../common/http/errors.ts'
import { versionOf } from '../api/constants.ts'
import { mapConsoleError, UnreachableServiceError } from '../errors.ts'

const REMEMBERED_MAX = 256
/** The request may have reached a broker or a service, which did not respond. */
const UNCERTAIN_STATUSES = [502, 503, 504]

/** The recent changes of one session. */
export class Submissions {
  readonly #results = new Map<string, Promise<unknown>>()

  /** A browser that has lost the response sends the id again, and gets the first result. A failure can be retried. */
  execute<Result>(id: string | undefined, change: () => Promise<Result>): Promise<Result> {
    const known = id === undefined ? undefined : this.#results.get(id)
    if (known !== undefined) return known as Promise<Result>

    const result = change().catch((error: unknown) => {
      if (id !== undefined) this.#results.delete(id)
      const failure = mapConsoleError(error)
      if (failure === null || !UNCERTAIN_STATUSES.includes(failure.status)) throw error
      const message = `${failure.message.replace(/\.$/, '')}. A change may still take effect, so check before you repeat it.`
      throw failure instanceof UnreachableServiceError
        ? new UnreachableServiceError(message)
        : new HttpError(failure.errorCode, message)
    })
    if (id !== undefined) this.#remember(id, result)
    return result
  }

  /** For a change whose response is streamed, and so cannot be sent again. Returns false if the id is known. */
  claim(id: string): boolean {
    if (this.#results.has(id)) return false
    this.#remember(id, Promise.resolve())
    return true
  }

  #remember(id: string, result: Promise<unknown>): void {
    this.#results.set(id, result)
    if (this.#results.size > REMEMBERED_MAX) this.#results.delete(this.#results.keys().next().value as string)
  }
}

interface Edit<Result> {
  /** As it starts a sentence, such as `Connector orders`. */
  readonly object: string
  /** Null replaces any state. */
  readonly seen: string | null
  /** Reads the state that the page has passed to `versionOf`. */
  readonly read: () => Promise<unknown>
  readonly write: () => Promise<Result>
}

/** The last edit in flight, by object. Kafka has no conditional writes, so the edits of all sessions take turns. */
const edits = new Map<string, Promise<unknown>>()

export async function editIfUnchanged<Result>({ object, seen, read, write }: Edit<Result>): Promise<Result> {
  const execute = async (): Promise<Result> => {
    if (seen === null || seen === versionOf(await read())) return await write()
    throw new HttpError(
      409,
      `${object} has changed since this form was opened. Nothing was saved. Open the form again to see the change.`,
    )
  }

  const edit = edits.get(object)?.then(execute, execute) ?? execute()
  edits.set(object, edit)
  try {
    return await edit
  } finally {
    if (edits.get(object) === edit) edits.delete(object)
  }
}
