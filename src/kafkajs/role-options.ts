/** Builds the argument of each role's factory: the application's config, and connections of its own. */
import { ADMIN_EVENTS, type AdminConfig } from './admin/admin.ts'
import { Connections } from './connections/connections.ts'
import type { KafkaContext } from './connections/kafka-context.ts'
import { CONSUMER_EVENTS } from './consumer/consumer.ts'
import type { ConsumerConfig } from './consumer/types.ts'
import { PRODUCER_EVENTS } from './producer/producer.ts'
import type { ProducerConfig } from './producer/types.ts'

type RoleOptions<Config> = Config & { readonly cluster: Connections }

export function producerOptions(
  kafka: KafkaContext,
  config: ProducerConfig = {},
): RoleOptions<ProducerConfig> {
  const options = { namespace: 'Producer', events: PRODUCER_EVENTS, retry: config.retry }
  return { ...config, cluster: new Connections(kafka, options) }
}

export function consumerOptions(kafka: KafkaContext, config: ConsumerConfig): RoleOptions<ConsumerConfig> {
  // As in kafkajs, a consumer without its own `retry` has five retries, whatever the `Kafka`'s option says.
  const options = { namespace: 'Consumer', events: CONSUMER_EVENTS, retry: config?.retry ?? { retries: 5 } }
  return { ...config, cluster: new Connections(kafka, options) }
}

export function adminOptions(kafka: KafkaContext, config: AdminConfig = {}): RoleOptions<AdminConfig> {
  const options = { namespace: 'Admin', events: ADMIN_EVENTS, retry: config.retry }
  return { ...config, cluster: new Connections(kafka, options) }
}
