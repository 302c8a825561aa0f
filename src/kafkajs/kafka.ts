/** The entry point of kafkajs's API. */
import { type KafkaConfig, KafkaContext } from './connections/kafka-context.ts'
import type { Logger } from './logger.ts'

export class Kafka {
  readonly #context: KafkaContext

  constructor(config: KafkaConfig) {
    this.#context = new KafkaContext(config)
  }

  logger(): Logger {
    return this.#context.logger
  }
}
