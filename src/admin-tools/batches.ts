/** Changes many objects with few admin requests, and still reports each refusal for its own object. */
import { AdminError, ClientError } from '../client/index.ts'

const ITEMS_PER_REQUEST = 100

export interface BatchOutcomes<Item> {
  onDone?(item: Item): void
  /** The item has failed in a request of its own. Throwing ends the work. */
  onFailed(item: Item, error: unknown): unknown
}

/** An error that a retry would repeat, unlike an outage. */
export function isRefusal(error: unknown): boolean {
  return error instanceof ClientError && !error.retriable
}

/**
 * `send` is an admin call that receives the items as they are. What a refused request has not completed is sent alone, because the
 * refusal may concern the request as a whole, such as its number of partitions.
 */
export async function sendInBatches<Item>(
  items: readonly Item[],
  send: (items: readonly Item[]) => Promise<unknown>,
  { onDone, onFailed }: BatchOutcomes<Item>,
): Promise<void> {
  const attempt = async (batch: readonly Item[]): Promise<void> => {
    const failure = await send(batch).then(
      () => null,
      (error: unknown) => ({ error }),
    )
    const left = failure === null ? [] : unfinished(batch, failure.error)
    for (const item of batch) if (!left.includes(item)) onDone?.(item)
    if (failure === null) return

    if (batch.length === 1) await onFailed(batch[0] as Item, failure.error)
    else if (!isRefusal(failure.error)) throw failure.error
    else for (const item of left) await attempt([item])
  }
  for (let start = 0; start < items.length; start += ITEMS_PER_REQUEST)
    await attempt(items.slice(start, start + ITEMS_PER_REQUEST))
}

function unfinished<Item>(batch: readonly Item[], error: unknown): Item[] {
  const succeeded = new Set(error instanceof AdminError ? error.succeeded.map(({ item }) => item) : [])
  return batch.filter((item) => !succeeded.has(item))
}
