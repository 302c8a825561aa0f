/** The dialog that imports a file of records, or continues an unfinished import. */

import { useEffect, useRef, useState } from 'react'
import { visible } from '../../lib/format.ts'
import { Checkbox, TextField } from '../../ui/controls.tsx'
import { FormDialog } from '../../ui/dialogs.tsx'
import { Notice } from '../../ui/states.tsx'
import { ImportRun, type ImportTopic, progressText, unfinishedImport } from './import-run.ts'
import { onRecordsWritten } from './use-scan.ts'

export function ImportDialog({ topic }: { readonly topic: ImportTopic }) {
  const [status, setStatus] = useState('')
  const [unfinished, setUnfinished] = useState(() => unfinishedImport(topic))
  // Otherwise the rest of an unfinished import would go to other partitions than its first lines.
  const [keptPartition] = useState(unfinished?.keepPartition ?? false)
  const isOpen = useRef(true)
  useEffect(() => {
    isOpen.current = true
    return () => void (isOpen.current = false)
  }, [])

  const run = async (_values: unknown, form: FormData): Promise<string> => {
    // That also clears "Start over", which must not apply to the next attempt.
    setUnfinished(null)
    try {
      return await new ImportRun({
        topic,
        file: form.get('file') as File,
        keepPartition: form.has('keepPartition'),
        startsOver: form.has('startsOver'),
        isCancelled: () => !isOpen.current,
        onStatus: setStatus,
      }).run()
    } finally {
      setStatus('')
      setUnfinished(unfinishedImport(topic))
      onRecordsWritten()
    }
  }
  return (
    <FormDialog title={`Import into ${topic.name}`} submitLabel="Import" onSubmit={run}>
      <TextField
        label="File"
        name="file"
        type="file"
        required
        hint={
          <>
            JSON lines from an export, or from <code>sluice consume -o jsonl</code>. The whole file is checked
            first. Records keep their timestamps.
          </>
        }
      />
      <Checkbox label="Keep each record's partition" name="keepPartition" defaultChecked={keptPartition} />
      {unfinished && (
        <>
          <Notice tone="info" title={`The import of ${visible(unfinished.fileName)} is unfinished`}>
            {progressText(unfinished)} Choose it again to continue.
          </Notice>
          <Checkbox label="Start over, and write every line" name="startsOver" />
        </>
      )}
      {status !== '' && <p role="status">{status}</p>}
    </FormDialog>
  )
}
