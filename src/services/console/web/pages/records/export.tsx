/** Exports the selected records. The dialog stays open, and reports how the download has ended. */

import { useEffect, useState } from 'react'
import type { ExportStatus, RecordAccount, ScanInput } from '../../../api/records.ts'
import { urlOf, useApi } from '../../lib/api.ts'
import { countOf } from '../../lib/format.ts'
import { type Option, SelectField } from '../../ui/controls.tsx'
import { Dialog } from '../../ui/dialogs.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { Omissions, waitingPhrases } from './account.tsx'

const EXPORT_FORMATS: readonly Option[] = [
  ['jsonl', 'JSON lines: the exact bytes, for import'],
  ['csv', 'CSV: decoded, for spreadsheets'],
]
const STATUS_REFRESH_MS = 500

/** `randomUUID` needs HTTPS. */
const randomId = (): string => crypto.getRandomValues(new Uint32Array(4)).join('-')

function Waiting({ account }: { readonly account: RecordAccount | undefined }) {
  const phrases = account ? waitingPhrases(account) : []
  return phrases.length > 0 && <Notice tone="warning">Not in the file: {phrases.join(' · ')}</Notice>
}

function Outcome({ status: { state, count, progress, error } }: { readonly status: ExportStatus }) {
  if (state === 'unknown')
    return <Notice tone="info">The console has not received the request for the file.</Notice>
  if (state === 'running') return <Notice tone="info">{countOf(count, 'record')} so far…</Notice>
  if (progress === null)
    return (
      <Notice tone="bad" title="The export failed">
        {error}
      </Notice>
    )
  return (
    <>
      <Notice tone="good">Exported {countOf(count, 'record')}</Notice>
      <Waiting account={progress.account} />
      <Omissions progress={progress} />
    </>
  )
}

function Download({ id }: { readonly id: string }) {
  const [hasEnded, setEnded] = useState(false)
  const query = useApi('records/export-status', { id }, { refreshMs: !hasEnded && STATUS_REFRESH_MS })
  const state = query.data?.state
  useEffect(() => setEnded(state === 'done' || state === 'failed'), [state])
  return <Loaded query={query}>{(status) => <Outcome status={status} />}</Loaded>
}

interface ExportProps {
  readonly input: ScanInput
  readonly isMasked: boolean
  /** That of the list, until the export has its own. */
  readonly account: RecordAccount | undefined
}

export function ExportDialog({ input, isMasked, account }: ExportProps) {
  const [format, setFormat] = useState(isMasked ? 'csv' : 'jsonl')
  const [ids, setIds] = useState({ started: '', next: randomId() })
  const { topic, partition, from, until, search, filter } = input
  const scope = [
    partition === undefined ? 'the readable records' : `the readable records of partition ${partition}`,
    (from === 'offset' || from === 'time') && `from the chosen ${from} on`,
    until !== undefined && 'up to the chosen time',
    search && 'that contain the text',
    filter && 'that match the filter',
  ]
  return (
    <Dialog title={`Export ${topic}`}>
      <div className="dialog-body">
        <p>The file has {scope.filter(Boolean).join(' ')}, including those that the page does not show.</p>
        <SelectField
          label="Format"
          options={EXPORT_FORMATS.filter(([name]) => !isMasked || name === 'csv')}
          value={format}
          onChange={({ target }) => setFormat(target.value)}
        />
        {ids.started === '' ? <Waiting account={account} /> : <Download key={ids.started} id={ids.started} />}
      </div>
      <footer>
        <a
          className="button"
          data-variant="primary"
          href={urlOf('records/export', { ...input, format, id: ids.next })}
          download
          onClick={(event) => {
            if (event.detail > 1) event.preventDefault()
            // The browser reads the link after this handler, so it must not change yet.
            else setTimeout(() => setIds({ started: ids.next, next: randomId() }))
          }}
        >
          Download
        </a>
      </footer>
    </Dialog>
  )
}
