/** Validates and stores the config of a new or an existing connector. */
import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import type { ConfigProblem, ConnectorView, PluginKey } from '../../../api/connect.ts'
import { command, send, urlOf, useApi } from '../../lib/api.ts'
import { countOf, visible } from '../../lib/format.ts'
import { navigate, pathOf } from '../../lib/location.ts'
import { Button, type Option, SelectField, TextField } from '../../ui/controls.tsx'
import { FormDialog } from '../../ui/dialogs.tsx'
import { Editor } from '../../ui/editor.tsx'
import { Notice } from '../../ui/states.tsx'
import { configText, parseConfigText } from './config-text.ts'
import { shortName } from './states.tsx'

function Verdict({ problems }: { readonly problems: readonly ConfigProblem[] }) {
  if (problems.length === 0) return <Notice tone="good" title="The config is valid" />
  return (
    <Notice tone="bad" title={countOf(problems.length, 'problem')}>
      {problems.map(({ key, message }) => (
        <p key={key + message}>
          <code>{visible(key)}</code>: {visible(message)}
        </p>
      ))}
    </Notice>
  )
}

/** Offers a config with the required keys of a plugin. */
function TemplateField({ onTemplate }: { readonly onTemplate: (text: string) => void }) {
  const plugins = (useApi('plugins', {}, { refreshMs: false }).data ?? []).filter(
    ({ type }) => type === 'source' || type === 'sink',
  )
  const template = useMutation({
    async mutationFn(name: string) {
      const keys: PluginKey[] = await (await send(urlOf('plugin', { name }))).json()
      const isSink = plugins.some((one) => one.name === name && one.type === 'sink')
      const required = [
        ...(isSink ? ['topics'] : []),
        ...keys.filter(({ isRequired }) => isRequired).map((one) => one.name),
      ]
      onTemplate(
        configText({
          ...Object.fromEntries(['connector.class', ...required].map((key) => [key, ''])),
          'connector.class': name,
        }),
      )
    },
  })
  const options = [...new Set(plugins.map(({ name }) => name))].map(
    (name): Option => [name, visible(shortName(name))],
  )
  return (
    <SelectField
      label="Start from a plugin"
      hint={template.error?.message}
      options={[['', 'None'], ...options]}
      onChange={({ target }) => target.value && template.mutate(target.value)}
    />
  )
}

export function EditConnector({ connector }: { readonly connector?: ConnectorView }) {
  const [draft, setDraft] = useState({
    name: connector?.name ?? '',
    text: connector ? configText(connector.config) : '',
  })
  const input = () => {
    const config = parseConfigText(draft.text)
    const name = connector?.name ?? (draft.name.trim() || config.name)
    if (!name) throw new Error('The connector needs a name.')
    if ((config.name ?? name) !== name)
      throw new Error(`The config names the connector ${config.name}, and not ${name}.`)
    return { name, config }
  }
  const check = useMutation({ mutationFn: async () => command('connector/validate', input()) })
  const change = (changes: Partial<typeof draft>): void => {
    check.reset()
    setDraft((current) => ({ ...current, ...changes }))
  }
  const save = async (): Promise<string> => {
    const own = input()
    const problems = await check.mutateAsync().catch(() => null)
    if (problems?.length !== 0) throw new Error('Nothing was stored.')
    await command(connector ? 'connector/update' : 'connector/create', own)
    if (!connector) navigate(pathOf('connectors', own.name))
    return `${connector ? 'Updated' : 'Created'} connector ${own.name}`
  }
  const isFilled = draft.text.trim() !== ''
  return (
    <FormDialog
      title={connector ? `Edit connector ${connector.name}` : 'Create a connector'}
      shape="wide"
      submitLabel={connector ? 'Save' : 'Create'}
      canSubmit={isFilled}
      extraButton={
        <Button
          label="Validate"
          disabled={!isFilled}
          aria-busy={check.isPending}
          onClick={() => check.mutate()}
        />
      }
      onSubmit={save}
    >
      {!connector && (
        <div className="row">
          <TextField
            label="Name"
            value={draft.name}
            onChange={({ target }) => change({ name: target.value })}
          />
          <TemplateField onTemplate={(text) => change({ text })} />
        </div>
      )}
      <div className="part" data-tall>
        <Editor label="Config" language="json" value={draft.text} onChange={(text) => change({ text })} />
        <small className="muted">
          {connector
            ? 'Saving restarts the tasks. [hidden] keeps the stored secret.'
            : 'You can also paste the JSON that you would post to /connectors.'}
        </small>
      </div>
      {check.data && <Verdict problems={check.data} />}
      {check.error && <Notice tone="bad">{check.error.message}</Notice>}
    </FormDialog>
  )
}
