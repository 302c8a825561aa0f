/** A Node.js stream of records into a producer. */
import { Writable } from 'node:stream'
import type { AnyRecord } from './records.ts'

export interface RecordSink {
  readonly hasRoom: boolean
  ready(): Promise<void>
  flush(): Promise<void>
}

/** The stream finishes when all its records are acknowledged. The first failure destroys it. */
export function recordWritable(
  producer: RecordSink,
  send: (record: AnyRecord) => Promise<unknown>,
): Writable {
  let pendingCount = 0
  let onDrained = (): void => {}
  const onAcknowledged = (): void => {
    if (--pendingCount === 0) onDrained()
  }
  const onFailed = (error: Error): void => void stream.destroy(error)
  const stream: Writable = new Writable({
    objectMode: true,
    write(record: AnyRecord, _encoding, done) {
      pendingCount++
      send(record).then(onAcknowledged, onFailed)
      if (producer.hasRoom) done()
      else producer.ready().then(() => done(), done)
    },
    final(done) {
      onDrained = done
      if (pendingCount === 0) done()
      else void producer.flush()
    },
  })
  return stream
}
