/** Follows the binlog. Between its transactions, it audits the tables and reads chunks. */

import type { SourceOffset } from '../../../api/index.ts'
import { IncrementalSnapshots } from '../common/incremental-snapshots.ts'
import { EventParser } from './binlog/events.ts'
import type { Cell } from './binlog/rows.ts'
import type { Capture } from './capture.ts'
import { ChunkReader } from './chunks.ts'
import { openBinlog, TICK_MS } from './dump.ts'
import { checkHistory } from './history.ts'
import { positionOf } from './position.ts'
import { TransactionReader } from './transactions.ts'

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
  const { server, events, queue, config, context, audit, host } = capture
  const stored = positionOf(offset)
  const start = server.hasGtids ? stored : { ...stored, gtids: null }
  await checkHistory(capture, start, offset)
  const { receive, wake } = wakeable(await openBinlog(capture, start, config['database.server.id']))

  const parser = new EventParser()
  const snapshots = new IncrementalSnapshots<Cell>(context, offset, host.ledger)
  const reader = new TransactionReader(capture, snapshots, start, offset)
  const chunks = new ChunkReader(capture, snapshots)
  let nextTickMs = 0
  let tickedOffset = ''
  for (let isFirst = true; ; isFirst = false) {
    const received = await receive()
    // A poll that returns shows the worker that the connection works again.
    if (isFirst) {
      queue.push([], null)
      host.attach({
        snapshots,
        events,
        listTables: () => audit.listTables(),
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

    if (reader.position !== null) {
      await audit.surveyIfDue()
      for (const table of audit.settle(reader.position)) snapshots.request(table)
      if (host.ledger.hasChanged) queue.push([], reader.offset())
    }

    for (let { position } = reader; position !== null;) {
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
