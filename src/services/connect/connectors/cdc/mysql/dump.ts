/** Requests the binlog as a replica does. */

import { messageOf } from '../../../../../common/errors.ts'
import { RetriableError } from '../../../api/index.ts'
import { type BinlogEvent, EventParser } from './binlog/events.ts'
import { MysqlGtidSet } from './binlog/gtids.ts'
import type { Capture } from './capture.ts'
import { type Coordinates, LACKS_TRANSACTIONS, LostPositionError, type Position } from './position.ts'
import { errorNumberOf } from './server.ts'

/** An idle server sends a heartbeat this often, so a longer silence is a dead connection. The position is stored as often. */
export const TICK_MS = 1000
const COM_BINLOG_DUMP = 0x12
const COM_BINLOG_DUMP_GTID = 0x1e
const THROUGH_GTID_FLAG = 4
const FIRST_EVENT_POS = 4
/** The server ends the dump of this id at the end of the binlog, and disconnects no other reader for it. */
const NOT_A_REPLICA = 0
const CANNOT_READ_BINLOG = 1236
const MARIADB_SAME_SERVER_ID = 4052

function littleEndian(value: number, size: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigUInt64LE(BigInt(value))
  return bytes.subarray(0, size)
}

/** MariaDB takes its GTIDs from a variable of the session, and then ignores the file. */
function dumpRequestOf({ server }: Capture, { file, pos, gtids }: Position, id: number): Buffer {
  const readerId = littleEndian(id, 4)
  if (server.isMariadb || gtids === null)
    return Buffer.concat([Buffer.of(COM_BINLOG_DUMP), littleEndian(pos, 6), readerId, Buffer.from(file)])

  const seen = new MysqlGtidSet(gtids).encode()
  const noFile = [littleEndian(0, 4), littleEndian(FIRST_EVENT_POS, 8)]
  const command = Buffer.of(COM_BINLOG_DUMP_GTID, THROUGH_GTID_FLAG, 0)
  return Buffer.concat([command, readerId, ...noFile, littleEndian(seen.length, 4), seen])
}

/** A reader must declare that it knows checksums. With NONE, the event that precedes a file's description has none. */
function sessionSetupOf({ server, config }: Capture, { gtids }: Position): string {
  const periodNanos = Math.min(config['heartbeat.interval.ms'] || TICK_MS, TICK_MS) * 1e6
  const variables = ['master', 'source'].flatMap((name) => [
    `@${name}_binlog_checksum = 'NONE'`,
    `@${name}_heartbeat_period = ${periodNanos}`,
  ])
  if (server.isMariadb) variables.push('@mariadb_slave_capability = 4')
  if (server.isMariadb && gtids)
    variables.push(`@slave_connect_state = '${gtids}'`, '@slave_gtid_strict_mode = 1')
  return `SET ${variables.join(', ')}`
}

function explain(error: unknown, position: Position, readerId: number): unknown {
  const number = errorNumberOf(error)
  const message = messageOf(error)
  if (number === MARIADB_SAME_SERVER_ID || /same server_(uu)?id/.test(message))
    return new RetriableError(`Another reader has the database.server.id ${readerId}. Give each its own`)
  if (number === CANNOT_READ_BINLOG && /diverged|not in the master's binlog|missing the GTID/.test(message))
    return new LostPositionError(position, `${LACKS_TRANSACTIONS} (${message})`)
  const isLost = /purged|first log file|position|GTID|bogus data/i.test(message)
  if (number !== CANNOT_READ_BINLOG || !isLost) return error
  return new LostPositionError(position, `the server no longer has that part of its binlog (${message})`)
}

/** Returns the function that receives the next events. */
export async function openBinlog(
  capture: Capture,
  start: Position,
  readerId: number,
): Promise<() => Promise<Buffer[]>> {
  const request = dumpRequestOf(capture, start, readerId)
  const session = await capture.replica.open()
  await session.query(sessionSetupOf(capture, start))
  return async () => {
    capture.context.signal.throwIfAborted()
    try {
      return (await session.readBinlog?.(request)) ?? []
    } catch (error) {
      throw explain(error, start, readerId)
    }
  }
}

/** Returns the first event of a file, which no query shows in full. */
export async function fetchFileDescription(capture: Capture, { file }: Coordinates): Promise<BinlogEvent> {
  try {
    const receive = await openBinlog(capture, { file, pos: FIRST_EVENT_POS, gtids: null }, NOT_A_REPLICA)
    const parser = new EventParser()
    for (;;)
      for (const bytes of await receive()) {
        const event = parser.parse(bytes)
        if (event.body.kind === 'format') return event
      }
  } finally {
    capture.replica.close()
  }
}
