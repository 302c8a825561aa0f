/** Writes the outcome of each record to the topics of `reporter.*`, with the headers of Confluent's reporter. */

import type { Producer } from '../../../../client/index.ts'
import { DEAD_LETTER_RETENTION } from '../../../../common/dead-letter-topic.ts'
import { messageOf } from '../../../../common/errors.ts'
import { withBlame } from '../../../../common/failures.ts'
import type { HttpResponse } from '../../../../runtime/http-client.ts'
import { isRetriable, type SinkRecord, type SinkTaskContext } from '../../api/index.ts'
import { createIfMissing } from '../../runtime/topic-creator.ts'
import type { HttpConfig } from './config.ts'
import { StatusError } from './endpoint.ts'

type Kind = 'result' | 'error'

export class Reporter {
  readonly #config: HttpConfig
  readonly #context: SinkTaskContext
  #producer: Producer | null = null

  constructor(config: HttpConfig, context: SinkTaskContext) {
    this.#config = config
    this.#context = context
  }

  async createTopics(): Promise<void> {
    for (const kind of ['result', 'error'] as const) {
      const name = this.#topicOf(kind)
      const partitions = this.#config[`reporter.${kind}.topic.partitions`]
      const replicationFactor = this.#config[`reporter.${kind}.topic.replication.factor`]
      if (name !== '')
        await createIfMissing(this.#context.client.admin, {
          name,
          partitions,
          ...(kind === 'error' && { configs: DEAD_LETTER_RETENTION }),
          ...(replicationFactor > 0 && { replicationFactor }),
        })
    }
  }

  onAccepted(records: readonly SinkRecord[], { body }: HttpResponse<string>): Promise<void> {
    return this.#write('result', records, body, {})
  }

  onFailed(record: SinkRecord, error: Error): Promise<void> {
    const response = error instanceof StatusError ? error.response : null
    const details = {
      error_message: error.message,
      response_content: response?.body ?? null,
      status_code: response && String(response.status),
    }
    return this.#write(
      'error',
      [record],
      this.#config['report.errors.as'] === 'http_response' ? (response?.body ?? '') : error.message,
      details,
    )
  }

  #topicOf(kind: Kind): string {
    return this.#config[`reporter.${kind}.topic.name`].replace(
      /\$\{connector\}/g,
      () => this.#context.connectorName,
    )
  }

  async #write(
    kind: Kind,
    records: readonly SinkRecord[],
    text: string,
    details: Record<string, string | null>,
  ): Promise<void> {
    const topic = this.#topicOf(kind)
    if (topic === '') return
    const value = this.#config[`reporter.${kind}.topic.value.format`] === 'json' ? JSON.stringify(text) : text
    const reports = records.map(({ original }) => ({
      key: original.key,
      value,
      headers: {
        input_record_offset: String(original.offset),
        input_record_timestamp: String(original.timestampMs),
        input_record_partition: String(original.partition),
        input_record_topic: original.topic,
        ...details,
      },
    }))
    this.#producer ??= this.#context.client.producer()
    await this.#producer.send(topic, reports, { signal: this.#context.signal }).catch((cause: unknown) => {
      // The record is not at fault if the broker refuses its report.
      throw withBlame(
        new Error(`Cannot write a report to ${topic}: ${messageOf(cause)}`),
        isRetriable(cause) ? 'transient' : 'setup',
      )
    })
  }
}
