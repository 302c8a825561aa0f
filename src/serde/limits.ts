/** The limits on schemas and payloads. docs/build/serde.md lists them. */

export const SCHEMA_BYTES_MAX = 1024 * 1024
/** Everything that a schema references. The registry has the same three limits, so that it stores only what serde can use. */
export const SCHEMA_TOTAL_BYTES_MAX = 8 * 1024 * 1024
export const DEPENDENCIES_MAX = 1000
export const REFERENCE_DEPTH_MAX = 50

/** Nested JSON objects and arrays in an Avro or JSON schema. An Avro record takes three levels. */
export const SCHEMA_DEPTH_MAX = 200
/** Nested Protobuf messages. protoc has the same limit. */
export const MESSAGE_DEPTH_MAX = 31
/** A full name, with its namespace or package, and a `$id` or `$ref`. */
export const NAME_LENGTH_MAX = 1024
export const PATTERN_LENGTH_MAX = 1024
/** The options of one Protobuf element. Applying one decodes those before it. */
export const OPTIONS_MAX = 100
/** The subschemas that a JSON Schema may reach if it is to validate values. Each is compiled to code. */
export const VALIDATED_SUBSCHEMAS_MAX = 10_000

/** The steps of one compatibility check, or of validating one schema's defaults. */
export const WORK_STEPS_MAX = 1_000_000
/** How deep such a walk may go. It follows references, so `SCHEMA_DEPTH_MAX` does not bound it. */
export const WORK_DEPTH_MAX = 300
export const INCOMPATIBILITIES_MAX = 100

/** Nested records, arrays and maps in a value. */
export const VALUE_DEPTH_MAX = 100
/** Avro values that take no bytes, such as the items of an array of nulls, in one payload. */
export const EMPTY_VALUES_MAX = 100_000
/** Converting between binary and decimal digits takes more than linear time. */
export const DECIMAL_DIGITS_MAX = 1000
