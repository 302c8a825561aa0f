/** The editor and its results. */
import { Play, Square } from 'lucide-react'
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
import { acceptRepeats, startRun, stopRun, useRun } from './runs.ts'

interface Draft extends Pick<SqlRunInput, 'sql' | 'from'> {
  readonly user: string | null
}

/** It outlasts a visit to another page. It may hold a password, so it is only in memory, and only for its user. */
const draft = createStore<Draft | null>(null)

function confirm(title: string, reason: string, statements: readonly string[], proceed: () => void): void {
  const onSubmit = async (): Promise<string> => {
    proceed()
    return 'Sent the statements'
  }
  openDialog(
    <ConfirmDialog key={title} title={title} submitLabel="Run anyway" onSubmit={onSubmit}>
      {reason} <code>{visible(statements.join(' ').replace(/\s+/g, ' '))}</code>
    </ConfirmDialog>,
  )
}

function start(input: SqlRunInput): void {
  startRun(input, {
    onDestructive: (statements) =>
      confirm('Drop, terminate or skip?', 'This cannot be undone:', statements, () =>
        start({ ...input, isConfirmed: true }),
      ),
    onRepeats: (statements) =>
      confirm('Run it again?', 'An earlier run may have executed this already:', statements, () => {
        acceptRepeats(statements)
        start(input)
      }),
  })
}

export function Workbench() {
  const user = sessionStore.useValue()?.user ?? null
  const kept = draft.useValue()
  const own: Draft = kept?.user === user ? kept : { user, sql: 'SHOW STREAMS;', from: 'earliest' }
  const { sql, from } = own
  const overview = useApi('sql', {}, { refreshMs: false })
  const run = useRun()
  const onRun = (): void => start({ sql, from, isConfirmed: false })
  const isRunning = run !== null && run.outcome === null
  return (
    <>
      <section className="sql-editor" data-tall>
        <Editor
          label="Statements"
          language="sql"
          value={sql}
          sql={{ vocabulary: overview.data, onRun }}
          onChange={(text) => draft.set({ ...own, sql: text })}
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
        <Button label="Stop" icon={Square} disabled={!isRunning} onClick={stopRun} />
        <label className="checkbox">
          <input
            type="checkbox"
            checked={from === 'earliest'}
            onChange={({ target }) => draft.set({ ...own, from: target.checked ? 'earliest' : 'latest' })}
          />
          Start queries at the oldest record
        </label>
        <span className="muted end" role="status">
          {isRunning ? 'Running…' : run?.outcome}
        </span>
      </div>
      {run?.error && (
        <Card>
          <Notice tone={run.isUnknown ? 'warning' : 'bad'}>{visible(run.error)}</Notice>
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
