/** A place in the binlog, and its form as Debezium's offset. */

import type { SourceOffset } from '../../../api/index.ts'

export interface Coordinates {
  readonly file: string
  readonly pos: number
}

/** Always between two transactions, because rows cannot be read without the table maps before them. */
export interface Position extends Coordinates {
  /** The transactions before it. Null if the server assigns no GTIDs. */
  readonly gtids: string | null
  /** Tells the file from others of the same name. Debezium's offsets lack it. */
  readonly fileId?: string | undefined
  /** Of the MySQL server that wrote the file. */
  readonly serverUuid?: string | undefined
}

export const LACKS_TRANSACTIONS =
  'the server lacks transactions that were captured, as after a restore or a failover'
export const REPLACED_FILE = 'another binlog of that name has replaced it'

/** The changes after the stored position cannot be read. Only a new snapshot makes the topics complete again. */
export class LostPositionError extends Error {
  readonly reason: string

  constructor({ file, pos }: Coordinates, reason: string) {
    super(
      `Cannot continue at ${file}:${pos}: ${reason}. To capture the current rows again, set snapshot.mode=when_needed, or stop ` +
        'the connector and reset its offsets. Rows that were deleted since that position then get no delete event, until you run sluice connector verify --repair',
    )
    this.reason = reason
  }
}

export function positionOf(offset: SourceOffset): Position {
  const { file, pos, gtids } = offset
  if (typeof file !== 'string' || !Number.isSafeInteger(pos))
    throw new Error('The offset needs a binlog position, such as {"file":"binlog.000001","pos":4}')
  if (gtids != null && !/^[\w\s:,-]*$/.test(String(gtids))) throw new Error('gtids is not a set of GTIDs')
  return {
    file,
    pos: Number(pos),
    gtids: gtids == null ? null : String(gtids),
    fileId: offset.file_id?.toString(),
    serverUuid: offset.server_uuid?.toString(),
  }
}

export function offsetOf({
  file,
  pos,
  gtids,
  fileId,
  serverUuid,
}: Position): Record<string, SourceOffset[string]> {
  const offset: Record<string, SourceOffset[string]> = { file, pos }
  if (gtids !== null) offset.gtids = gtids
  if (fileId !== undefined) offset.file_id = fileId
  if (serverUuid !== undefined) offset.server_uuid = serverUuid
  return offset
}

/** For two places on one server. */
export function isBefore(a: Coordinates, b: Coordinates): boolean {
  if (a.file === b.file) return a.pos < b.pos
  return a.file.length === b.file.length ? a.file < b.file : a.file.length < b.file.length
}
