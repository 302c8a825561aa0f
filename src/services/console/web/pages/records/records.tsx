/** The records of a topic. */
import { Download, Play, Square, Undo2, Upload } from 'lucide-react'
import { Link } from 'wouter'
import type { Payload, RecordPreview, ScanInput } from '../../../api/records.ts'
import type { TopicView } from '../../../api/views.ts'
import { bytes, count, countOf, localTime, visible } from '../../lib/format.ts'
import { urlWith, useParameter } from '../../lib/location.ts'
import { Button } from '../../ui/controls.tsx'
import { Action, openDialog } from '../../ui/dialogs.tsx'
import { Badge, Card } from '../../ui/layout.tsx'
import { Empty, Failure, Loading, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { FORMAT_NAMES, RecordDrawer } from './record-drawer.tsx'
import { ScanForm, useScanInput } from './scan-form.tsx'
import { ExportDialog, ImportDialog, SendBackDialog } from './transfer.tsx'
import { type Scan, useScan } from './use-scan.ts'

const idOf = ({ partition, offset }: RecordPreview): string => `${partition}-${offset}`

function Preview({ payload }: { readonly payload: Payload | null }) {
  if (payload === null) return <i className="muted">null</i>
  const isPlain = payload.format === 'text' || payload.format === 'json'
  return (
    <>
      {!isPlain && <Badge>{FORMAT_NAMES[payload.format]}</Badge>} {visible(payload.text.replace(/\s+/g, ' '))}
    </>
  )
}

const COLUMNS: readonly Column<RecordPreview>[] = [
  {
    title: 'Time',
    width: 205,
    isOptional: true,
    cell: ({ timestampMs }) => <time>{localTime(timestampMs)}</time>,
  },
  { title: 'Partition', kind: 'number', width: 80, isOptional: true, cell: ({ partition }) => partition },
  {
    title: 'Offset',
    kind: 'number',
    width: 100,
    cell: (record) => (
      <Link
        className="row-link"
        href={urlWith({ record: idOf(record) })}
        aria-label={`Offset ${record.offset} of partition ${record.partition}`}
      >
        {record.offset}
      </Link>
    ),
  },
  { title: 'Key', kind: 'code', width: 160, isOptional: true, cell: ({ key }) => <Preview payload={key} /> },
  { title: 'Value', kind: 'code', cell: ({ value }) => <Preview payload={value} /> },
  { title: 'Size', kind: 'number', width: 90, isOptional: true, cell: ({ sizeBytes }) => bytes(sizeBytes) },
]

function statusText({ records, progress, status }: Scan, { filter }: ScanInput): string {
  const parts = [
    status === 'stopped' && 'Stopped',
    countOf(records.length, 'record'),
    filter && progress && `${count(progress.scannedCount)} scanned`,
    progress?.skippedCount && `${count(progress.skippedCount)} skipped to keep up`,
  ]
  return parts.filter(Boolean).join(' · ')
}

function StatusBar({ scan, input }: { readonly scan: Scan; readonly input: ScanInput }) {
  const { status, progress } = scan
  const isLive = input.from === 'live'
  const deadLetters = scan.records.filter(({ sourceTopic }) => sourceTopic !== null)
  return (
    <div className="scan-status">
      {isLive &&
        status === 'running' &&
        (progress ? <Badge tone="good">Live</Badge> : <Badge>Connecting</Badge>)}
      {!isLive && status === 'running' && (
        <progress aria-label="Scan" max={progress?.offsetCount || 1} value={progress?.passedCount ?? 0} />
      )}
      <span className="muted" role="status" aria-busy={status === 'running'}>
        {statusText(scan, input)}
      </span>
      {status === 'running' && <Button label="Stop" icon={Square} variant="quiet" onClick={scan.stop} />}
      {status === 'stopped' && (
        <Button label="Start again" icon={Play} variant="quiet" onClick={scan.restart} />
      )}
      <span className="end" />
      {deadLetters.length > 0 && (
        <Action
          label={`Send ${countOf(deadLetters.length, 'dead letter')} back`}
          icon={Undo2}
          variant="quiet"
          dialog={<SendBackDialog topic={input.topic} records={deadLetters} />}
        />
      )}
      <Action label="Import" icon={Upload} variant="quiet" dialog={<ImportDialog topic={input.topic} />} />
      <Button
        label="Export"
        icon={Download}
        variant="quiet"
        onClick={() => openDialog(<ExportDialog input={input} />)}
      />
    </div>
  )
}

function Warnings({ scan: { progress, error, records } }: { readonly scan: Scan }) {
  const { failedCount = 0, firstFailure, offlinePartitions = [] } = progress ?? {}
  return (
    <>
      {error !== null && records.length > 0 && <Notice tone="bad">{error.message}</Notice>}
      {offlinePartitions.length > 0 && (
        <Notice tone="warning">
          These partitions are offline, so their records are missing: {offlinePartitions.join(', ')}
        </Notice>
      )}
      {failedCount > 0 && (
        <Notice tone="info">
          The filter failed on {countOf(failedCount, 'record')}, which do not match. The first error:{' '}
          {firstFailure}
        </Notice>
      )}
    </>
  )
}

function NoRecords({ scan, input }: { readonly scan: Scan; readonly input: ScanInput }) {
  if (scan.error !== null) return <Failure error={scan.error} onRetry={scan.restart} />
  if (scan.status !== 'running')
    return <Empty title={input.filter ? 'No record matches the filter' : 'No records'} />
  return input.from === 'live' ? <Empty title="Waiting for records" /> : <Loading />
}

export function Records({ topic }: { readonly topic: TopicView }) {
  const input = useScanInput(topic.name)
  const scan = useScan(input)
  const [opened, setOpened] = useParameter('record')
  const [partition = 0, offset = 0] = opened.split('-').map(Number)
  return (
    <Card>
      <ScanForm topic={topic} input={input} onRepeat={scan.restart} />
      <StatusBar scan={scan} input={input} />
      <Warnings scan={scan} />
      <Table
        label="Records"
        rows={scan.records}
        columns={COLUMNS}
        keyOf={idOf}
        empty={<NoRecords scan={scan} input={input} />}
      />
      {scan.cursor !== null && (
        <footer>
          <Button
            label={input.from === 'newest' ? 'Load older records' : 'Load newer records'}
            onClick={scan.loadMore}
          />
        </footer>
      )}
      {opened !== '' && (
        <RecordDrawer topic={topic} position={{ partition, offset }} onClose={() => setOpened('')} />
      )}
    </Card>
  )
}
