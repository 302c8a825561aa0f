/**
 * The result of a metadata command: records to append, and a response to send once they commit.
 *
 * Deciding has no side effects. The controller appends and applies the records, and holds the response until
 * then.
 */
import type { MetadataRecord } from './record.ts'

export interface MetadataDecision<Reply> {
  /** Must be appended in this order, in one batch. Empty if nothing changes. */
  readonly records: readonly MetadataRecord[]
  readonly reply: Reply
}
