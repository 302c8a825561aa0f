/**
 * After a graceful shutdown, each segment's indexes match a scan of the segment.
 *
 * An offset index entry holds a batch's last offset and position. A time index entry refers to a batch with a
 * new maximum timestamp, and the last entry holds the segment's maximum.
 */
import type { History, StoppedSegment } from '../../history.ts'
import { isCorrupted } from '../is-corrupted.ts'

export function indexesMatchSegments(history: History): string[] {
  return history.stoppedSegments
    .filter((segment) => !isCorrupted(history, segment, Number.POSITIVE_INFINITY))
    .flatMap((segment) =>
      [...offsetIndexViolations(segment), ...timeIndexViolations(segment)].map(
        (violation) =>
          `segment ${segment.baseOffset} of ${segment.topic}-${segment.partition} on node ${segment.node} ${violation}`,
      ),
    )
}

function offsetIndexViolations({ batches, offsetEntries }: StoppedSegment): string[] {
  const positions = new Map(batches.map(({ lastOffset, position }) => [lastOffset, position]))
  let before = -1
  const wrong = offsetEntries.find(({ offset, position }) => {
    const isRight = offset > before && positions.get(offset) === position
    before = offset
    return !isRight
  })
  return wrong === undefined ? [] : [`indexes offset ${wrong.offset} at the wrong position ${wrong.position}`]
}

function timeIndexViolations({ batches, timeEntries }: StoppedSegment): string[] {
  let maxMs = -1
  const maxima = new Map<number, number>()
  for (const { lastOffset, maxTimestampMs } of batches) {
    if (maxTimestampMs <= maxMs) continue
    maxMs = maxTimestampMs
    maxima.set(lastOffset, maxTimestampMs)
  }
  let before = -1
  const wrong = timeEntries.find(({ timestampMs, offset }) => {
    const isRight = offset > before && maxima.get(offset) === timestampMs
    before = offset
    return !isRight
  })
  if (wrong !== undefined)
    return [`indexes the wrong maximum timestamp ${wrong.timestampMs} at offset ${wrong.offset}`]
  const last = timeEntries.at(-1)?.timestampMs ?? -1
  return last === maxMs ? [] : [`indexes maximum timestamp ${last}, expected ${maxMs}`]
}
