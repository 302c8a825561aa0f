/** The entry point of kafkajs's API. The tarball has its own copy of this class, in tools/kafkajs-package/src/index.js. */
import { type Admin, type AdminConfig, createAdmin } from './admin/admin.ts'
import { type KafkaConfig, KafkaContext } from './connections/kafka-context.ts'
import { createConsumer } from './consumer/consumer.ts'
import type { Consumer, ConsumerConfig } from './consumer/types.ts'
import type { Logger } from './logger.ts'
import { createProducer } from './producer/producer.ts'
import type { Producer, ProducerConfig } from './producer/types.ts'
import { adminOptions, consumerOptions, producerOptions } from './role-options.ts'

/** Unlike a private field, it can be read through a proxy. It is not enumerable, so logging a `Kafka` shows no password. */
export const CONTEXT = Symbol('context')

export function attachContext(kafka: object, config: KafkaConfig): void {
  Object.defineProperty(kafka, CONTEXT, { value: new KafkaContext(config), configurable: true })
}

export class Kafka {
  declare private readonly [CONTEXT]: KafkaContext

  constructor(config: KafkaConfig) {
    attachContext(this, config)
  }

  producer(config?: ProducerConfig): Producer {
    return createProducer(producerOptions(this[CONTEXT], config))
  }

  consumer(config: ConsumerConfig): Consumer {
    return createConsumer(consumerOptions(this[CONTEXT], config))
  }

  admin(config?: AdminConfig): Admin {
    return createAdmin(adminOptions(this[CONTEXT], config))
  }

  logger(): Logger {
    return this[CONTEXT].logger
  }
}
