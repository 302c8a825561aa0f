/** The entry point of kafkajs's API. */

import { ADMIN_EVENTS, type Admin, type AdminConfig, createAdmin } from './admin/admin.ts'
import { Connections } from './connections/connections.ts'
import { type KafkaConfig, KafkaContext } from './connections/kafka-context.ts'
import { CONSUMER_EVENTS, createConsumer } from './consumer/consumer.ts'
import type { Consumer, ConsumerConfig } from './consumer/types.ts'
import type { Logger } from './logger.ts'
import { createProducer, PRODUCER_EVENTS } from './producer/producer.ts'
import type { Producer, ProducerConfig } from './producer/types.ts'

export class Kafka {
  readonly #context: KafkaContext

  constructor(config: KafkaConfig) {
    this.#context = new KafkaContext(config)
  }

  producer(config: ProducerConfig = {}): Producer {
    const options = { namespace: 'Producer', events: PRODUCER_EVENTS, retry: config.retry }
    return createProducer({ ...config, cluster: new Connections(this.#context, options) })
  }

  admin(config: AdminConfig = {}): Admin {
    const options = { namespace: 'Admin', events: ADMIN_EVENTS, retry: config.retry }
    return createAdmin({ ...config, cluster: new Connections(this.#context, options) })
  }

  consumer(config: ConsumerConfig): Consumer {
    // As in kafkajs, a consumer without its own `retry` has five retries, whatever the `Kafka`'s option says.
    const options = { namespace: 'Consumer', events: CONSUMER_EVENTS, retry: config?.retry ?? { retries: 5 } }
    return createConsumer({ ...config, cluster: new Connections(this.#context, options) })
  }

  logger(): Logger {
    return this.#context.logger
  }
}
