/** How a request departs from the usual view of a topic with `delivery.delay.ms`. */

import { type CountTag, countTag } from './extensions/forwarding-tags.ts'
import { PRIVATE_TAGS } from './private-tags.ts'

/**
 * The replica id of a Fetch or ListOffsets request that also sees the records that are not due. A tagged field would not do,
 * because a shared address offers no flexible version of either. Send it only to Sluice: Kafka lets this id read past the high
 * watermark.
 */
export const INCLUDES_DELAYED = -2

/** Of a broker's ListOffsets request: 1 if the end is for computing lag, and so leaves out the records that are not due. */
export const dueOnlyTag: CountTag = countTag(PRIVATE_TAGS.listOffsetsRequest.dueOnly)
