/** The records of a topic. */
import { Download, Play, Square, Upload } from 'lucide-react'
import { useEffect, useEffectEvent, useState } from 'react'
import type { ScanInput } from '../../../api/records.ts'
import type { TopicDetails } from '../../../api/views.ts'
import { count, countOf, visible } from '../../lib/format.ts'
import { useParameter } from '../../lib/location.ts'
import { Button } from '../../ui/controls.tsx'
import { Action, GuardedButton, openDialog } from '../../ui/dialogs.tsx'
import { Badge, Card } from '../../ui/layout.tsx'
import { Empty, Failure, Loading, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { Omissions, waitingPhrases } from './account.tsx'
import { FieldChooser, idOf, recordColumns, useFieldChoice } from './columns.tsx'
import { ExportDialog } from './export.tsx'
import { ImportDialog } from './import.tsx'
import { LetterBar, letterColumn, useLetterList } from './letter-list.tsx'
import { ExpandedRecord, RecordDrawer } from './record-views.tsx'
import { ScanForm, useScanInput } from './scan-form.tsx'
import { RECORDS_MAX, type Scan, useScan } from './use-scan.ts'

function statusText(
  { records, progress, status, cursor, olderCount }: Scan,
  { search, filter }: ScanInput,
): string {
  const parts = [
    status === 'stopped' && 'Stopped',
    `${status === 'done' && cursor !== null ? 'The first ' : ''}${countOf(records.length, 'record')}`,
    (search || filter) && progress && `${count(progress.scannedCount)} scanned`,
    olderCount && `${count(olderCount)} older no longer shown`,
    progress?.skippedCount && `${count(progress.skippedCount)} skipped to keep up`,
    ...(progress ? waitingPhrases(progress.account) : []),
  ]
  return parts.filter(Boolean).join(' · ')
}

function StatusBar({
  scan,
  input,
  topic,
}: {
  readonly scan: Scan
  readonly input: ScanInput
  readonly topic: TopicDetails
}) {
  const { status, progress } = scan
  const { isMasked } = topic
  const isLive = input.from === 'live'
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
      <Action
        label="Import"
        icon={Upload}
        variant="quiet"
        needs="topic:write"
        on={input.topic}
        dialog={<ImportDialog topic={topic} />}
      />
      <GuardedButton
        label="Export"
        needs="topic:read"
        on={input.topic}
        icon={Download}
        variant="quiet"
        onClick={() =>
          openDialog(<ExportDialog input={input} isMasked={isMasked} account={progress?.account} />)
        }
      />
    </div>
  )
}

function Warnings({ scan: { progress, error, records, isRecreated } }: { readonly scan: Scan }) {
  const problems = records.flatMap(({ key, value }) => value?.problem ?? key?.problem ?? [])
  return (
    <>
      {error !== null && records.length > 0 && <Notice tone="bad">{error.message}</Notice>}
      {isRecreated && (
        <Notice tone="warning">
          The topic was deleted and created again. The list now has the records of the new topic.
        </Notice>
      )}
      {progress && <Omissions progress={progress} />}
      {problems[0] !== undefined && !progress?.undecodedCount && (
        <Notice tone="warning">
          Shown as bytes: {countOf(problems.length, 'record')} that could not be decoded.{' '}
          {visible(problems[0])}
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
  const { delayedCount = 0, heldCount = 0 } = scan.progress?.account ?? {}
  if (scan.status !== 'running' && delayedCount + heldCount > 0)
    return (
      <Empty
        title={input.filter || input.search ? 'No readable record matches' : 'No record can be read yet'}
      >
        {delayedCount > 0 && <p>The topic's delivery.delay.ms holds each record back until it is due.</p>}
        {heldCount > 0 && <p>"Include uncommitted records" shows those in and behind an open transaction.</p>}
      </Empty>
    )
  const title = input.filter
    ? 'No record matches the filter'
    : input.search
      ? 'No record contains the text'
      : 'No records'
  if (scan.status !== 'running') return <Empty title={title} />
  return input.from === 'live' ? <Empty title="Waiting for records" /> : <Loading />
}

/** "No record can be read yet" must end when the topic's figures say otherwise. */
function useRescanWhenReadable(scan: Scan, input: ScanInput, { account }: TopicDetails): void {
  const onAccountChanged = useEffectEvent(() => {
    const wasWaiting = scan.progress !== null && waitingPhrases(scan.progress.account).length > 0
    // A search may take long, so the user repeats it.
    const isSearch = (input.search ?? input.filter ?? input.until ?? input.at) !== undefined
    if (scan.status === 'done' && scan.records.length === 0 && wasWaiting && !isSearch) scan.restart()
  })
  // biome-ignore lint/correctness/useExhaustiveDependencies: the count triggers it
  useEffect(() => onAccountChanged(), [account.readableCount])
}

export function Records({ topic }: { readonly topic: TopicDetails }) {
  const input = useScanInput(topic.name)
  const scan = useScan(input, topic.topicId)
  useRescanWhenReadable(scan, input, topic)
  const letters = useLetterList(topic.name, topic.topicId, scan.records)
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
      <StatusBar scan={scan} input={input} topic={topic} />
      <LetterBar topic={topic.name} topicId={topic.topicId} list={letters} />
      <Warnings scan={scan} />
      <Table
        label="Records"
        rows={scan.records}
        columns={recordColumns(
          scan.records,
          choice.chosen,
          expanded,
          toggle,
          letters.letters.length > 0 ? [letterColumn(letters)] : [],
        )}
        expansion={{
          keys: expanded,
          detailOf: (record) => <ExpandedRecord topic={topic} position={record} decoding={input} />,
        }}
        keyOf={idOf}
        empty={<NoRecords scan={scan} input={input} />}
      />
      {scan.status === 'done' && scan.cursor !== null && (
        <footer>
          {scan.records.length < RECORDS_MAX ? (
            <Button
              label={input.from === 'newest' ? 'Load older records' : 'Load newer records'}
              onClick={scan.loadMore}
            />
          ) : (
            <p className="muted">
              A list holds {count(RECORDS_MAX)} records. For the others, choose a time or an offset, or export
              them.
            </p>
          )}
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
