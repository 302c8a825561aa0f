/** What the thin files in tools/kafkajs-package need beyond `index.ts`. It is not public. */

export { createAdmin } from './admin/admin.ts'
export { createConsumer } from './consumer/consumer.ts'
export { isRebalancing } from './error-translation.ts'
export { attachContext, CONTEXT } from './kafka.ts'
export { openSocket } from './node/sockets.ts'
export { createProducer } from './producer/producer.ts'
export { createSender } from './producer/sending.ts'
export { adminOptions, consumerOptions, producerOptions } from './role-options.ts'
