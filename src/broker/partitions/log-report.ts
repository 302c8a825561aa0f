/**
 * A follower's `LogReport`, in a tagged field of its Fetch partition. A follower sends it until it has synced the leader's
 * epoch, so its presence also tells the leader not to count the follower yet.
 */

import type { LogReport } from '../../coordination/replication/leader-candidacy.ts'
import type { LogPosition } from '../../coordination/replication/log-position.ts'
import { PRIVATE_TAGS } from '../../protocol/private-tags.ts'
import { hasTag, type UnknownTaggedField } from '../../protocol/schema/field.ts'

const TAG = PRIVATE_TAGS.fetchPartition.logReport
/** An int32 epoch and an int64 offset. */
const POSITION_BYTES = 12

export const EMPTY_LOG_REPORT: LogReport = {
  position: { epoch: -1, offset: 0 },
  committed: { epoch: -1, offset: 0 },
}

export function writeLogReport({ position, committed }: LogReport): UnknownTaggedField {
  const data = Buffer.alloc(2 * POSITION_BYTES)
  let at = 0
  for (const { epoch, offset } of [position, committed])
    at = data.writeBigInt64BE(BigInt(offset), data.writeInt32BE(epoch, at))
  return { tag: TAG, data }
}

export function hasLogReport(fields: readonly UnknownTaggedField[] | undefined): boolean {
  return hasTag(fields, TAG)
}

/** Returns null if there is no report, or a short one. A later release may append to it. */
export function readLogReport(fields: readonly UnknownTaggedField[] | undefined): LogReport | null {
  const data = fields?.find(({ tag }) => tag === TAG)?.data
  if (data === undefined || data.length < 2 * POSITION_BYTES) return null
  const positionAt = (at: number): LogPosition => ({
    epoch: data.readInt32BE(at),
    offset: Number(data.readBigInt64BE(at + 4)),
  })
  return { position: positionAt(0), committed: positionAt(POSITION_BYTES) }
}
