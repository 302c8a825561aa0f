/** Validates and stores the config of a new or an existing connector. */

import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import type { ConfigProblem, ConnectorConfig, ConnectorView } from '../../../api/connect.ts'
import { versionOf } from '../../../api/constants.ts'
import type { InputOf } from '../../../api/endpoints.ts'
import { command, useApi } from '../../lib/api.ts'
import { countOf, visible } from '../../lib/format.ts'
import { navigate, pathOf } from '../../lib/location.ts'
import { Checkbox, type Option, SelectField, TextField } from '../../ui/controls.tsx'
import { FormDialog } from '../../ui/dialogs.tsx'
import { Editor } from '../../ui/editor.tsx'
import { Notice } from '../../ui/states.tsx'
import { ConfigForm } from './config-form.tsx'
import { configText, parseConfigText } from './config-text.ts'
import { ConverterSuggestion } from './converters.tsx'
import { shortName } from './states.tsx'

interface Check {
  readonly problems: readonly ConfigProblem[]
  /** Of the trial on a record. Absent if the config itself is invalid. */
  readonly summary?: string
}

async function checkConfig(input: InputOf<'connector/validate'>): Promise<Check> {
  const problems = await command('connector/validate', input)
  return problems.length > 0 ? { problems } : await command('connector/try', input)
}

/** The user may store such a config, because the record could be an exception. */
function failsOnlyOnRecord(check: Check | undefined): boolean {
  return check?.summary !== undefined && check.problems.length > 0
}

function Verdict({ problems, summary }: Check) {
  const isValid = problems.length === 0
  return (
    <Notice
      tone={isValid ? 'good' : 'bad'}
      title={isValid ? 'The config is valid' : countOf(problems.length, 'problem')}
    >
      {summary && <p>{visible(summary)}</p>}
      {problems.map(({ key, message }) => (
        <p key={key + message}>
          <code>{visible(key)}</code>: {visible(message)}
        </p>
      ))}
    </Notice>
  )
}

function PluginField({
  plugin,
  onChange,
}: {
  readonly plugin: string
  readonly onChange: (plugin: string) => void
}) {
  const plugins = useApi('plugins', {}, { refreshMs: false }).data ?? []
  const names = plugins.filter(({ type }) => type === 'source' || type === 'sink').map(({ name }) => name)
  const options = [...new Set([...names, plugin].filter(Boolean))].map(
    (name): Option => [name, visible(shortName(name))],
  )
  return (
    <SelectField
      label="Plugin"
      options={[['', 'Choose one'], ...options]}
      value={plugin}
      onChange={({ target }) => onChange(target.value)}
    />
  )
}

/** Null while the text is no config. */
function configOrNull(text: string): ConnectorConfig | null {
  try {
    return text.trim() === '' ? {} : parseConfigText(text)
  } catch {
    // Validating reports the reason.
    return null
  }
}

const SHARED_BY_PLUGINS = /^(name|topics|topics\.regex|tasks\.max|(key|value)\.converter)$/

/** What was typed for one plugin, such as a database's password, must not reach another one's server. */
function withPlugin(config: ConnectorConfig, plugin: string): ConnectorConfig {
  const kept = Object.entries(config).filter(
    ([name]) => !config['connector.class'] || SHARED_BY_PLUGINS.test(name),
  )
  return { ...Object.fromEntries(kept), 'connector.class': plugin }
}

interface ConfigFieldsProps {
  readonly text: string
  readonly isNew: boolean
  readonly problems: readonly ConfigProblem[]
  readonly onChange: (text: string) => void
}

/** The form and the editor change the same text. */
function ConfigFields({ text, isNew, problems, onChange }: ConfigFieldsProps) {
  const [isJson, setJson] = useState(false)
  const config = configOrNull(text)
  const plugin = config?.['connector.class'] ?? ''
  const change = (changed: ConnectorConfig): void => onChange(JSON.stringify(changed, null, 2))
  return (
    <>
      {isNew && config !== null && (
        <PluginField plugin={plugin} onChange={(name) => change(withPlugin(config, name))} />
      )}
      <Checkbox
        label="Edit as JSON"
        checked={isJson}
        disabled={config === null}
        onChange={({ target }) => setJson(target.checked)}
      />
      {isJson || config === null ? (
        <div className="part" data-tall>
          <Editor label="Config" language="json" value={text} onChange={onChange} />
          {isNew && (
            <small className="muted">You can also paste the JSON that you would post to /connectors.</small>
          )}
        </div>
      ) : (
        plugin !== '' && <ConfigForm key={plugin} config={config} problems={problems} onChange={change} />
      )}
      {config !== null && (
        <ConverterSuggestion config={config} fillsIn={isNew && !isJson} onChange={change} />
      )}
      {!isNew && (
        <small className="muted">
          Saving restarts the tasks. [hidden] keeps the stored secret, unless an address changes.
        </small>
      )}
    </>
  )
}

function inputOf(typedName: string, text: string): InputOf<'connector/validate'> {
  const config = parseConfigText(text)
  const name = typedName || config.name
  if (!name) throw new Error('The connector needs a name.')
  if ((config.name ?? name) !== name)
    throw new Error(`The config names the connector ${config.name}, and not ${name}.`)
  return { name, config }
}

export function EditConnector({ connector }: { readonly connector?: ConnectorView }) {
  const initial = { name: connector?.name ?? '', text: connector ? configText(connector.config) : '' }
  const [draft, setDraft] = useState(initial)
  const input = () => inputOf(connector?.name ?? draft.name.trim(), draft.text)
  const check = useMutation({ mutationFn: async () => checkConfig(input()) })
  const isOverriding = failsOnlyOnRecord(check.data)
  const change = (changes: Partial<typeof draft>): void => {
    check.reset()
    setDraft((current) => ({ ...current, ...changes }))
  }
  const save = async (): Promise<string> => {
    const own = input()
    const result = isOverriding ? { problems: [] } : await check.mutateAsync().catch(() => null)
    if (result?.problems.length !== 0) throw new Error('Nothing was stored.')
    if (connector) {
      await command('connector/update', { ...own, seen: versionOf(connector.config) })
      return `Updated connector ${own.name}`
    }
    await command('connector/create', own)
    navigate(pathOf('connectors', own.name))
    return `Created connector ${own.name}`
  }
  const isFilled = draft.text.trim() !== ''
  return (
    <FormDialog
      title={connector ? `Edit connector ${connector.name}` : 'Create a connector'}
      shape="wide"
      submitLabel={(connector ? 'Save' : 'Create') + (isOverriding ? ' anyway' : '')}
      canSubmit={isFilled}
      hasChanges={draft.name !== initial.name || draft.text !== initial.text}
      check={{ label: 'Validate', 'aria-busy': check.isPending, onClick: () => check.mutate() }}
      notice={
        check.error ? (
          <Notice tone="bad">{check.error.message}</Notice>
        ) : (
          check.data && <Verdict {...check.data} />
        )
      }
      onSubmit={save}
    >
      {!connector && (
        <TextField
          label="Name"
          value={draft.name}
          onChange={({ target }) => change({ name: target.value })}
        />
      )}
      <ConfigFields
        text={draft.text}
        isNew={!connector}
        problems={check.data?.problems ?? []}
        onChange={(text) => change({ text })}
      />
    </FormDialog>
  )
}
