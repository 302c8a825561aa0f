/** Writes and reads the only partition of the usage topic, on its leader. */
import { decodePage, encodePage, type UsagePage } from '../../coordination/usage/page.ts'
import { UsageTotals } from '../../coordination/usage/usage-totals.ts'
import { errorCode } from '../../protocol/errors.ts'
import { baseOffset, batchSizeBytes, recordCount } from '../../protocol/records/batch.ts'
import { decodeRecords } from '../../protocol/records/record.ts'
import { batchPayload } from '../../protocol/records/record-set.ts'
import type { Clock } from '../../runtime/clock.ts'
import { limits } from '../../runtime/limits.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { buildBatches } from '../coordinators/runtime/record-batches.ts'
import type { Partition } from '../partitions/partition.ts'

/** A failure that the client should see. */
export class UsageError extends Error {
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.name = 'UsageError'
    this.code = code
  }
}

/** Resolves with an error code, which is 0 once the pages have committed. */
export function appendPages(
  partition: Partition,
  pages: readonly UsagePage[],
  clock: Clock,
): Promise<number> {
  const refusal = partition.leaderError(-1) || partition.acksAllError
  if (refusal !== 0 || pages.length === 0) return Promise.resolve(refusal)
  const nowMs = clock.wallMs()
  const records = pages.map((page) => ({ key: Buffer.from(page.id), value: encodePage(page) }))
  // A reader seeks by time, so a page must not be older than its hour, even if this broker's clock is behind.
  const timestampMs = Math.max(nowMs, ...pages.map(({ hourMs }) => hourMs))
  const batches = buildBatches(records, timestampMs, partition.log.config.maxMessageBytes)
  const outcome = partition.append(batches, { origin: 'coordinator', nowMs })
  if (!outcome.ok) return Promise.resolve(outcome.errorCode)
  return new Promise((resolve) => {
    const timer = clock.schedule(limits.usageWriteTimeoutMs, () => resolve(errorCode.REQUEST_TIMED_OUT))
    const settle = (code: number): void => {
      timer.cancel()
      resolve(code)
    }
    partition.whenCommitted({ endOffset: outcome.lastOffset + 1, settle })
  })
}

interface StoredPage {
  readonly offset: number
  readonly id: string
  readonly value: Buffer
}

function unreadable(reason: string): UsageError {
  return new UsageError(errorCode.KAFKA_STORAGE_ERROR, `The usage topic cannot be read: ${reason}`)
}

function* pagesIn(batches: Buffer): Generator<StoredPage> {
  for (let at = 0; at < batches.length; at += batchSizeBytes(batches, at)) {
    const payload = batchPayload(batches, at, limits.decompressedBatchBytesMax)
    const records = payload.ok ? decodeRecords(payload.value, recordCount(batches, at)) : payload
    if (!records.ok) throw unreadable(records.error.message)
    for (const { key, value, offsetDelta } of records.value)
      if (key !== null && value !== null)
        yield { offset: baseOffset(batches, at) + offsetDelta, id: key.toString(), value }
  }
}

/** The client that has requested a report. */
export interface ReportCaller {
  readonly isVisible: (topic: string) => boolean
  /** False once the caller's connection has closed. */
  readonly isWaiting: () => boolean
}

/** Visits the committed pages from `startOffset`, and lets other work run between chunks. */
async function scan(
  { log }: Partition,
  clock: Clock,
  { isWaiting }: ReportCaller,
  startOffset: number,
  visit: (page: StoredPage) => void,
): Promise<void> {
  for (let offset = startOffset; offset < log.highWatermark;) {
    if (!isWaiting()) throw new UsageError(errorCode.REQUEST_TIMED_OUT, 'The client has disconnected')
    const options = {
      sizeBytesMax: limits.usageReadBytes,
      upperBoundOffset: log.highWatermark,
      atLeastOneBatch: true,
      skipsEmptyBatches: false,
    }
    const batches = await new Promise<Buffer>((resolve, reject) => {
      log.read(Math.max(offset, log.logStartOffset), options, (outcome) => {
        if (!outcome.ok) return reject(unreadable(outcome.message))
        resolve(Buffer.concat(outcome.buffers))
        offset = outcome.nextOffset
        outcome.release()
      })
    })
    if (batches.length === 0) return
    for (const page of pagesIn(batches)) visit(page)
    await new Promise<void>((resolve) => clock.schedule(0, resolve))
  }
}

function firstOffsetSince(log: PartitionLog, timestampMs: number): Promise<number> {
  return new Promise((resolve, reject) => {
    log.offsetForTimestamp(timestampMs, (found, error) =>
      error === null ? resolve(found?.offset ?? log.logEndOffset) : reject(unreadable(error)),
    )
  })
}

/**
 * Sums the hours that begin in [`fromMs`, `toMs`). Rejects with `UsageError`.
 *
 * The first pass finds each page's newest offset, so that no page has to stay in memory. Compaction may remove that
 * record before the second pass, but only in favour of a later one, which is then counted instead.
 */
export async function sumUsage(
  partition: Partition,
  clock: Clock,
  { fromMs, toMs }: { readonly fromMs: number; readonly toMs: number },
  caller: ReportCaller,
): Promise<UsageTotals> {
  const { log, leaderEpoch } = partition
  const startOffset = await firstOffsetSince(log, Math.max(0, fromMs))
  const newestOffsets = new Map<string, number>()
  await scan(partition, clock, caller, startOffset, ({ id, offset }) => newestOffsets.set(id, offset))
  const totals = new UsageTotals()
  await scan(partition, clock, caller, startOffset, ({ id, offset, value }) => {
    if (offset < (newestOffsets.get(id) ?? Number.POSITIVE_INFINITY)) return
    newestOffsets.delete(id)
    const page = decodePage(value)
    if (page === null)
      throw new UsageError(
        errorCode.INVALID_RECORD,
        `The usage record at offset ${offset} has an unknown format`,
      )
    if (page.hourMs < fromMs || page.hourMs >= toMs) return
    for (const row of page.rows) if (caller.isVisible(row.topic)) totals.add(row)
    if (totals.rowCount > limits.usageReportRowsMax)
      throw new UsageError(
        errorCode.INVALID_REQUEST,
        `The report would have more than ${limits.usageReportRowsMax} rows. Choose a shorter period.`,
      )
  })
  if (partition.log !== log || partition.leaderError(leaderEpoch) !== 0)
    throw new UsageError(errorCode.NOT_LEADER_OR_FOLLOWER, 'The leader of the usage topic has changed')
  return totals
}
