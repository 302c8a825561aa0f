/** What one message may contain. The reader refuses a message as soon as it declares more, before allocating for it. */
import { protocolLimits } from '../limits.ts'

export interface DecodeBudget {
  /** The length of any one array. */
  readonly arrayLength: number
  /** The total over all arrays. */
  readonly elements: number
  readonly taggedFields: number
  /** The total over all strings and byte fields. Records are not copied, and do not count. */
  readonly copiedBytes: number
  /**
   * Bounds long names times long lists. The strings before an array, such as a group id and a topic name, end up in a
   * key, a record or an error message for each element. So their length above `ordinaryNameBytes` counts once for
   * themselves, and again for every element below them.
   */
  readonly longNameBytes: number
}

/** For responses and stored records, whose size the cluster's own state determines. */
export const defaultBudget: DecodeBudget = {
  arrayLength: protocolLimits.elementsPerMessageMax,
  elements: protocolLimits.elementsPerMessageMax,
  taggedFields: protocolLimits.taggedFieldsPerMessageMax,
  copiedBytes: Number.POSITIVE_INFINITY,
  longNameBytes: Number.POSITIVE_INFINITY,
}
