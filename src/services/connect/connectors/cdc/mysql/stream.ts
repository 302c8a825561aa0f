/** Follows the binlog as a replica does. */

import { messageOf } from '../../../../../common/errors.ts'
import { pause } from '../../../../../runtime/waiting.ts'
import { RetriableError, type SourceOffset } from '../../../api/index.ts'
import { IncrementalSnapshots } from '../common/incremental-snapshots.ts'
import { EventParser } from './binlog/events.ts'
import { MysqlGtidSet } from './binlog/gtids.ts'
import type { Cell } from './binlog/rows.ts'
import type { Capture } from './capture.ts'
import { ChunkReader } from './chunks.ts'
import { LostPositionError, type Position, positionOf } from './position.ts'
import { errorNumberOf } from './server.ts'
import { TransactionReader } from './transactions.ts'

/** An idle server sends a heartbeat this often, so a longer silence is a dead connection. The position is stored as often. */
const TICK_MS = 1000
const COM_BINLOG_DUMP = 0x12
const COM_BINLOG_DUMP_GTID = 0x1e
const THROUGH_GTID_FLAG = 4
const FIRST_EVENT_POS = 4
const CANNOT_READ_BINLOG = 1236
const MARIADB_SAME_SERVER_ID = 4052

function littleEndian(value: number, size: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeBigUInt64LE(BigInt(value))
  return bytes.subarray(0, size)
}

/** MariaDB takes its GTIDs from a variable of the session, and then ignores the file. */
function dumpRequestOf({ server, config }: Capture, { file, pos, gtids }: Position): Buffer {
  const readerId = littleEndian(config['database.server.id'], 4)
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
  const isLost = /purged|first log file|position|GTID|bogus data/i.test(message)
  if (number !== CANNOT_READ_BINLOG || !isLost) return error
  return new LostPositionError(position, `the server no longer has that part of its binlog (${message})`)
}

/** Returns the function that receives the next events. */
async function openBinlog(capture: Capture, start: Position): Promise<() => Promise<Buffer[]>> {
  const { server, replica, config } = capture
  // The servers refuse only unknown GTIDs of their own ids or domains, so they would serve the reader of another server.
  if (!(await server.hasTransactions(start))) {
    // The last transaction in the binlog may not be visible yet.
    await pause(capture.context.clock, TICK_MS, capture.context.signal)
    if (!(await server.hasTransactions(start)))
      throw new LostPositionError(
        start,
        'the server lacks transactions that were captured, as after a restore or a failover',
      )
  }

  const request = dumpRequestOf(capture, start)
  const session = await replica.open()
  await session.query(sessionSetupOf(capture, start))
  return async () => {
    capture.context.signal.throwIfAborted()
    try {
      return (await session.readBinlog?.(request)) ?? []
    } catch (error) {
      throw explain(error, start, config['database.server.id'])
    }
  }
}

/** `wake` makes the pending or the next call return without events. */
function wakeable(read: () => Promise<Buffer[]>): { receive(): Promise<Buffer[]>; wake(): void } {
  let reading: Promise<Buffer[]> | null = null
  let isWoken = false
  let interrupt = (): void => {}
  return {
    async receive() {
      const woken = Promise.withResolvers<null>()
      interrupt = () => woken.resolve(null)
      if (isWoken) interrupt()
      reading ??= read()
      const events = await Promise.race([reading, woken.promise])
      isWoken = false
      if (events !== null) reading = null
      return events ?? []
    },
    wake() {
      isWoken = true
      interrupt()
    },
  }
}

/** Ends only with an error, also when the task stops. */
export async function streamChanges(capture: Capture, offset: SourceOffset): Promise<never> {
  const { server, events, queue, config, context } = capture
  const stored = positionOf(offset)
  const start = server.hasGtids ? stored : { ...stored, gtids: null }
  const { receive, wake } = wakeable(await openBinlog(capture, start))

  const parser = new EventParser()
  const snapshots = new IncrementalSnapshots<Cell>(context, offset, capture.host.ledger)
  const reader = new TransactionReader(capture, snapshots, start, offset)
  const chunks = new ChunkReader(capture, snapshots)
  let nextTickMs = 0
  let tickedOffset = ''
  for (let isFirst = true; ; isFirst = false) {
    const received = await receive()
    // A poll that returns shows the worker that the connection works again.
    if (isFirst) {
      queue.push([], null)
      capture.host.attach({
        snapshots,
        events,
        listTables: () => capture.tables.list(),
        sourceOf: (table) =>
          events.source(events.queryOrigin(positionOf(reader.offset())), table, 'incremental'),
        wake,
      })
    }
    for (const bytes of received) {
      const pending = reader.handle(parser.parse(bytes))
      if (pending) await pending
      if (queue.isFull) await queue.room()
    }

    for (let { position } = reader; position !== null; ) {
      const chunk = await chunks.advance(position)
      if (chunk === null) break
      queue.push(chunk.records, reader.offset(), chunk.bytes)
      await queue.room()
    }

    const heartbeats = events.heartbeat()
    if (heartbeats.length > 0) queue.push(heartbeats, null)
    if (heartbeats.length > 0 && config['heartbeat.action.query'])
      await server.query(config['heartbeat.action.query'])

    // The position must pass other tables' changes, or their binlog would be purged before it.
    if (reader.position === null || context.clock.monotonicMs() < nextTickMs) continue
    nextTickMs = context.clock.monotonicMs() + TICK_MS
    const current = JSON.stringify(reader.offset())
    if (current !== tickedOffset) queue.push([], reader.offset())
    tickedOffset = current
  }
}
