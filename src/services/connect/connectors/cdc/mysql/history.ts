/**
 * Checks that a server's history contains a stored position.
 *
 * GTIDs suffice for another server. But a server that is restored from a copy keeps its id, and assigns the lost GTIDs again. Each
 * start begins a new binlog file, so the restored server lacks the position's file, has less of it, or has another of that name.
 */

import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import type { SourceOffset } from '../../../api/index.ts'
import { fileIdOf } from './binlog/events.ts'
import type { Capture } from './capture.ts'
import { fetchFileDescription } from './dump.ts'
import { isBefore, LACKS_TRANSACTIONS, LostPositionError, type Position, REPLACED_FILE } from './position.ts'
import type { Server } from './server.ts'

const COMMIT_WAIT_MS = 1000

/** For a position that the server has just reported. */
export async function identify(capture: Capture, position: Position): Promise<Position> {
  const fileId = fileIdOf(await fetchFileDescription(capture, position))
  return { ...position, fileId, serverUuid: capture.server.uuid }
}

/** Whether the position's file must be one of this server's. After a failover, GTIDs lead to other files. */
export function needsSameFile(server: Server, { gtids, fileId, serverUuid }: Position): boolean {
  if (fileId === undefined) return false
  if (gtids === null) return true
  return serverUuid ? serverUuid === server.uuid : fileId.startsWith(`${server.variables.get('server_id')}-`)
}

async function findFileProblem(capture: Capture, position: Position): Promise<string | null> {
  const { server } = capture
  const files = await server.listBinlogs()
  const own = files.find(({ file }) => file === position.file)
  if (own && fileIdOf(await fetchFileDescription(capture, position)) !== position.fileId) return REPLACED_FILE

  // If the file was merely purged, then so were all transactions before the position.
  const [oldest = position] = files
  const isContained = own ? !isBefore(own, position) : await server.hasPurged(position, oldest.file)
  return isContained
    ? null
    : 'the server has given the GTIDs of captured transactions to others, as after a restore'
}

/** `offset` may be inside the transaction that follows `position`. */
export async function checkHistory(
  capture: Capture,
  position: Position,
  offset: SourceOffset,
): Promise<void> {
  const { server, context } = capture
  // Without GTIDs, the stream starts in the position's file, and identifies it.
  if (position.gtids === null) return

  // The servers refuse only unknown GTIDs of their own ids or domains, so they would serve the reader of another server.
  const hasAll = async (): Promise<boolean> =>
    (await server.hasTransactions(position)) &&
    (!offset.open_gtid || (await server.hasTransaction(String(offset.open_gtid))))
  if (!(await hasAll())) {
    // The last transaction in the binlog may not be visible yet.
    await pause(context.clock, COMMIT_WAIT_MS, context.signal)
    if (!(await hasAll())) throw new LostPositionError(position, LACKS_TRANSACTIONS)
  }

  const problem = needsSameFile(server, position) ? await findFileProblem(capture, position) : null
  if (problem !== null) throw new LostPositionError(position, problem)
}
