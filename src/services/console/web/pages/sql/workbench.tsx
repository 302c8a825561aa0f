/** The editor and its results. */
import { Play, Square } from 'lucide-react'
import { useState } from 'react'
import type { SqlRunInput } from '../../../api/sql.ts'
import { sessionStore, useApi } from '../../lib/api.ts'
import { visible } from '../../lib/format.ts'
import { createStore } from '../../lib/store.ts'
import { Button } from '../../ui/controls.tsx'
import { ConfirmDialog, GuardedButton, openDialog } from '../../ui/dialogs.tsx'
import { Editor } from '../../ui/editor.tsx'
import { Card } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { Rows, Sections } from './results.tsx'
import { useRun } from './use-run.ts'

/** It outlasts a visit to another page. It may hold a password, so it is only in memory, and only for its user. */
const draft = createStore<{ readonly user: string | null; readonly sql: string } | null>(null)

export function Workbench() {
  const [user, kept] = [sessionStore.useValue()?.user ?? null, draft.useValue()]
  const sql = kept?.user === user ? kept.sql : 'SHOW STREAMS;'
  const [from, setFrom] = useState<SqlRunInput['from']>('earliest')
  const overview = useApi('sql', {}, { refreshMs: false })
  const { run, start, stop } = useRun((statements, input) => {
    const onSubmit = (): Promise<string> => {
      void start({ ...input, isConfirmed: true })
      return Promise.resolve('Sent the statements')
    }
    openDialog(
      <ConfirmDialog title="Drop, terminate or skip?" submitLabel="Run anyway" onSubmit={onSubmit}>
        This cannot be undone: <code>{visible(statements.join(' ').replace(/\s+/g, ' '))}</code>
      </ConfirmDialog>,
    )
  })
  const onRun = (): void => void start({ sql, from, isConfirmed: false })
  const isRunning = run !== null && run.outcome === null
  return (
    <>
      <section className="sql-editor" data-tall>
        <Editor
          label="Statements"
          language="sql"
          value={sql}
          sql={{ vocabulary: overview.data, onRun }}
          onChange={(text) => draft.set({ user, sql: text })}
        />
      </section>
      <div className="sql-controls">
        <GuardedButton
          label="Run"
          needs="sql:run"
          icon={Play}
          variant="primary"
          title="Ctrl-Enter"
          onClick={onRun}
        />
        <Button label="Stop" icon={Square} disabled={!isRunning} onClick={stop} />
        <label className="checkbox">
          <input
            type="checkbox"
            checked={from === 'earliest'}
            onChange={({ target }) => setFrom(target.checked ? 'earliest' : 'latest')}
          />
          Start queries at the oldest record
        </label>
        <span className="muted end" role="status">
          {isRunning ? 'Running…' : run?.outcome}
        </span>
      </div>
      {run?.error && (
        <Card>
          <Notice tone="bad">{visible(run.error)}</Notice>
        </Card>
      )}
      {run?.results.map((result) =>
        'live' in result ? (
          <Rows key={result.id} {...result} />
        ) : (
          <Sections key={result.id} sections={result.sections} />
        ),
      )}
    </>
  )
}
