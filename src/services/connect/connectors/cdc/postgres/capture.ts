/** Decides where to start, from the stored offset, the slot and `snapshot.mode`. Then reads the snapshot and the stream. */

import type { SourceOffset } from '../../../api/index.ts'
import { qualifiedName } from '../common/filters.ts'
import { IncrementalSnapshots } from '../common/incremental-snapshots.ts'
import { Coverage, warnOfOmissions } from './audit/coverage.ts'
import { fetchSurvey } from './audit/survey.ts'
import { Backfill } from './backfill.ts'
import { fetchPublication } from './catalog.ts'
import type { Connection } from './connection.ts'
import { fetchHistory, findDivergence, type History, rememberHistory, watchTimeline } from './history.ts'
import { type Position, parseOffset, snapshotOffset, streamOffset } from './offsets.ts'
import { parseLsn } from './pgoutput.ts'
import { createPublication } from './publication.ts'
import { Relations } from './relations.ts'
import type { Session } from './session.ts'
import {
  checkAvailable,
  createSlot,
  dropStatement,
  fetchEndOfWal,
  fetchSlot,
  gapOf,
  type Slot,
  watchRetention,
} from './slot.ts'
import { readSnapshot } from './snapshot.ts'
import { ChangeStream } from './stream.ts'

interface Start {
  /** Null if the connector starts afresh. */
  readonly position: Position | null
  /** Why changes before it are missing. */
  readonly gap: string | null
}

const SNAPSHOT_OFFER =
  "To read the tables again, set snapshot.mode=when_needed, or reset the connector's offsets. " +
  'Then send the missing deletes with sluice connector verify --repair'

const lsnOf = (slot: Slot | null): bigint | null =>
  slot === null || slot.isLost ? null : parseLsn(slot.confirmedLsn ?? '0/0')

/** Throws if changes are missing, and the config does not accept that. */
async function chooseStart(
  session: Session,
  history: History,
  slot: Slot | null,
  offset: SourceOffset | null,
): Promise<Start> {
  if (offset === null) return { position: null, gap: null }
  const { config } = session
  const position = parseOffset(offset)
  const slotLsn = lsnOf(slot)
  const divergence = slotLsn === null ? null : await findDivergence(session, history, position, slotLsn)
  const gap =
    divergence === null ? gapOf(config, slot, position) : `${divergence}, as after a restore or a failover`
  if (gap === null) return { position, gap }

  const trustsSlot = ['trust_slot', 'trust_greater_lsn'].includes(config['offset.mismatch.strategy'])
  if (trustsSlot && slotLsn !== null && slotLsn > position.lsn) {
    const progress = divergence === null ? position.progress : null
    return {
      position: { ...position, lsn: slotLsn, commitLsn: slotLsn, lastCommit: null, progress },
      gap: `${gap}. The connector continues from the slot`,
    }
  }
  if (!['when_needed', 'always'].includes(config['snapshot.mode']))
    throw new Error(`${gap}. ${SNAPSHOT_OFFER}`)
  return {
    position: null,
    gap: `${gap}. The connector reads the tables again, which does not report deleted rows`,
  }
}

/** The server looks a publication up as of each change, so it must be older than the slot's position. */
async function preparePublication(session: Session, hasSlot: boolean): Promise<void> {
  const { config } = session
  if ((await fetchPublication(session)) !== null) return
  if (!hasSlot) return await createPublication(session)
  throw new Error(
    `The slot ${config['slot.name']} exists, but the publication ${config['publication.name']} does not. Correct publication.name ` +
      `or slot.name. If the publication was dropped, the slot's changes cannot be read: run ${dropStatement(config)}`,
  )
}

/** `snapshot.mode=initial_only` needs no slot, which would retain WAL for ever. */
export async function captureSnapshotOnly(session: Session, offset: SourceOffset | null): Promise<void> {
  const position = offset && parseOffset(offset)
  if (position !== null && !position.isInSnapshot) return
  warnOfOmissions(session, await fetchSurvey(session))
  const lsn = position?.lsn ?? (await fetchEndOfWal(session.sql))
  await readSnapshot(session, { lsn, snapshotName: null, progress: position?.snapshot ?? null })
}

/** Runs until the session ends. */
export async function capture(
  session: Session,
  replication: Connection,
  offset: SourceOffset | null,
  isRetry: boolean,
): Promise<void> {
  const { sql, config, context, queue, host } = session
  const { 'snapshot.mode': mode } = config
  const slot = await fetchSlot(sql, config)
  checkAvailable(config, slot)
  const history = await fetchHistory(sql, replication)
  const { position, gap } = await chooseStart(session, history, slot, offset)
  const slotLsn = lsnOf(slot)
  const isAfresh = position === null || position.isInSnapshot || (mode === 'always' && !isRetry)
  const progress = position?.snapshot ?? null

  if (slot?.isLost) await sql.query(dropStatement(config))
  await preparePublication(session, slotLsn !== null)
  const snapshots = new IncrementalSnapshots<string>(context, offset, host.ledger)
  const { offsetFields } = snapshots
  const coverage = new Coverage(session, snapshots)
  if (isAfresh) await coverage.prepare(slotLsn !== null, progress !== null)
  else await coverage.check(0n)
  if (gap !== null)
    host.ledger.openGap(coverage.captured.map(qualifiedName), 'deletes', gap.replace(/^The/, 'the'))

  // An existing slot is kept although a snapshot cannot start at its position. Rows of an earlier attempt may be in Kafka, and
  // only the slot has their deletes.
  const { lsn, snapshotName } =
    slotLsn === null
      ? await createSlot(session, replication)
      : { lsn: position?.commitLsn ?? slotLsn, snapshotName: null }

  // An offset from before a gap must not be stored with this server's history.
  const start = isAfresh ? snapshotOffset(lsn, progress) : streamOffset(lsn, position.progress)
  queue.push([], gap === null ? null : { ...start, ...offsetFields })
  rememberHistory(session, history)

  const read = async (): Promise<void> => {
    if (isAfresh && mode !== 'no_data' && mode !== 'never')
      await readSnapshot(session, { lsn, snapshotName, progress, offsetFields, history: coverage.history })
    const relations = new Relations(session, coverage)
    const backfill = new Backfill(session, coverage, snapshots)
    await new ChangeStream(session, replication, {
      lsn,
      position: isAfresh ? null : position,
      relations,
      backfill,
    }).run()
  }
  await Promise.race([
    read(),
    watchRetention(session),
    ...(history.isStandby ? [watchTimeline(session, history)] : []),
  ])
}
