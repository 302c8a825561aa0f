/** `sluice/serde`: Avro, JSON Schema and Protobuf, with a client for Confluent's Schema Registry API. */

export { type DecodedRecord, type DecodeOptions, decodeReadable, decodeRecord } from './decode-record.ts'
export { loadParser } from './formats.ts'
export { type Frame, isFramed, readFrame, writeFrame } from './framing.ts'
export { RegistryClient, type ResolvedSchema } from './registry/client.ts'
export type { RegistryAuth, RegistryClientOptions, RegistrySslOptions } from './registry/client-options.ts'
export { REGISTRY_ERROR_CODES, RegistryError } from './registry/errors.ts'
export type {
  CompatibilityLevel,
  CompatibilityResult,
  NewSchema,
  RegistryConfig,
  RegistryMode,
  StoredSchema,
  SubjectVersion,
  VersionSelector,
} from './registry/types.ts'
export {
  type Codec,
  type CompatibilityOptions,
  type Dependency,
  type EncodeOptions,
  type Incompatibility,
  InvalidSchemaError,
  type ParsedSchema,
  type SchemaParser,
  type SchemaReference,
  type SchemaType,
  SerdeError,
} from './schema.ts'
export {
  avroSerializer,
  jsonSchemaSerializer,
  protobufSerializer,
  registrySerializer,
  type SchemaSerializer,
  type SerdeContext,
  type SerializerOptions,
  type SubjectNameStrategy,
} from './serializer.ts'
export { typescriptTypes } from './typescript-types.ts'
export { Decimal, Timestamp, type Value } from './values.ts'
