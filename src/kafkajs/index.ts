/** `sluice/kafkajs`: the API of kafkajs 2.2 on Sluice's client. */

export type { BrokersFunction, KafkaConfig } from './connections/kafka-context.ts'
export type { PartitionMetadata } from './connections/metadata.ts'
export type {
  AuthenticationProviderArgs,
  Authenticator,
  Mechanism,
  OauthbearerProviderResponse,
  SASLMechanism,
  SASLOptions,
  SaslAuthenticateArgs,
} from './connections/sasl.ts'
export * from './errors.ts'
export type {
  ConnectEvent,
  DisconnectEvent,
  InstrumentationEvent,
  RemoveInstrumentationEventListener,
  RequestEvent,
  RequestQueueSizeEvent,
  RequestTimeoutEvent,
} from './events.ts'
export { Kafka } from './kafka.ts'
export { type LogEntry, type Logger, type LoggerEntryContent, type logCreator, logLevel } from './logger.ts'
export type { ISocketFactory, ISocketFactoryArgs } from './node/sockets.ts'
export { CompressionCodecs, CompressionTypes } from './producer/compression.ts'
export { Partitioners } from './producer/partitioners.ts'
export type * from './producer/types.ts'
export type { RetryOptions } from './retry.ts'
export type * from './types.ts'
