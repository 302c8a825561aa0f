/** `sluice/streams`: stateful, fault-tolerant stream processing on Sluice and Apache Kafka. */

export { defineTopic, type Serializer, serializers, type Topic } from '../client/index.ts'
export { StreamsBuilder } from './dsl/builder.ts'
export type {
  CogroupedStream,
  GlobalKTable,
  KGroupedStream,
  KGroupedTable,
  KStream,
  KTable,
} from './dsl/fluent.ts'
export { windowedSerializer } from './encoding/windowed.ts'
export {
  FutureTimestampError,
  RecordError,
  RefusedWriteError,
  StateError,
  StoreUnavailableError,
  TopologyError,
} from './errors.ts'
export type { Materialized, TableOptions } from './operators/materialized.ts'
export type { Processor, ProcessorContext, ProcessorFactory } from './operators/processors.ts'
export type { JoinWindow, StreamJoinOptions } from './operators/stream-joins.ts'
export type { Suppression } from './operators/suppress.ts'
export type { RepartitionOptions } from './operators/topics.ts'
export type { QueryOptions, ScanOptions, StoreQuery } from './queries/store-query.ts'
export type { StreamRecord, Timestamped, Windowed } from './record.ts'
export type { Problem, StreamsEvent, StreamsState, Warning, WarningKind } from './runtime/events.ts'
export type { TaskMetrics } from './runtime/instance.ts'
export type { QueryEndpoint, StreamsOptions } from './runtime/options.ts'
export type { Row } from './state/codecs.ts'
export type { KeyValueStore } from './state/key-value-store.ts'
export type { SessionStore } from './state/session-store.ts'
export { type StoreDefinition, type StoreOptions, stores } from './state/store-definition.ts'
export type { VersionedStore } from './state/versioned-store.ts'
export type { WindowStore } from './state/window-store.ts'
export { Streams, type StreamsMetrics } from './streams.ts'
export type { LossReason } from './tasks/drops.ts'
export type { FailureAction, FailurePolicy } from './tasks/failures.ts'
export { TestDriver, type TestDriverOptions, type TestRecord } from './test-driver.ts'
export type { SourceOptions } from './topology/graph.ts'
export type { Topology } from './topology/topology.ts'
export { type Windows, windows } from './windows.ts'
