/**
 * After a graceful shutdown, each segment's indexes match a scan of the segment.
 *
 * An offset index entry holds a batch's last offset and position. A time index entry refers to a batch with a
 * new maximum timestamp, and the last entry holds the segment's maximum. An index that still has a flipped bit is exempt,
 * since it is rebuilt only if it misleads a read.
 */

import { segmentFileName } from '../../../storage/segment/segment-names.ts'
import type { History, StoppedSegment } from '../../history.ts'

export function indexesMatchSegments(history: History): string[] {
  return history.stoppedSegments.flatMap((segment) => {
    const { topic, partition, node, baseOffset } = segment
    const isAltered = (role: 'index' | 'timeindex'): boolean =>
      history.corruption.alteredFiles.some(
        (file) =>
          file.node === node &&
          !Number.isFinite(file.untilMs) &&
          file.path.endsWith(`/${topic}-${partition}/${segmentFileName(baseOffset, role)}`),
      )
    return [
      ...(isAltered('index') ? [] : offsetIndexViolations(segment)),
      ...(isAltered('timeindex') ? [] : timeIndexViolations(segment)),
    ].map((violation) => `segment ${baseOffset} of ${topic}-${partition} on node ${node} ${violation}`)
  })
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
