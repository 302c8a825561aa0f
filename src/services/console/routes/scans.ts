/** The endpoints that stream records: scans, live tails and exports. */

import {
  type OffsetRange,
  RangeReader,
  rangesOf,
  readerOptions,
} from '../../../admin-tools/records/range-reader.ts'
import { toError } from '../../../common/errors.ts'
import { closeQuietly, Resources } from '../../../common/resources.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { RESPONDED } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { ScanEvent, ScanInput } from '../api/records.ts'
import { mapConsoleError } from '../errors.ts'
import { consoleLimits } from '../limits.ts'
import { EXPORT_FORMATS } from '../records/export-formats.ts'
import { resumePositions, tail } from '../records/live-tail.ts'
import { PageScan } from '../records/page-scan.ts'
import { type PayloadSources, Payloads } from '../records/payloads.ts'
import type { ScanSlots } from '../records/scan-slots.ts'
import { Selection } from '../records/selection.ts'
import type { AddEndpoint, Call } from './router.ts'
import { StreamedResponse } from './streamed-response.ts'

export interface ScanServices extends PayloadSources {
  readonly slots: ScanSlots
  readonly log: Log
}

interface Scan extends Call<ScanInput> {
  readonly clock: Clock
  readonly ranges: readonly OffsetRange[]
  readonly selection: Selection
  readonly payloads: Payloads
  readonly response: StreamedResponse
  readonly resources: Resources
}

const PAGE_RECORDS = 100
const PROGRESS_INTERVAL_MS = 200

const lineOf = (event: ScanEvent): string => `${JSON.stringify(event)}\n`

/** Runs `work` with what a scan needs, and releases that however it ends. */
async function withScan(
  call: Call<ScanInput>,
  response: StreamedResponse,
  services: ScanServices,
  work: (scan: Scan) => Promise<void>,
): Promise<void> {
  const { input } = call
  const { clock } = call.session
  if (input.from === 'offset' || input.from === 'time') s.natural.read(input.at, 'at')

  const payloads = new Payloads(services, clock, input)
  const resources = new Resources()
  try {
    resources.add(services.slots.take(call.session, input.filter !== undefined))
    const selection = resources.add(new Selection(input, payloads))
    response.signal.addEventListener('abort', () => selection.close())
    const [{ ranges, offlinePartitions }] = await Promise.all([
      rangesOf(call.admin, input),
      selection.start(),
    ])
    selection.offlinePartitions = offlinePartitions
    await work({ ...call, clock, ranges, selection, payloads, response, resources })
  } finally {
    await closeQuietly(resources)
  }
}

function rangesAfterCursor({ ranges, input: { cursor, from } }: Scan): readonly OffsetRange[] {
  if (cursor === undefined) return ranges
  const offsets = new Map(cursor.map(({ partition, offset }) => [partition, offset]))
  return ranges.flatMap((range) => {
    const offset = offsets.get(range.partition)
    if (offset === undefined) return []
    return [
      { ...range, [from === 'newest' ? 'end' : 'start']: Math.min(range.end, Math.max(range.start, offset)) },
    ]
  })
}

async function sendPage(scan: Scan): Promise<void> {
  const { input, selection, response, clock } = scan
  const line = (): string => lineOf({ type: 'page', records: page.records, progress: selection.progress })
  let dueMs = clock.monotonicMs() + PROGRESS_INTERVAL_MS
  const page = new PageScan(rangesAfterCursor(scan), {
    ...scan,
    reader: scan.resources.add(new RangeReader(scan.session.client, input.topic, input.uncommitted)),
    isBackwards: input.from === 'newest',
    limit: input.limit ?? PAGE_RECORDS,
    signal: response.signal,
    async onProgress() {
      if (clock.monotonicMs() < dueMs) return
      await response.write(line())
      dueMs = clock.monotonicMs() + PROGRESS_INTERVAL_MS
    },
  })
  await page.run()
  response.end(line() + lineOf({ type: 'end', cursor: page.cursor }))
}

function sendLive(scan: Scan): Promise<never> {
  const { input, selection, response, ranges } = scan
  const { topic } = input
  const consumer = scan.resources.add(scan.session.client.consumer(readerOptions(input.uncommitted)))
  consumer.assign(resumePositions(ranges, input.cursor ?? [], selection).map((one) => ({ topic, ...one })))
  return tail({
    ...scan,
    consumer,
    mayJump: input.filter === undefined && input.search === undefined,
    limit: input.limit ?? consoleLimits.pageRecordsMax,
    signal: response.signal,
    report: (records, cursor) =>
      response.write(lineOf({ type: 'live', records, cursor, progress: selection.progress })),
  })
}

async function sendFile(scan: Scan, format: keyof typeof EXPORT_FORMATS): Promise<void> {
  const { input, selection, response } = scan
  const [offline] = selection.progress.offlinePartitions
  if (offline !== undefined)
    throw new HttpError(503, `Partition ${offline} is offline, so the export would be incomplete.`)
  const { header, linesOf } = EXPORT_FORMATS[format]
  const reader = scan.resources.add(new RangeReader(scan.session.client, input.topic, input.uncommitted))
  for await (const records of reader.read(scan.ranges, response.signal)) {
    const lines = await linesOf(await selection.select(records), scan.payloads)
    const { outage } = scan.payloads.schemas
    if (outage !== null && scan.payloads.undecoded.count > 0)
      throw new HttpError(502, `The export would be wrong. ${outage}`)
    await response.write(response.hasStarted ? lines : header + lines)
  }
  response.end(response.hasStarted ? '' : header)
}

export function addScanRoutes(add: AddEndpoint, services: ScanServices): void {
  /** Rethrows while the error can still become the response. */
  const lateErrorText = (error: unknown, response: StreamedResponse): string => {
    const known = mapConsoleError(response.signal.reason ?? error)
    if (!response.hasStarted) throw response.signal.reason ?? error
    if (known === null) services.log.error('A scan failed', { error: toError(error).stack })
    return known?.message ?? "The scan failed. The console's log has the details."
  }

  add('records/scan', async (call) => {
    const response = new StreamedResponse(
      call.reply,
      { 'content-type': 'application/x-ndjson' },
      call.session,
    )
    await withScan(call, response, services, (scan) =>
      scan.input.from === 'live' ? sendLive(scan) : sendPage(scan),
    ).catch((error: unknown) =>
      response.end(lineOf({ type: 'error', message: lateErrorText(error, response) })),
    )
    return RESPONDED
  })

  add('records/export', async (call) => {
    const format = call.input.format
    const file = `${call.input.topic.replace(/[^\w.-]/g, '_')}.${format}`
    const headers = {
      'content-type': EXPORT_FORMATS[format].type,
      'content-disposition': `attachment; filename="${file}"`,
    }
    const response = new StreamedResponse(call.reply, headers, call.session)
    await withScan(call, response, services, (scan) => sendFile(scan, format)).catch((error: unknown) => {
      services.log.warn('An export ended early', { file, reason: lateErrorText(error, response) })
      response.destroy()
    })
    return RESPONDED
  })
}
