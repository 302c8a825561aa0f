/** Decides where to start, from the stored offset, the slot and `snapshot.mode`. Then reads the snapshot and the stream. */

import type { SourceOffset } from '../../../api/index.ts'
import { qualifiedName } from '../common/filters.ts'
import type { Connection } from './connection.ts'
import { type Position, parseOffset, type SnapshotProgress } from './offsets.ts'
import { parseLsn } from './pgoutput.ts'
import { createPublication, findUnpublished, hasPublication, publish } from './publication.ts'
import type { Session } from './session.ts'
import {
  checkAvailable,
  createSlot,
  dropStatement,
  END_OF_WAL,
  fetchSlot,
  gapOf,
  type Slot,
  watchRetention,
} from './slot.ts'
import { readSnapshot } from './snapshot.ts'
import { ChangeStream } from './stream.ts'

const SNAPSHOT_OFFER =
  "To read the tables again, set snapshot.mode=when_needed, or reset the connector's offsets. " +
  'Consumers will not learn of the rows that were deleted meanwhile'

/** Returns null if the connector must start afresh. Throws if changes are missing, and the config does not accept that. */
function checkPosition({ config, context }: Session, slot: Slot | null, position: Position): Position | null {
  const gap = gapOf(config, slot, position)
  if (gap === null) return position

  const slotLsn = parseLsn(slot?.confirmedLsn ?? '0/0')
  const trustsSlot = ['trust_slot', 'trust_greater_lsn'].includes(config['offset.mismatch.strategy'])
  if (trustsSlot && !slot?.isLost && slotLsn > position.lsn) {
    context.setWarning('a gap', `${gap}. The connector continues from the slot`)
    return { ...position, lsn: slotLsn, commitLsn: slotLsn }
  }
  if (!['when_needed', 'always'].includes(config['snapshot.mode']))
    throw new Error(`${gap}. ${SNAPSHOT_OFFER}`)
  context.setWarning(
    'a gap',
    `${gap}. The connector reads the tables again, which does not report deleted rows`,
  )
  return null
}

/** The server looks a publication up as of each change, so it must be older than the slot's position. */
async function preparePublication(session: Session, hasSlot: boolean): Promise<void> {
  const { sql, config } = session
  if (await hasPublication(sql, config)) return
  if (!hasSlot) return await createPublication(session)
  throw new Error(
    `The slot ${config['slot.name']} exists, but the publication ${config['publication.name']} does not. Correct publication.name ` +
      `or slot.name. If the publication was dropped, the slot's changes cannot be read: run ${dropStatement(config)}`,
  )
}

/** The stream publishes a new table that an interrupted snapshot has passed, because only then does it read the table's rows. */
async function publishUnread(
  session: Session,
  progress: SnapshotProgress | null,
  hasSlot: boolean,
): Promise<void> {
  const unread = (await findUnpublished(session)).filter(
    (table) => progress === null || session.filters.compareTables(qualifiedName(table), progress.table) > 0,
  )
  await publish(session, unread, hasSlot)
}

/** `snapshot.mode=initial_only` needs no slot, which would retain WAL for ever. */
export async function captureSnapshotOnly(session: Session, offset: SourceOffset | null): Promise<void> {
  const position = offset && parseOffset(offset)
  if (position !== null && !position.isInSnapshot) return
  const { rows } = await session.sql.query(`SELECT ${END_OF_WAL}`)
  const lsn = position?.lsn ?? parseLsn(String(rows[0]?.[0]))
  await readSnapshot(session, { lsn, snapshotName: null, progress: position?.snapshot ?? null })
}

/** Runs until the session ends. */
export async function capture(
  session: Session,
  replication: Connection,
  offset: SourceOffset | null,
  isRetry: boolean,
): Promise<void> {
  const { sql, config, queue } = session
  const { 'snapshot.mode': mode } = config
  const slot = await fetchSlot(sql, config)
  checkAvailable(config, slot)
  const position = offset && checkPosition(session, slot, parseOffset(offset))
  const slotLsn = slot === null || slot.isLost ? null : parseLsn(slot.confirmedLsn ?? '0/0')
  const isAfresh = position === null || position.isInSnapshot || (mode === 'always' && !isRetry)
  const progress = position?.snapshot ?? null

  if (slot?.isLost) await sql.query(dropStatement(config))
  await preparePublication(session, slotLsn !== null)
  if (isAfresh) await publishUnread(session, progress, slotLsn !== null)

  // An existing slot is kept although a snapshot cannot start at its position. Rows of an earlier attempt may be in Kafka, and
  // only the slot has their deletes.
  const { lsn, snapshotName } =
    slotLsn === null
      ? await createSlot(session, replication)
      : { lsn: position?.commitLsn ?? slotLsn, snapshotName: null }
  queue.push([], null)

  const read = async (): Promise<void> => {
    if (isAfresh && mode !== 'no_data' && mode !== 'never')
      await readSnapshot(session, { lsn, snapshotName, progress })
    await new ChangeStream(session, replication, lsn, isAfresh ? null : offset).run()
  }
  await Promise.race([read(), watchRetention(session)])
}
