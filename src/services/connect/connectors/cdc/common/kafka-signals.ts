/** Reads Debezium's signals from a topic, for databases that the user may not write to. */

import type { ConsumerBatch } from '../../../../../client/index.ts'
import { messageOf } from '../../../../../common/errors.ts'
import { closeQuietly } from '../../../../../common/resources.ts'
import { pause } from '../../../../../runtime/scheduling/waiting.ts'
import type { TaskContext } from '../../../api/index.ts'
import type { CommonConfig } from './config.ts'
import type { LiveStream } from './live-stream.ts'

const WARNING = 'the signal topic'
const RETRY_MS = 5_000

/** A recreated topic is read from its start. */
const positionName = (topicId: string | undefined, partition: number): string => `${topicId}:${partition}`

function parseSignal(value: Buffer): [type: string, data: string] {
  try {
    const { type, data = {} } = JSON.parse(value.toString())
    return [String(type), JSON.stringify(data)]
  } catch {
    // The handler of signals reports that this is not JSON.
    return ['', '']
  }
}

/** Connectors can share the topic: a signal's key is the `topic.prefix` that it is meant for. */
async function apply(
  prefix: string,
  stream: LiveStream,
  { topicId, partition, records, nextOffset }: ConsumerBatch,
): Promise<void> {
  const { snapshots } = stream
  const name = positionName(topicId, partition)
  const own = records.filter(
    ({ key, offset }) => key?.toString() === prefix && offset >= (snapshots.signalOffsets[name] ?? 0),
  )
  if (own.length === 0) return

  const tables = await stream.listTables()
  for (const { value } of own) if (value !== null) snapshots.onSignal(...parseSignal(value), tables)
  snapshots.signalOffsets = { ...snapshots.signalOffsets, [name]: nextOffset }
  stream.wake()
}

/** Runs until the signal aborts, and never rejects. */
export async function readKafkaSignals(
  config: CommonConfig,
  context: TaskContext,
  stream: LiveStream,
  signal: AbortSignal,
): Promise<void> {
  const prefix = config['topic.prefix']
  const topic = config['signal.kafka.topic'] || `${prefix}-signal`
  const read = async (): Promise<void> => {
    const consumer = context.client.consumer({
      topics: [topic],
      onAssigned: () => context.setWarning(WARNING, null),
    })
    try {
      for await (const batch of consumer.batches({ signal })) await apply(prefix, stream, batch)
    } finally {
      await closeQuietly(consumer, context.log)
    }
  }

  for (; !signal.aborted; await pause(context.clock, RETRY_MS, signal))
    await read().catch((error: unknown) => {
      const isMissing = (error as { code?: string }).code === 'UNKNOWN_TOPIC_OR_PARTITION'
      const reason = isMissing ? 'it does not exist' : messageOf(error)
      if (!signal.aborted)
        context.setWarning(WARNING, `Cannot read signals from ${topic} in the worker's cluster: ${reason}`)
    })
}
