/** Reads a table through the stream's incremental snapshots. */

import { abortable } from '../../../../../client/internal.ts'
import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import type { TableId } from '../common/filters.ts'
import type { Chunk } from '../common/incremental-snapshots.ts'
import type { CapturedTable, Row } from '../common/table.ts'
import type { VerifyContext } from './verify-context.ts'

interface ScanOptions {
  /** Reads the rows of this query instead of the table's. */
  readonly query?: string | undefined
  /** The rows that it selects also become events, unless the stream has a newer one. */
  readonly isSent?: ((identity: string) => boolean) | undefined
}

const layoutOf = ({ description: { primaryKey, columns } }: CapturedTable<unknown>): string =>
  JSON.stringify([primaryKey, columns.map(({ name, type }) => [name, type?.schema.type, type?.schema.name])])

export function readChunk(
  { stream, signal }: VerifyContext,
  { namespace, name }: TableId,
  after?: readonly string[],
  { query, isSent }: ScanOptions = {},
): Promise<Chunk<unknown>> {
  signal.throwIfAborted()
  const reading = stream.snapshots.scan({ namespace, name, after, query }, isSent)
  stream.wake()
  return abortable(reading, signal)
}

/** Yields the rows at the requested rate. */
export async function* scanTable(
  verify: VerifyContext,
  table: CapturedTable<unknown>,
  options: ScanOptions = {},
): AsyncGenerator<readonly Row<unknown>[]> {
  const {
    context: { clock },
    request,
    signal,
  } = verify
  for (let after: Chunk<unknown>['lastKey'] | undefined; after !== null;) {
    const startMs = clock.monotonicMs()
    const chunk: Chunk<unknown> = await readChunk(verify, table.description, after, options)
    // With another key, the scan would pass over rows, which would then look deleted.
    if (layoutOf(chunk.table) !== layoutOf(table)) throw new Error(`${table.name} was altered meanwhile`)
    yield chunk.rows
    await pause(
      clock,
      startMs + (chunk.rows.length * 1_000) / request.rowsPerSecond - clock.monotonicMs(),
      signal,
    )
    after = chunk.lastKey
  }
}
