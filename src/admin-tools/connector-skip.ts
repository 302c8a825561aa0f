/** Moves a halted sink past the record at which it fails, for `sluice connector skip` and the console. */
import type { TopicPartition } from '../client/index.ts'
import { connectorPath } from './connect-client.ts'
import { Refusal } from './refusal.ts'

export interface SinkRecordPosition extends TopicPartition {
  readonly offset: number
}

export interface HaltableUnit {
  /** Kafka's workers report none. */
  readonly problems?: readonly { readonly kind: string; readonly record?: SinkRecordPosition }[] | undefined
}

export interface SinkSkip {
  readonly records: readonly SinkRecordPosition[]
  readonly losses: readonly string[]
  execute(): Promise<void>
}

/** Takes and returns parsed JSON. */
type CallConnect = (method: 'GET' | 'POST', path: string, body?: object) => Promise<unknown>

/** The records that have halted the task by their own fault. */
export function skippableRecords({ problems = [] }: HaltableUnit): SinkRecordPosition[] {
  return problems.flatMap(({ record }) =>
    record ? { topic: record.topic, partition: record.partition, offset: record.offset } : [],
  )
}

/** Skips one record in each halted partition that `wanted` matches. Rejects if there is none. */
export async function planSinkSkip(
  call: CallConnect,
  name: string,
  wanted: { readonly [Field in keyof SinkRecordPosition]?: SinkRecordPosition[Field] | undefined },
): Promise<SinkSkip> {
  const { tasks } = (await call('GET', connectorPath(name, '/status'))) as { tasks: readonly HaltableUnit[] }
  const records = tasks
    .flatMap(skippableRecords)
    .filter((halt) =>
      (['topic', 'partition', 'offset'] as const).every(
        (field) => halt[field] === (wanted[field] ?? halt[field]),
      ),
    )
  if (records.length === 0)
    throw new Refusal(
      `connector ${name} is not halted by such a record. Its status says what it needs`,
      'conflict',
    )

  const config = (await call('GET', connectorPath(name, '/config'))) as Readonly<Record<string, string>>
  const deadLetters = config['errors.deadletterqueue.topic.name']?.trim()
  const copy = deadLetters
    ? `A copy goes to topic ${deadLetters}`
    : 'It has no dead letter topic, so it keeps no copy'
  return {
    records,
    losses: records.map(
      ({ topic, partition, offset }) =>
        `connector ${name} leaves out the record at offset ${offset} of ${topic}-${partition}. ${copy}`,
    ),
    execute: async () => void (await call('POST', connectorPath(name, '/skip'), { records })),
  }
}
