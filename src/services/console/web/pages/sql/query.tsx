/** The page of one persistent query. */
import { Pause, Play, SkipForward, Trash } from 'lucide-react'
import type { QueryView } from '../../../api/sql.ts'
import { command, useApi } from '../../lib/api.ts'
import { localTime, visible } from '../../lib/format.ts'
import { navigate } from '../../lib/location.ts'
import { Action, ConfirmDialog, FormDialog } from '../../ui/dialogs.tsx'
import { Card, Figures, Page } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { StepTopics } from '../pipelines/step-topics.tsx'
import { StepState, stepFigures, useSteps } from '../pipelines/steps.tsx'
import { Sections } from './results.tsx'

const STATE_CHANGES = {
  pause: {
    label: 'Pause',
    done: 'Paused',
    icon: Pause,
    effect: 'It keeps its state and its position, and writes nothing until you resume it.',
  },
  resume: { label: 'Resume', done: 'Resumed', icon: Play, effect: 'It continues where it was paused.' },
} as const

const SKIPS = {
  record: { label: 'Skip the record', effect: 'The query goes on, and its results lack this record.' },
  value: { label: 'Skip the value', effect: 'The query goes on, and has null in place of this value.' },
} as const

function SkipAction({ id, skip }: { readonly id: string; readonly skip: QueryView['skips'][number] }) {
  const { label, effect } = SKIPS[skip.of]
  const submit = () => command('sql/query/skip', { id, failure: skip.id }).then(() => `Query ${id} goes on`)
  const dialog = (
    <FormDialog title={`${label} in query ${id}?`} submitLabel="Skip" onSubmit={submit}>
      <p>{visible(skip.message)}</p>
      <p>{effect}</p>
    </FormDialog>
  )
  return <Action label={label} icon={SkipForward} needs="sql:run" dialog={dialog} />
}

function Actions({ id, query }: { readonly id: string; readonly query: QueryView }) {
  const action = query.state === 'PAUSED' ? 'resume' : 'pause'
  const { label, done, icon, effect } = STATE_CHANGES[action]
  const change = () => command('sql/query/control', { id, action }).then(() => `${done} query ${id}`)
  const terminate = async (): Promise<string> => {
    await command('sql/query/control', { id, action: 'terminate' })
    navigate('/sql/queries')
    return `Terminated query ${id}`
  }

  const changeDialog = (
    <FormDialog title={`${label} query ${id}?`} submitLabel={label} onSubmit={change}>
      <p>{effect}</p>
    </FormDialog>
  )
  const terminateDialog = (
    <ConfirmDialog
      title={`Terminate query ${id}?`}
      submitLabel="Terminate"
      typedName={id}
      onSubmit={terminate}
    >
      Its state and its position are deleted. Its topic keeps what it has written, and gets no more.
    </ConfirmDialog>
  )
  return (
    <>
      <Action label={label} icon={icon} needs="sql:run" dialog={changeDialog} />
      {query.canTerminate && (
        <Action label="Terminate" icon={Trash} needs="sql:run" dialog={terminateDialog} />
      )}
    </>
  )
}

function Entries({ title, entries }: { readonly title: string; readonly entries: QueryView['warnings'] }) {
  if (entries.length === 0) return null
  return (
    <Card title={title}>
      <ul className="events">
        {[...entries.entries()].reverse().map(([position, { timestamp, message }]) => (
          <li key={position}>
            <time>{localTime(timestamp).slice(0, -4)}</time>
            <div>{visible(message)}</div>
          </li>
        ))}
      </ul>
    </Card>
  )
}

export function QueryPage({ id }: { readonly id: string }) {
  const query = useApi('sql/query/status', { id })
  const steps = useSteps()
  const step = steps.get(`query ${id}`)
  return (
    <Page
      title={id}
      parent={{ title: 'Queries', path: '/sql/queries' }}
      badges={query.data && <StepState state={query.data.state} step={step} />}
      actions={query.data && <Actions id={id} query={query.data} />}
    >
      <Loaded query={query}>
        {({ state, problems, skips, warnings, pastErrors, processingLog, withheld, sections }) => (
          <>
            {[...new Set(problems)].map((message) => (
              <Notice key={message} tone={state === 'ERROR' ? 'bad' : 'warning'}>
                {visible(message)}{' '}
                {skips
                  .filter((skip) => message.endsWith(skip.message))
                  .map((skip) => (
                    <SkipAction key={skip.id} id={id} skip={skip} />
                  ))}
              </Notice>
            ))}
            {withheld !== null && <Notice tone="info">{withheld}</Notice>}
            <Figures items={stepFigures(step)} />
            <Entries title="Warnings" entries={warnings} />
            <StepTopics id={`query ${id}`} steps={steps} />
            <Entries title="Processing log" entries={processingLog} />
            <Entries title="Past errors, which no longer apply" entries={pastErrors} />
            <Sections sections={sections} />
          </>
        )}
      </Loaded>
    </Page>
  )
}
