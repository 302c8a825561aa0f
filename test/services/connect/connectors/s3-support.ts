import { onTestFinished } from 'vitest'
import { testSink } from '../../../../src/services/connect/api/index.ts'
import { s3Sink } from '../../../../src/services/connect/connectors/s3/connector.ts'
import { TestClock } from '../test-clock.ts'
import { FakeS3 } from './fake-servers.ts'

export const MIB = 2 ** 20
export const at = (offset, more = {}) => ({ topic: 't', offset, value: { n: offset }, ...more })
export const BASE = {
  'format.class': 'JsonFormat',
  'flush.size': '100',
  'filename.offset.zero.pad.width': '0',
}

export async function start(
  configs = {},
  { store = new FakeS3(), clock = new TestClock(), ...options } = {},
) {
  // The harness passes the task's context to the connector, where a test can make its commits fail.
  let context = null
  const connector = { ...s3Sink, startTask: (config, own) => s3Sink.startTask(config, (context = own)) }
  const sink = await testSink(
    connector,
    { ...store.config, ...BASE, ...configs },
    { http: store.http, clock, ...options },
  )
  onTestFinished(sink.stop)
  return {
    ...sink,
    store,
    clock,
    context,
    put: (...records) => sink.put(records),
    /** Returns the error at which the record halts its partition. */
    haltAt: async (record) => {
      await sink.put([record])
      return sink.halts[0].error
    },
    /** Lets the pauses between retries pass. */
    putRetrying: async (...records) => {
      clock.schedule = (delayMs, callback) => {
        clock.nowMs += delayMs
        setImmediate(callback)
        return { cancel() {} }
      }
      await sink.put(records)
    },
    methods: () => store.requests.map(({ method }) => method).join(' '),
    /** The records of each object, in the order of the uploads. */
    segments: () =>
      [...store.objects.values()].map((bytes) =>
        String(bytes)
          .match(/(?<="n":)\d+/g)
          .join(''),
      ),
    committable: async () => (await sink.commit()).map(({ offset }) => offset),
  }
}
