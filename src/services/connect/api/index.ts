/** `sluice/connect`: what connectors, transforms, predicates and converters are written against. */

export type { PartitionOffset, RecordMetadata, TopicPartition } from '../../../client/index.ts'
export {
  type ConfigDefinition,
  type ConfigKey,
  type ConfigOf,
  type ConfigProblems,
  defineConfig,
  key,
  type Properties,
  parseConfig,
  validateConfig,
  withPrefix,
} from '../../../common/config/keys.ts'
export type { Clock } from '../../../runtime/clock.ts'
export type { StreamingHttpClient } from '../../../runtime/http-client.ts'
export type { Log } from '../../../runtime/log.ts'
export { Decimal, Timestamp } from '../../../serde/values.ts'
export {
  type Awaitable,
  type Connector,
  type ConnectorContext,
  type ConnectorInstance,
  type DeletedRecords,
  defineSink,
  defineSource,
  type OffsetReader,
  type PluginContext,
  type PluginWorld,
  type SinkConnector,
  type SinkTask,
  type SinkTaskContext,
  type SourceConnector,
  type SourcePosition,
  type SourceTask,
  type SourceTaskContext,
  type TaskContext,
  type ValidationContext,
} from './connector.ts'
export { ConfigError, DataError, isRetriable, RetriableError } from './errors.ts'
export { type HarnessOptions, type SinkHarness, type SourceHarness, testSink, testSource } from './harness.ts'
export { fromPrimitive, type LogicalType, logicalTypeOf, toPrimitive } from './logical-types.ts'
export type {
  ConnectRecord,
  Header,
  SinkRecord,
  SourceOffset,
  SourcePartition,
  SourceRecord,
} from './records.ts'
export {
  type Data,
  type Field,
  getField,
  isStruct,
  type PrimitiveType,
  type Schema,
  type SchemaAndValue,
  type SchemaOptions,
  type Struct,
  type StructSchema,
  schemas,
  setField,
  type TimeUnit,
} from './schema.ts'
export { toText } from './text.ts'
export {
  type Converter,
  type ConverterPlugin,
  defineConverter,
  definePredicate,
  defineTransform,
  type PredicatePlugin,
  type Transform,
  type TransformContext,
  type TransformPlugin,
} from './transform.ts'
