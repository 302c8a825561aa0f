/** A form for a connector's config, generated from the definitions of its plugins. */

import { keepPreviousData, useQuery } from '@tanstack/react-query'
import { type ChangeEvent, type ComponentProps, useState } from 'react'
import type { ConfigProblem, ConnectorConfig, PluginKey } from '../../../api/connect.ts'
import { SELECTS_PLUGIN } from '../../../api/constants.ts'
import { command, useApi, useReading } from '../../lib/api.ts'
import { visible } from '../../lib/format.ts'
import { type Option, SelectField, TextArea, TextField } from '../../ui/controls.tsx'
import { Loaded } from '../../ui/states.tsx'
import { shortName } from './states.tsx'

interface FormProps {
  readonly config: ConnectorConfig
  readonly problems: readonly ConfigProblem[]
  readonly onChange: (config: ConnectorConfig) => void
}

/** The dialog has its own fields for these. */
const ELSEWHERE = ['name', 'connector.class']
/** They are always shown, because most first connectors fail with their defaults. */
const CONVERTERS = ['key.converter', 'value.converter']

/** A browser would otherwise fill in the user's own login. */
const PASSWORD_INPUT = { type: 'password', autoComplete: 'new-password' }

function undeclaredKey(name: string): PluginKey {
  return {
    name,
    type: 'STRING',
    isRequired: false,
    default: null,
    documentation: '',
    importance: 'HIGH',
    choices: [],
  }
}

function ConverterField(
  props: Omit<ComponentProps<typeof SelectField>, 'options'> & { readonly value: string },
) {
  const plugins = useApi('plugins', {}, { refreshMs: false }).data ?? []
  const names = plugins.filter(({ type }) => type === 'converter').map(({ name }) => name)
  // A config may have a converter's short name.
  const listed = names.map((name) => (shortName(name) === props.value ? props.value : name))
  const options = [...new Set([...listed, props.value].filter(Boolean))].map(
    (name): Option => [name, visible(shortName(name))],
  )
  return <SelectField {...props} options={[['', "The worker's default"], ...options]} />
}

function KeyField({
  definition,
  config,
  problems,
  onChange,
}: FormProps & { readonly definition: PluginKey }) {
  const { name, type, isRequired, default: preset, documentation } = definition
  const { [name]: value = '', ...others } = config
  const messages = problems.filter(({ key }) => key === name).map(({ message }) => visible(message))
  const props = {
    label: visible(name) + (isRequired ? ' (required)' : ''),
    hint: (
      <>
        {messages.length > 0 && <b className="problem">{messages.join('; ')} </b>}
        {visible(documentation.replace(/\s+/g, ' '))}
      </>
    ),
    'aria-invalid': messages.length > 0,
    value,
    onChange: ({ target }: ChangeEvent<HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement>) =>
      onChange(target.value === '' ? others : { ...config, [name]: target.value }),
  }

  if (CONVERTERS.includes(name)) return <ConverterField {...props} />
  const choices = type === 'BOOLEAN' ? ['true', 'false'] : definition.choices
  if (choices.length > 0 && type !== 'LIST') {
    const unset: Option = ['', preset ? `Default: ${visible(preset)}` : 'Not set']
    return <SelectField {...props} options={[unset, ...new Set([...choices, value].filter(Boolean))]} />
  }
  // An input would drop the line breaks.
  if (value.includes('\n')) return <TextArea {...props} />
  return (
    <TextField {...props} isCode {...(type === 'PASSWORD' && PASSWORD_INPUT)} placeholder={preset ?? ''} />
  )
}

function Fields({ keys, ...props }: FormProps & { readonly keys: readonly PluginKey[] }) {
  // A field stays where it is while the user types in it.
  const [given] = useState(Object.keys(props.config))
  const declared = new Map(keys.map((one) => [one.name, one]))
  const undeclared = [...new Set([...given, ...Object.keys(props.config)])].filter(
    (name) => !declared.has(name),
  )
  const all = [...declared.values(), ...undeclared.map(undeclaredKey)].filter(
    ({ name }) => !ELSEWHERE.includes(name),
  )
  const isMain = ({ name, isRequired, importance }: PluginKey): boolean =>
    isRequired || importance === 'HIGH' || given.includes(name) || CONVERTERS.includes(name)

  const fieldsOf = (shown: readonly PluginKey[]) => (
    <div className="config-form">
      {shown.map((definition) => (
        <KeyField key={definition.name} definition={definition} {...props} />
      ))}
    </div>
  )
  const others = all.filter((one) => !isMain(one))
  const hasProblem = others.some(({ name }) => props.problems.some(({ key }) => key === name))
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      {fieldsOf(all.filter(isMain))}
      <details
        className="examples"
        open={isOpen || hasProblem}
        onToggle={({ currentTarget }) => setOpen(currentTarget.open)}
      >
        <summary>{others.length} more configs</summary>
        {fieldsOf(others)}
      </details>
    </>
  )
}

export function ConfigForm(props: FormProps) {
  const selectors = Object.fromEntries(
    Object.entries(props.config).filter(([name]) => SELECTS_PLUGIN.test(name)),
  )
  const query = useQuery({
    queryKey: ['connector/keys', selectors],
    queryFn: () => command('connector/keys', { config: selectors }),
    placeholderData: keepPreviousData,
    refetchOnWindowFocus: false,
  })
  return <Loaded query={useReading(query)}>{(keys) => <Fields keys={keys} {...props} />}</Loaded>
}
