/** The dead letter topic, and how a sink writes the records that it could not process to it, as they were consumed. */

import type { ConsumerRecord, HeadersInput, Producer } from '../../../client/index.ts'
import { CONNECT_HEADER_PREFIX, failureHeaders } from '../../../common/dead-letter-headers.ts'
import { DEAD_LETTER_RETENTION } from '../../../common/dead-letter-topic.ts'
import { messageOf } from '../../../common/errors.ts'
import { blameOf } from '../../../common/failures.ts'
import { replicationFactorMax } from '../../../common/hosts.ts'
import { describeMissingReplicas } from '../../common/state-replicas.ts'
import { scrub } from '../config/secrets.ts'
import type { Step } from './pipeline.ts'
import { traceOf } from './run-health.ts'
import type { TaskEnvironment } from './task-environment.ts'
import { createIfMissing } from './topic-creator.ts'

const HEADER_LENGTH_MAX = 4_000
/** A larger record may have fitted into its own topic only because it was compressed. */
const UNCOMPRESSED_BYTES_MAX = 256 * 1024

/** Empty if there is none. Sources and sinks have the same configs for it. */
export function deadLetterTopicOf({ config }: TaskEnvironment): string {
  return config.sink['errors.deadletterqueue.topic.name']
}

export async function createDeadLetterTopic(env: TaskEnvironment): Promise<void> {
  const name = deadLetterTopicOf(env)
  if (name === '') return
  const { admin } = env.context.client
  const wanted = env.config.sink['errors.deadletterqueue.topic.replication.factor']
  const possible = Math.min(wanted, replicationFactorMax((await admin.describeCluster()).brokers))
  const found = await createIfMissing(admin, {
    name,
    partitions: 1,
    configs: DEAD_LETTER_RETENTION,
    ...(wanted > 0 && { replicationFactor: possible }),
  })
  env.run.health.note('warning', name, found && describeMissingReplicas(found, possible))
}

/** `origin` has the fields that locate the record. */
export function contextHeaders(
  { context, run }: TaskEnvironment,
  origin: Readonly<Record<string, string | number>>,
  step: Step,
  error: Error,
): { key: string; value: string }[] {
  const fields = {
    ...origin,
    'connector.name': context.connectorName,
    'task.id': context.taskId,
    stage: step.stage,
    'class.name': step.className,
    'exception.class.name': error.name,
    'exception.message': scrub(error.message, run.secrets),
    'exception.stacktrace': scrub(traceOf(error), run.secrets),
  }
  return Object.entries(fields).map(([name, value]) => ({
    key: CONNECT_HEADER_PREFIX + name,
    value: String(value).slice(0, HEADER_LENGTH_MAX),
  }))
}

export class SinkDeadLetters {
  readonly #env: TaskEnvironment
  readonly #producer: Producer
  readonly #onRefused: (record: ConsumerRecord, error: Error) => void
  /** It stays rejected after a failure, so that no offset is committed past a lost record. */
  #written: Promise<unknown> = Promise.resolve()

  /** `onRefused` is called for a record that the topic will never take. No offset may then be committed past it. */
  constructor(env: TaskEnvironment, onRefused: (record: ConsumerRecord, error: Error) => void) {
    this.#env = env
    this.#producer = env.context.client.producer(env.config.producer)
    this.#onRefused = onRefused
  }

  write(record: ConsumerRecord, step: Step, error: Error): void {
    const { config, metrics, run } = this.#env
    const deadLetterTopic = deadLetterTopicOf(this.#env)
    if (deadLetterTopic === '') return

    const { topic, partition, offset, key, value, timestampMs } = record
    const cause = { errorName: error.name, errorMessage: scrub(error.message, run.secrets) }
    const context = config.sink['errors.deadletterqueue.context.headers.enable']
      ? [
          ...contextHeaders(this.#env, { topic, partition, offset }, step, error),
          ...failureHeaders({ ...record, ...cause, groupId: config.consumer.groupId ?? '', attempts: 1 }),
        ]
      : []
    const headers: HeadersInput = [...record.headers, ...context]
    const preferredCodec = (value?.length ?? 0) > UNCOMPRESSED_BYTES_MAX ? 'gzip' : undefined
    const sent = this.#producer
      .send(deadLetterTopic, { key, value, headers, timestampMs, preferredCodec })
      .then(
        () => metrics.count('dead_letters_total'),
        (cause: unknown) => {
          if (blameOf(cause) === 'transient') throw cause
          const place = `the record at offset ${offset} of ${topic}-${partition}`
          this.#onRefused(
            record,
            new Error(`Cannot write the dead letter of ${place}: ${messageOf(cause)}`, { cause }),
          )
        },
      )
    this.#written = Promise.all([this.#written, sent])
    this.#written.catch(run.fail)
  }

  async flush(): Promise<void> {
    await this.#written
  }
}
