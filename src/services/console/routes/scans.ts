/** The endpoints that stream records: scans, live tails and exports. */

import type { OffsetRange } from '../../../admin-tools/records/range-reader.ts'
import { toError } from '../../../common/errors.ts'
import { closeQuietly, Resources } from '../../../common/resources.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { RESPONDED } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Cursor, ExportStatus, RecordPreview, ScanEvent, ScanInput } from '../api/records.ts'
import { mapConsoleError } from '../errors.ts'
import { consoleLimits } from '../limits.ts'
import { EXPORT_FORMATS } from '../records/export-formats.ts'
import { tail } from '../records/live-tail.ts'
import { PageScan } from '../records/page-scan.ts'
import { type PayloadSources, Payloads } from '../records/payloads.ts'
import { RecentWork } from '../records/recent-work.ts'
import type { ScanSlots } from '../records/scan-slots.ts'
import { TopicReader } from '../records/topic-reader.ts'
import type { AddEndpoint, Call } from './router.ts'
import { StreamedResponse } from './streamed-response.ts'

export interface ScanServices extends PayloadSources {
  readonly slots: ScanSlots
  readonly log: Log
}

interface Scan {
  readonly input: ScanInput
  readonly clock: Clock
  readonly reader: TopicReader
  readonly ranges: readonly OffsetRange[]
  readonly payloads: Payloads
  readonly response: StreamedResponse
}

const PAGE_RECORDS = 100
const PROGRESS_INTERVAL_MS = 200
const NOT_STARTED: ExportStatus = { state: 'unknown', count: 0, progress: null, error: null }

const lineOf = (event: ScanEvent): string => `${JSON.stringify(event)}\n`

/** The messages name the fields as the form does. */
function checkBounds({ from, at, until = 0 }: ScanInput): void {
  if (from === 'time' && (at ?? -1) < 0) throw new HttpError(400, 'Time: expected a time from 1970 on.')
  if (from === 'offset') s.natural.read(at, 'Offset')
  if (until < 0) throw new HttpError(400, 'Until: expected a time from 1970 on.')
}

/** Runs `work` with what a scan needs, and releases that however it ends. */
async function withScan(
  { input, session }: Pick<Call<ScanInput>, 'input' | 'session'>,
  response: StreamedResponse,
  services: ScanServices,
  work: (scan: Scan) => Promise<void>,
): Promise<void> {
  checkBounds(input)

  const { clock } = session
  const payloads = new Payloads(services, clock, input)
  const resources = new Resources()
  try {
    resources.add(services.slots.take(session, input.filter !== undefined))
    const reader = resources.add(new TopicReader(session, input, payloads))
    response.signal.addEventListener('abort', () => void closeQuietly(reader))
    await work({ input, clock, reader, ranges: await reader.open(), payloads, response })
  } finally {
    await closeQuietly(resources)
  }
}

/** Only the first line, and the first after the topic was created again, has the origin. */
function recordLines(reader: TopicReader, type: 'page' | 'live') {
  let sentOrigin: Cursor | null = null
  return (records: readonly RecordPreview[], cursor?: Cursor): string => {
    const origin = reader.origin === sentOrigin ? undefined : reader.origin
    sentOrigin = reader.origin
    return lineOf({ type, records, progress: reader.progress, origin, cursor })
  }
}

async function sendPage(scan: Scan): Promise<void> {
  const { input, reader, response, clock } = scan
  const line = recordLines(reader, 'page')
  let dueMs = clock.monotonicMs() + PROGRESS_INTERVAL_MS
  const page = new PageScan(scan.ranges, {
    ...scan,
    isBackwards: input.from === 'newest',
    limit: input.limit ?? PAGE_RECORDS,
    signal: response.signal,
    async onProgress() {
      if (clock.monotonicMs() < dueMs) return
      await response.write(line(page.records))
      dueMs = clock.monotonicMs() + PROGRESS_INTERVAL_MS
    },
  })
  await page.run()
  await reader.verify()

  const { records, positions } = page
  response.end(line(records) + lineOf({ type: 'end', cursor: positions && reader.cursorAt(positions) }))
}

function sendLive(scan: Scan): Promise<never> {
  const { input, reader, response } = scan
  const line = recordLines(reader, 'live')
  return tail({
    ...scan,
    mayJump: input.filter === undefined && input.search === undefined,
    limit: input.limit ?? consoleLimits.pageRecordsMax,
    signal: response.signal,
    report: (records, cursor) => response.write(line(records, cursor)),
  })
}

async function sendFile(
  { reader, ranges, payloads, response }: Scan,
  format: keyof typeof EXPORT_FORMATS,
  onWritten: (count: number) => void,
): Promise<void> {
  const [offline] = reader.progress.offlinePartitions
  if (offline !== undefined)
    throw new HttpError(503, `Partition ${offline} is offline, so the export would be incomplete.`)

  const { header, linesOf } = EXPORT_FORMATS[format]
  for await (const records of reader.read(ranges, response.signal)) {
    const matches = await reader.select(records)
    const lines = await linesOf(matches, payloads)
    const { outage } = payloads.schemas
    if (outage !== null && payloads.undecoded.count > 0)
      throw new HttpError(502, `The export would be wrong. ${outage}`)
    await response.write(response.hasStarted ? lines : header + lines)
    onWritten(matches.length)
  }
  await reader.verify()
  response.end(response.hasStarted ? '' : header)
}

function reasonOf(error: unknown, log: Log): string {
  if (error instanceof s.InvalidField) return `${error.path}: expected ${error.expected}.`
  const known = mapConsoleError(error)
  if (known === null) log.error('A scan failed', { error: toError(error).stack })
  return known?.message ?? "The scan failed. The console's log has the details."
}

/** The browser downloads the file by itself, and shows a page nothing of it. So the page asks for the outcome, by the export's id. */
function addExportRoutes(add: AddEndpoint, services: ScanServices): void {
  const exports = new RecentWork<ExportStatus>()
  add('records/export-status', async ({ session, input }) => exports.get(session, input.id) ?? NOT_STARTED)

  add('records/export', async ({ session, reply, input: { id, format, ...selection } }) => {
    const file = `${selection.topic.replace(/[^\w.-]/g, '_')}.${format}`
    const headers = {
      'content-type': EXPORT_FORMATS[format].type,
      'content-disposition': `attachment; filename="${file}"`,
    }
    const response = new StreamedResponse(reply, headers, session)
    let status = NOT_STARTED
    const update = (change: Partial<ExportStatus>): void => {
      status = { ...status, ...change }
      if (id !== undefined) exports.set(session, id, status)
    }

    // A file has an end, so that of a live view has the records that exist now.
    const input = selection.from === 'live' ? { ...selection, from: 'oldest' as const } : selection
    try {
      update({ state: 'running' })
      await withScan({ session, input }, response, services, async (scan) => {
        await sendFile(scan, format, (count) => update({ count: status.count + count }))
        update({ state: 'done', progress: scan.reader.progress })
      })
    } catch (thrown) {
      const error = response.signal.reason ?? thrown
      update({ state: 'failed', error: reasonOf(error, services.log) })
      if (!response.hasStarted) throw error
      services.log.warn('An export ended early', { file, reason: status.error })
      response.destroy()
    }
    return RESPONDED
  })
}

export function addScanRoutes(add: AddEndpoint, services: ScanServices): void {
  add('records/scan', async (call) => {
    const response = new StreamedResponse(
      call.reply,
      { 'content-type': 'application/x-ndjson' },
      call.session,
    )
    try {
      await withScan(call, response, services, call.input.from === 'live' ? sendLive : sendPage)
    } catch (thrown) {
      const error = response.signal.reason ?? thrown
      if (!response.hasStarted) throw error
      response.end(lineOf({ type: 'error', message: reasonOf(error, services.log) }))
    }
    return RESPONDED
  })
  addExportRoutes(add, services)
}
