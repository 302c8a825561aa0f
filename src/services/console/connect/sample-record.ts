/** Reads a record on which to try a sink's config. It uses the user's login, and returns no record that a mask covers. */

import { RangeReader, rangesOf } from '../../../admin-tools/records/range-reader.ts'
import type { ConsumerRecord } from '../../../client/index.ts'
import { readFailure } from '../../../common/dead-letter-headers.ts'
import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { mapConsoleError } from '../errors.ts'
import { Mask, type MaskRule } from '../records/masks.ts'
import type { Session } from '../sessions/session.ts'

export type Sample = { readonly record: ConsumerRecord } | { readonly record: null; readonly reason: string }

const TIMEOUT_MS = 5_000

/** A new sink starts at the oldest records. A tombstone says nothing about the values. */
async function readOldest({ client, clock }: Session, topic: string): Promise<ConsumerRecord | null> {
  const { ranges } = await rangesOf(client.admin, { topic })
  const reader = new RangeReader(client, topic, false)
  try {
    for await (const records of reader.read(ranges, timeoutSignal(clock, TIMEOUT_MS))) {
      const record = records.find(({ value }) => value !== null)
      if (record !== undefined) return record
    }
    return null
  } finally {
    await reader.close()
  }
}

export async function readSample(
  session: Session,
  topic: string,
  masks: readonly MaskRule[],
): Promise<Sample> {
  try {
    await session.rights.requireOnTopics('READ', [topic], 'try a record')
    const record = await readOldest(session, topic)
    if (record === null) return { record, reason: `Topic ${topic} has no record with a value.` }

    // A converter's error can quote the record.
    const isMasked = Mask.of(masks, topic, readFailure(record.headers)?.topic ?? topic) !== null
    return isMasked ? { record: null, reason: `The records of topic ${topic} are masked.` } : { record }
  } catch (error) {
    const response = mapConsoleError(error)
    if (response === null || response.status === 401) throw error
    return { record: null, reason: response.message }
  }
}
