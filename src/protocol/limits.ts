/**
 * Limits on the memory and work that a peer's bytes can cause during decoding.
 *
 * A declared count is accepted only if the remaining bytes can hold it and it is within these totals (see
 * CVE-2026-111108 and CVE-2026-111115). The network layer limits the frame size.
 */
export const protocolLimits = {
  /** The total over all arrays of a message. A broker gives each API's requests a lower budget. */
  elementsPerMessageMax: 1_000_000,
  /** Room for a topic name, a group id and a member id. See `DecodeBudget.longNameBytes`. */
  ordinaryNameBytes: 512,
  /** The total of known and unknown tagged fields over all structs of a message. */
  taggedFieldsPerMessageMax: 1_000_000,
  /** Sorting a struct's unknown tagged fields takes quadratic time. */
  taggedFieldsPerStructMax: 1_000,
  /** A longer `error_message` is truncated. */
  errorMessageCharactersMax: 4_096,
  /** Applies when a whole batch is decoded. Scanning a batch has no such limit. */
  recordsAndHeadersPerBatchMax: 1_000_000,
  /** Strings in non-flexible versions have an int16 length. */
  stringSizeBytesMax: 0x7fff,
  varintSizeBytesMax: 5,
  varlongSizeBytesMax: 10,
  /** Records up to this size are copied into the message. Larger ones stay separate chunks. */
  recordsCopySizeBytesMax: 1_024,
  /** Excludes uncopied records. It bounds the memory that the response to a small request can take. */
  writtenMessageSizeBytesMax: 256 * 1_024 * 1_024,
  /** Small messages share a slab of this size. A larger message gets its own buffer. */
  writerSlabSizeBytes: 64 * 1_024,
} as const
