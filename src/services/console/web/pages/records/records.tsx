/** The records of a topic. */
import { Download, Play, Square, Undo2, Upload } from 'lucide-react'
import { useState } from 'react'
import type { ScanInput } from '../../../api/records.ts'
import type { TopicDetails } from '../../../api/views.ts'
import { count, countOf } from '../../lib/format.ts'
import { useParameter } from '../../lib/location.ts'
import { Button } from '../../ui/controls.tsx'
import { Action, GuardedButton, openDialog } from '../../ui/dialogs.tsx'
import { Badge, Card } from '../../ui/layout.tsx'
import { Empty, Failure, Loading, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { FieldChooser, idOf, recordColumns, useFieldChoice } from './columns.tsx'
import { SendBackDialog } from './dead-letters.tsx'
import { ExpandedRecord, RecordDrawer } from './record-views.tsx'
import { ScanForm, useScanInput } from './scan-form.tsx'
import { ExportDialog, ImportDialog } from './transfer.tsx'
import { type Scan, useScan } from './use-scan.ts'

/** Their positions travel in a URL. */
const SELECTED_LETTERS_MAX = 500

function statusText(
  { records, progress, status, cursor, olderCount, earlierSkippedCount }: Scan,
  { from, search, filter }: ScanInput,
): string {
  const skippedCount = earlierSkippedCount + (progress?.skippedCount ?? 0)
  const parts = [
    status === 'stopped' && 'Stopped',
    `${cursor === null || from === 'live' ? '' : 'The first '}${countOf(records.length, 'record')}`,
    (search || filter) && progress && `${count(progress.scannedCount)} scanned`,
    olderCount && `${count(olderCount)} older no longer shown`,
    skippedCount && `${count(skippedCount)} skipped to keep up`,
  ]
  return parts.filter(Boolean).join(' · ')
}

function StatusBar({
  scan,
  input,
  isMasked,
}: {
  readonly scan: Scan
  readonly input: ScanInput
  readonly isMasked: boolean
}) {
  const { status, progress } = scan
  const isLive = input.from === 'live'
  const isSearch = (input.search ?? input.filter) !== undefined
  const deadLetters = scan.records
    .filter(({ sourceTopic }) => sourceTopic !== null)
    .slice(0, SELECTED_LETTERS_MAX)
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
        <Button
          label={isLive ? 'Resume' : 'Start again'}
          icon={Play}
          variant="quiet"
          onClick={isLive ? scan.loadMore : scan.restart}
        />
      )}
      {isMasked && <Badge tone="info">Masked</Badge>}
      <span className="end" />
      {deadLetters.length > 0 && (
        <Action
          label={
            isSearch ? `Send ${countOf(deadLetters.length, 'dead letter')} back` : 'Send dead letters back'
          }
          icon={Undo2}
          variant="quiet"
          needs="topic:write"
          on={deadLetters[0]?.sourceTopic ?? undefined}
          dialog={<SendBackDialog topic={input.topic} records={isSearch ? deadLetters : undefined} />}
        />
      )}
      <Action
        label="Import"
        icon={Upload}
        variant="quiet"
        needs="topic:write"
        on={input.topic}
        dialog={<ImportDialog topic={input.topic} />}
      />
      <GuardedButton
        label="Export"
        needs="topic:read"
        on={input.topic}
        icon={Download}
        variant="quiet"
        onClick={() => openDialog(<ExportDialog input={input} isMasked={isMasked} />)}
      />
    </div>
  )
}

function Warnings({ scan: { progress, error, records } }: { readonly scan: Scan }) {
  const {
    failedCount = 0,
    firstFailure,
    undecodedCount = 0,
    firstUndecoded,
    offlinePartitions = [],
  } = progress ?? {}
  return (
    <>
      {error !== null && records.length > 0 && <Notice tone="bad">{error.message}</Notice>}
      {offlinePartitions.length > 0 && (
        <Notice tone="warning">
          These partitions are offline, so their records are missing: {offlinePartitions.join(', ')}
        </Notice>
      )}
      {undecodedCount > 0 && (
        <Notice tone="warning">
          {countOf(undecodedCount, 'record')} could not be decoded, so a match may have been missed.{' '}
          {firstUndecoded}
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
  if (scan.error !== null)
    return <Failure error={scan.error} onRetry={input.from === 'live' ? scan.loadMore : scan.restart} />
  if (scan.status !== 'running' && scan.progress?.undecodedCount)
    return <Empty title="The search is incomplete" />
  const title = input.filter
    ? 'No record matches the filter'
    : input.search
      ? 'No record contains the text'
      : 'No records'
  if (scan.status !== 'running') return <Empty title={title} />
  return input.from === 'live' ? <Empty title="Waiting for records" /> : <Loading />
}

export function Records({ topic }: { readonly topic: TopicDetails }) {
  const input = useScanInput(topic.name)
  const scan = useScan(input)
  const [opened, setOpened] = useParameter('record')
  const [partition = 0, offset = 0] = opened.split('-').map(Number)
  const choice = useFieldChoice(scan.records)
  const [expanded, setExpanded] = useState<ReadonlySet<string>>(new Set())
  const toggle = (id: string): void =>
    setExpanded(new Set(expanded.has(id) ? [...expanded].filter((one) => one !== id) : [...expanded, id]))

  return (
    <Card>
      <ScanForm topic={topic} input={input} onRepeat={scan.restart} />
      <FieldChooser choice={choice} />
      <StatusBar scan={scan} input={input} isMasked={topic.isMasked} />
      <Warnings scan={scan} />
      <Table
        label="Records"
        rows={scan.records}
        columns={recordColumns(scan.records, choice.chosen, expanded, toggle)}
        expansion={{
          keys: expanded,
          detailOf: (record) => <ExpandedRecord topic={topic} position={record} decoding={input} />,
        }}
        keyOf={idOf}
        empty={<NoRecords scan={scan} input={input} />}
      />
      {scan.status === 'done' && scan.cursor !== null && (
        <footer>
          <Button
            label={input.from === 'newest' ? 'Load older records' : 'Load newer records'}
            onClick={scan.loadMore}
          />
        </footer>
      )}
      {opened !== '' && (
        <RecordDrawer
          topic={topic}
          position={{ partition, offset }}
          decoding={input}
          onClose={() => setOpened('')}
        />
      )}
    </Card>
  )
}
