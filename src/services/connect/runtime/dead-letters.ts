/** Writes the records that a sink could not process to its dead letter topic, as they were consumed. */
import type { ConsumerRecord, Producer } from '../../../client/index.ts'
import { scrub } from '../config/secrets.ts'
import type { Step } from './pipeline.ts'
import { traceOf } from './supervisor.ts'
import type { TaskEnvironment } from './task-environment.ts'
import { createIfMissing } from './topic-creator.ts'

const HEADER_LENGTH_MAX = 4_000

export class DeadLetters {
  readonly #env: TaskEnvironment
  readonly #topic: string
  readonly #producer: Producer
  /** It stays rejected after a failure, so that no offset is committed past a lost record. */
  #written: Promise<unknown> = Promise.resolve()

  constructor(env: TaskEnvironment) {
    this.#env = env
    this.#topic = env.config.sink['errors.deadletterqueue.topic.name']
    this.#producer = env.context.client.producer(env.config.producer)
  }

  async createTopic(): Promise<void> {
    if (this.#topic === '') return
    const { admin } = this.#env.context.client
    const wanted = this.#env.config.sink['errors.deadletterqueue.topic.replication.factor']
    const replicationFactor = Math.min(wanted, (await admin.describeCluster()).brokers.length)
    await createIfMissing(admin, {
      name: this.#topic,
      partitions: 1,
      ...(wanted > 0 && { replicationFactor }),
    })
  }

  /** Throws unless errors are tolerated. */
  report(record: ConsumerRecord, step: Step, error: Error): void {
    const { errors, config, metrics, run } = this.#env
    const { topic, partition, offset, key, value, timestampMs } = record
    errors.tolerate(`The record at offset ${offset} of ${topic}-${partition}`, step, error)
    if (this.#topic === '') return
    const hasContext = config.sink['errors.deadletterqueue.context.headers.enable']
    const headers = [...record.headers, ...(hasContext ? this.#contextOf(record, step, error) : [])]
    const sent = this.#producer.send(this.#topic, { key, value, headers, timestampMs })
    this.#written = Promise.all([this.#written, sent]).then(() => metrics.count('dead_letters_total'))
    this.#written.catch(run.fail)
  }

  async flush(): Promise<void> {
    await this.#written
  }

  #contextOf({ topic, partition, offset }: ConsumerRecord, step: Step, error: Error) {
    const { context, run } = this.#env
    const fields = {
      topic,
      partition,
      offset,
      'connector.name': context.connectorName,
      'task.id': context.taskId,
      stage: step.stage,
      'class.name': step.className,
      'exception.class.name': error.name,
      'exception.message': scrub(error.message, run.secrets),
      'exception.stacktrace': scrub(traceOf(error), run.secrets),
    }
    return Object.entries(fields).map(([name, value]) => ({
      key: `__connect.errors.${name}`,
      value: String(value).slice(0, HEADER_LENGTH_MAX),
    }))
  }
}
