/** The endpoints that stream records: scans, live tails and exports. */

import { Resources } from '../../../common/resources.ts'
import type { Log } from '../../../runtime/log.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { ScanEvent, ScanInput } from '../api/records.ts'
import { mapConsoleError } from '../errors.ts'
import { consoleLimits } from '../limits.ts'
import { EXPORT_FORMATS } from '../records/export-formats.ts'
import { Filter } from '../records/filter.ts'
import { tail } from '../records/live-tail.ts'
import { PageScan } from '../records/page-scan.ts'
import { Payloads } from '../records/payloads.ts'
import { type OffsetRange, RangeReader, rangesOf, readerOptions } from '../records/range-reader.ts'
import type { ScanSlots } from '../records/scan-slots.ts'
import { Selection } from '../records/selection.ts'
import type { Input } from './input.ts'
import type { Call, Router } from './router.ts'
import { StreamedResponse } from './streamed-response.ts'

export interface ScanServices {
  readonly registry: RegistryClient | null
  readonly slots: ScanSlots
  readonly log: Log
}

interface Scan extends Call {
  readonly request: ScanInput
  readonly ranges: readonly OffsetRange[]
  readonly selection: Selection
  readonly payloads: Payloads
  readonly response: StreamedResponse
  readonly resources: Resources
}

const PAGE_RECORDS = 100
const PARTITIONS_MAX = 100_000
const PROGRESS_INTERVAL_MS = 200

const lineOf = (event: ScanEvent): string => `${JSON.stringify(event)}\n`

function scanInput(input: Input): ScanInput {
  const from = input.choice('from', ['newest', 'oldest', 'offset', 'time', 'live'])
  const positionOf = (one: Input) => ({ partition: one.integer('partition'), offset: one.integer('offset') })
  return {
    topic: input.name('topic'),
    from,
    at: from === 'offset' || from === 'time' ? input.integer('at') : undefined,
    partition: input.has('partition') ? input.integer('partition') : undefined,
    filter: input.has('filter') ? input.name('filter', consoleLimits.filterLengthMax) : undefined,
    uncommitted: input.flag('uncommitted'),
    limit: input.has('limit') ? input.integer('limit', 1, consoleLimits.pageRecordsMax) : undefined,
    cursor: input.has('cursor') ? input.objects('cursor', PARTITIONS_MAX).map(positionOf) : undefined,
  }
}

/** Runs `work` with what a scan needs, and releases that however it ends. */
async function withScan(
  call: Call,
  response: StreamedResponse,
  { registry, slots }: ScanServices,
  work: (scan: Scan) => Promise<void>,
): Promise<void> {
  const request = scanInput(call.input)
  const payloads = new Payloads(registry)
  const resources = new Resources()
  try {
    resources.add(slots.take(call.session, request.filter !== undefined))
    const filter = request.filter === undefined ? null : resources.add(new Filter(request.filter, payloads))
    response.signal.addEventListener('abort', () => filter?.close())
    const [{ ranges, offlinePartitions }] = await Promise.all([
      rangesOf(call.admin, request),
      filter?.compile(),
    ])
    const selection = new Selection(filter, offlinePartitions)
    await work({ ...call, request, ranges, selection, payloads, response, resources })
  } finally {
    await resources.close().catch(() => {})
  }
}

function rangesAfterCursor({ ranges, request: { cursor, from } }: Scan): readonly OffsetRange[] {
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
  const { request, selection, response } = scan
  const line = (): string => lineOf({ type: 'page', records: page.records, progress: selection.progress })
  let dueMs = performance.now() + PROGRESS_INTERVAL_MS
  const page = new PageScan(rangesAfterCursor(scan), {
    ...scan,
    reader: scan.resources.add(new RangeReader(scan.session.client, request.topic, request.uncommitted)),
    isBackwards: request.from === 'newest',
    limit: request.limit ?? PAGE_RECORDS,
    signal: response.signal,
    async onProgress() {
      if (performance.now() < dueMs) return
      await response.write(line())
      dueMs = performance.now() + PROGRESS_INTERVAL_MS
    },
  })
  await page.run()
  response.end(line() + lineOf({ type: 'end', cursor: page.cursor }))
}

function sendLive(scan: Scan): Promise<never> {
  const { request, selection, response, ranges } = scan
  const { topic } = request
  const consumer = scan.resources.add(scan.session.client.consumer(readerOptions(request.uncommitted)))
  consumer.assign([
    ...ranges.map(({ partition, end }) => ({ topic, partition, offset: end })),
    ...selection.progress.offlinePartitions.map((partition) => ({
      topic,
      partition,
      offset: 'latest' as const,
    })),
  ])
  return tail({
    ...scan,
    consumer,
    mayJump: request.filter === undefined,
    limit: request.limit ?? consoleLimits.pageRecordsMax,
    signal: response.signal,
    report: (records) => response.write(lineOf({ type: 'live', records, progress: selection.progress })),
  })
}

async function sendFile(scan: Scan, format: keyof typeof EXPORT_FORMATS): Promise<void> {
  const { request, selection, response } = scan
  const [offline] = selection.progress.offlinePartitions
  if (offline !== undefined)
    throw new HttpError(503, `Partition ${offline} is offline, so the export would be incomplete.`)
  const { header, linesOf } = EXPORT_FORMATS[format]
  const reader = scan.resources.add(new RangeReader(scan.session.client, request.topic, request.uncommitted))
  for await (const records of reader.read(scan.ranges, response.signal)) {
    const lines = await linesOf(await selection.select(records), scan.payloads)
    await response.write(response.hasStarted ? lines : header + lines)
  }
  response.end(response.hasStarted ? '' : header)
}

export function addScanRoutes(router: Router, services: ScanServices): void {
  /** Rethrows while the error can still become the response. */
  const lateErrorText = (error: unknown, response: StreamedResponse): string => {
    const known = mapConsoleError(response.signal.reason ?? error)
    if (!response.hasStarted) throw response.signal.reason ?? error
    if (known === null) services.log.error('A scan failed', { error: (error as Error).stack })
    return known?.message ?? "The scan failed. The console's log has the details."
  }

  router.read(
    'POST',
    'records/scan',
    'Stream a page or a live tail of records, as JSON lines',
    async (call) => {
      const response = new StreamedResponse(
        call.reply,
        { 'content-type': 'application/x-ndjson' },
        call.session.ended,
      )
      await withScan(call, response, services, (scan) =>
        scan.request.from === 'live' ? sendLive(scan) : sendPage(scan),
      ).catch((error: unknown) =>
        response.end(lineOf({ type: 'error', message: lateErrorText(error, response) })),
      )
    },
  )

  router.read('GET', 'records/export', 'Download all matching records', async (call) => {
    const format = call.input.choice('format', ['jsonl', 'csv'])
    const file = `${call.input.name('topic').replace(/[^\w.-]/g, '_')}.${format}`
    const headers = {
      'content-type': EXPORT_FORMATS[format].type,
      'content-disposition': `attachment; filename="${file}"`,
    }
    const response = new StreamedResponse(call.reply, headers, call.session.ended)
    await withScan(call, response, services, (scan) => sendFile(scan, format)).catch((error: unknown) => {
      services.log.warn('An export ended early', { file, reason: lateErrorText(error, response) })
      response.destroy()
    })
  })
}
