/** The buttons that change a connector's state. Each asks first, and says what will happen. */
import { Pause, Pencil, Play, RotateCcw, RotateCw, Square, Trash } from 'lucide-react'
import type { ConnectorView } from '../../../api/connect.ts'
import { command, useApi } from '../../lib/api.ts'
import { navigate } from '../../lib/location.ts'
import { Checkbox } from '../../ui/controls.tsx'
import { Action, ConfirmDialog, FormDialog } from '../../ui/dialogs.tsx'
import { EditConnector } from './edit.tsx'

type Named = { readonly name: string }

const STATE_CHANGES = {
  pause: {
    label: 'Pause',
    doing: 'Pausing',
    icon: Pause,
    effect: 'Its tasks copy nothing until you resume it.',
  },
  resume: {
    label: 'Resume',
    doing: 'Resuming',
    icon: Play,
    effect: 'Its tasks continue from the stored offsets.',
  },
  stop: {
    label: 'Stop',
    doing: 'Stopping',
    icon: Square,
    effect: 'Its tasks are removed until you resume it, and its offsets can be reset.',
  },
} as const

function ChangeState({ name, change }: Named & { readonly change: keyof typeof STATE_CHANGES }) {
  const { label, doing, icon, effect } = STATE_CHANGES[change]
  const submit = () => command(`connector/${change}`, { name }).then(() => `${doing} connector ${name}`)
  const dialog = (
    <FormDialog title={`${label} connector ${name}?`} submitLabel={label} onSubmit={submit}>
      <p>{effect}</p>
    </FormDialog>
  )
  return <Action label={label} icon={icon} needs="cluster:alter" dialog={dialog} />
}

function Restart({ name }: Named) {
  const submit = (_values: unknown, form: FormData) =>
    command('connector/restart', { name, onlyFailed: form.has('onlyFailed') }).then(
      () => `Restarting connector ${name}`,
    )
  return (
    <FormDialog title={`Restart connector ${name}?`} submitLabel="Restart" onSubmit={submit}>
      <p>The connector and its tasks continue from the stored offsets.</p>
      <Checkbox label="Only what has failed" name="onlyFailed" />
    </FormDialog>
  )
}

function Delete({ name }: Named) {
  const losses = useApi('connector/losses', { name }, { refreshMs: false })
  const remove = async (): Promise<string> => {
    await command('connector/delete', { name })
    navigate('/connectors')
    return `Deleted connector ${name}`
  }
  return (
    <ConfirmDialog
      title={`Delete connector ${name}?`}
      submitLabel="Delete"
      typedName={name}
      losses={losses}
      onSubmit={remove}
    >
      Its offsets remain, so a new connector with this name continues from them.
    </ConfirmDialog>
  )
}

export function RestartTask({ name, task }: Named & { readonly task: number }) {
  const submit = () => command('connector/restart-task', { name, task }).then(() => `Restarting task ${task}`)
  const dialog = (
    <FormDialog title={`Restart task ${task} of ${name}?`} submitLabel="Restart" onSubmit={submit}>
      <p>It continues from the stored offsets.</p>
    </FormDialog>
  )
  return (
    <Action label={`Restart task ${task}`} icon={RotateCw} iconOnly needs="cluster:alter" dialog={dialog} />
  )
}

export function ResetOffsets({ name }: Named) {
  const submit = () => command('connector/reset-offsets', { name }).then(() => `Reset the offsets of ${name}`)
  const dialog = (
    <ConfirmDialog
      title={`Reset the offsets of ${name}?`}
      submitLabel="Reset"
      typedName={name}
      onSubmit={submit}
    >
      When you resume the connector, it starts over and may copy everything again.
    </ConfirmDialog>
  )
  return <Action label="Reset offsets" icon={RotateCcw} needs="cluster:alter" dialog={dialog} />
}

export function ConnectorActions({ connector }: { readonly connector: ConnectorView }) {
  const { name, state } = connector
  const isIdle = state === 'PAUSED' || state === 'STOPPED'
  return (
    <>
      <Action
        label="Edit config"
        icon={Pencil}
        variant="primary"
        needs="cluster:edit-connectors"
        dialog={<EditConnector connector={connector} />}
      />
      {!isIdle && (
        <Action label="Restart" icon={RotateCw} needs="cluster:alter" dialog={<Restart name={name} />} />
      )}
      <ChangeState name={name} change={isIdle ? 'resume' : 'pause'} />
      {state !== 'STOPPED' && <ChangeState name={name} change="stop" />}
      <Action label="Delete connector" icon={Trash} needs="cluster:alter" dialog={<Delete name={name} />} />
    </>
  )
}
