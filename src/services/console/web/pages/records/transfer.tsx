/** Moves many records: export and import. */

import { useEffect, useRef, useState } from 'react'
import { INVALID_LINE } from '../../../api/constants.ts'
import type { ScanInput } from '../../../api/records.ts'
import { ApiError, command, urlOf } from '../../lib/api.ts'
import { countOf } from '../../lib/format.ts'
import { linesOf } from '../../lib/lines.ts'
import { Checkbox, type Option, SelectField, TextField } from '../../ui/controls.tsx'
import { closeDialog, Dialog, FormDialog } from '../../ui/dialogs.tsx'
import { onRecordsWritten } from './use-scan.ts'

const EXPORT_FORMATS: readonly Option[] = [
  ['jsonl', 'JSON lines: the exact bytes, for import'],
  ['csv', 'CSV: decoded, for spreadsheets'],
]
const IMPORT_BATCH = { lines: 5_000, characters: 1_000_000 }

export function ExportDialog({ input, isMasked }: { readonly input: ScanInput; readonly isMasked: boolean }) {
  const [format, setFormat] = useState(isMasked ? 'csv' : 'jsonl')
  const { topic, partition, from, until, search, filter } = input
  const scope = [
    partition === undefined ? 'all records' : `the records of partition ${partition}`,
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
      </div>
      <footer>
        <a
          className="button"
          data-variant="primary"
          href={urlOf('records/export', { ...input, format })}
          download
          onClick={() => setTimeout(closeDialog)}
        >
          Download
        </a>
      </footer>
    </Dialog>
  )
}

async function* batchesOf(file: File, firstLine: number): AsyncGenerator<string[]> {
  let batch: string[] = []
  let characters = 0
  let lineNumber = 0
  for await (const line of linesOf(file.stream())) {
    if (++lineNumber < firstLine) continue
    batch.push(line)
    characters += line.length
    if (batch.length < IMPORT_BATCH.lines && characters < IMPORT_BATCH.characters) continue
    yield batch
    batch = []
    characters = 0
  }
  if (batch.length > 0) yield batch
}

export function ImportDialog({ topic }: { readonly topic: string }) {
  const [sentCount, setSentCount] = useState(0)
  const isOpen = useRef(true)
  // After a failure, the same file continues with the batch that failed.
  const imported = useRef(new Map<string, { total: number; firstLine: number }>()).current
  useEffect(() => () => void (isOpen.current = false), [])
  const run = async (_values: unknown, form: FormData): Promise<string> => {
    const file = form.get('file') as File
    const fileId = JSON.stringify([file.name, file.size, file.lastModified])
    let { total, firstLine } = imported.get(fileId) ?? { total: 0, firstLine: 1 }
    try {
      for await (const lines of batchesOf(file, firstLine)) {
        if (!isOpen.current) return `Stopped after ${countOf(total, 'record')}, before line ${firstLine}`
        total += (
          await command('records/import', {
            topic,
            lines,
            firstLine,
            keepPartition: form.has('keepPartition'),
          })
        ).count
        firstLine += lines.length
        imported.set(fileId, { total, firstLine })
        setSentCount(total)
      }
    } catch (error) {
      const reason =
        error instanceof TypeError ? 'The file is not UTF-8' : (error as Error).message.replace(/\.$/, '')
      const done = total > 0 && `The lines before line ${firstLine} were imported.`
      // The server checks a whole batch before it sends any of it.
      const uncertain =
        error instanceof ApiError &&
        error.errorCode !== INVALID_LINE &&
        error.status !== 403 &&
        `Some from line ${firstLine} on may have been imported.`
      throw new Error([`${reason}.`, done, uncertain].filter(Boolean).join(' '))
    } finally {
      onRecordsWritten()
    }
    return `Imported ${countOf(total, 'record')} into ${topic}`
  }
  return (
    <FormDialog title={`Import into ${topic}`} submitLabel="Import" onSubmit={run}>
      <TextField
        label="File"
        name="file"
        type="file"
        required
        hint={
          <>
            JSON lines from an export, or from <code>sluice consume -o jsonl</code>. Records keep their
            timestamps.
          </>
        }
      />
      <Checkbox label="Keep each record's partition" name="keepPartition" />
      {sentCount > 0 && <p role="status">Imported {countOf(sentCount, 'record')} so far.</p>}
    </FormDialog>
  )
}
