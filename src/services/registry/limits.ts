/** The registry's limits. Those of the schemas themselves are in `serde/limits.ts`. */
import { DEPENDENCIES_MAX, REFERENCE_DEPTH_MAX, SCHEMA_TOTAL_BYTES_MAX } from '../../serde/limits.ts'

export const registryLimits = {
  /** A schema is escaped once more inside a body. */
  bodyBytesMax: 4 * 1024 * 1024,
  /** The stored record must fit into a batch of the default `max.message.bytes`. */
  recordBytesMax: 1_000_000,
  subjectLengthMax: 1_000,
  referenceDepthMax: REFERENCE_DEPTH_MAX,
  /** Direct and indirect references of one schema, and the size of their text. */
  dependenciesMax: DEPENDENCIES_MAX,
  dependencyBytesMax: SCHEMA_TOTAL_BYTES_MAX,
  /** By the length of the schemas' text. */
  parsedCacheLengthMax: 4 * 1024 * 1024,
  /** In one refusal. */
  incompatibilitiesListedMax: 20,
  /** Ids and versions are 32-bit integers on the wire. */
  idMax: 2 ** 31 - 1,
} as const
