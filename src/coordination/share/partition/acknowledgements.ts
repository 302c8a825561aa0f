/** Validates the acknowledgement batches of a request, and flattens them into ranges of one type. */
import { errorCode } from '../../../protocol/errors.ts'
import { toOffset } from '../state-batches.ts'

export const acknowledgeType = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const

export interface AcknowledgementBatch {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /** One type for all offsets, or one for each. */
  readonly acknowledgeTypes: readonly number[]
}

export interface Acknowledgement {
  readonly firstOffset: number
  lastOffset: number
  readonly type: number
}

export interface ShareError {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export function invalidRequest(errorMessage: string): ShareError {
  return { errorCode: errorCode.INVALID_REQUEST, errorMessage }
}

export function invalidRecordState(errorMessage: string): ShareError {
  return { errorCode: errorCode.INVALID_RECORD_STATE, errorMessage }
}

/** `mayRenew` is the request's IsRenewAck flag (KIP-1222). */
export function parseAcknowledgements(
  batches: readonly AcknowledgementBatch[],
  mayRenew: boolean,
): Acknowledgement[] | ShareError {
  const typeMax = mayRenew ? acknowledgeType.renew : acknowledgeType.reject
  const parsed: Acknowledgement[] = []
  for (const batch of batches) {
    const firstOffset = toOffset(batch.firstOffset)
    const lastOffset = toOffset(batch.lastOffset)
    const types = batch.acknowledgeTypes
    const previousOffset = parsed.at(-1)?.lastOffset ?? -1
    if (firstOffset > lastOffset || firstOffset < Math.max(0, previousOffset))
      return invalidRequest(`The acknowledged offsets ${firstOffset} to ${lastOffset} are out of order.`)
    if (types.length !== 1 && types.length !== lastOffset - firstOffset + 1)
      return invalidRequest(`Offsets ${firstOffset} to ${lastOffset} have ${types.length} acknowledge types.`)
    if (firstOffset === previousOffset)
      return invalidRecordState(`Offset ${firstOffset} is acknowledged twice.`)
    for (let index = 0; index < types.length; index++) {
      const type = types[index] as number
      if (type < 0 || type > typeMax)
        return invalidRequest(`Acknowledge type ${type} is not valid in this request.`)
      const offset = firstOffset + index
      const last = types.length === 1 ? lastOffset : offset
      const previous = parsed.at(-1)
      if (previous?.type === type && previous.lastOffset === offset - 1) previous.lastOffset = last
      else parsed.push({ firstOffset: offset, lastOffset: last, type })
    }
  }
  return parsed
}
