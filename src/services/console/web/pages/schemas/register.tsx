/** Checks and registers a schema, for a new subject or as the next version of one. */

import { useMutation } from '@tanstack/react-query'
import { useState } from 'react'
import { versionOf } from '../../../api/constants.ts'
import type { SchemaText, SchemaType, SchemaVersion } from '../../../api/views.ts'
import { command } from '../../lib/api.ts'
import { navigate, pathOf } from '../../lib/location.ts'
import { SelectField, TextArea, TextField } from '../../ui/controls.tsx'
import { FormDialog } from '../../ui/dialogs.tsx'
import { Editor } from '../../ui/editor.tsx'
import { Notice } from '../../ui/states.tsx'
import { languageOf, readable, TYPE_NAMES } from './schema-text.ts'

function parseReferences(text: string): SchemaText['references'] {
  const lines = text.split('\n').filter((line) => line.trim() !== '')
  return lines.map((line) => {
    const [, name, subject, version] = /^([^=]+)=(.+):(\d+)$/.exec(line.trim()) ?? []
    if (name === undefined || subject === undefined)
      throw new Error(`The reference "${line}" is not of the form name=subject:version.`)
    return { name, subject, version: Number(version) }
  })
}

function Verdict({
  isCompatible,
  messages,
}: {
  readonly isCompatible: boolean
  readonly messages: readonly string[]
}) {
  // Confluent's format appends the whole old schema and the settings.
  const reasons = messages.filter((message) => !/^\{(oldSchema|validateFields|compatibility)/.test(message))
  return (
    <Notice tone={isCompatible ? 'good' : 'bad'} title={isCompatible ? 'Compatible' : 'Not compatible'}>
      {[...new Set(reasons)].map((reason) => (
        <p key={reason}>{/description: ?['"](.*?)['"], additionalInfo/.exec(reason)?.[1] ?? reason}</p>
      ))}
    </Notice>
  )
}

export function RegisterSchema({
  subject,
  latest,
}: {
  readonly subject?: string
  readonly latest?: SchemaVersion
}) {
  const [draft, setDraft] = useState({
    subject: subject ?? '',
    schemaType: latest?.schemaType ?? 'AVRO',
    schema: latest ? readable(latest) : '',
    references: latest?.references.map((one) => `${one.name}=${one.subject}:${one.version}`).join('\n') ?? '',
  })
  const input = () => ({
    ...draft,
    subject: subject ?? draft.subject.trim(),
    references: parseReferences(draft.references),
  })
  const check = useMutation({ mutationFn: async () => command('subject/check', input()) })
  const change = (changes: Partial<typeof draft>): void => {
    check.reset()
    setDraft({ ...draft, ...changes })
  }
  const register = async (): Promise<string> => {
    const own = input()
    const { id, version, isNew } = await command('subject/register', {
      ...own,
      seen: latest ? versionOf(latest.version) : null,
    })
    navigate(pathOf('schemas', own.subject))
    return isNew
      ? `Registered schema ${id} under ${own.subject}`
      : `Nothing was registered: version ${version} of ${own.subject} already has this schema`
  }
  const isFilled = draft.subject.trim() !== '' && draft.schema.trim() !== ''
  return (
    <FormDialog
      title={subject === undefined ? 'Register a schema' : `New version of ${subject}`}
      shape="wide"
      submitLabel="Register"
      canSubmit={isFilled}
      hasChanges={draft.schema !== (latest ? readable(latest) : '')}
      check={{ label: 'Check compatibility', 'aria-busy': check.isPending, onClick: () => check.mutate() }}
      onSubmit={register}
    >
      <div className="row">
        <TextField
          label="Subject"
          placeholder="orders-value"
          readOnly={subject !== undefined}
          value={draft.subject}
          onChange={({ target }) => change({ subject: target.value })}
        />
        <SelectField
          label="Format"
          options={Object.entries(TYPE_NAMES)}
          value={draft.schemaType}
          onChange={({ target }) => change({ schemaType: target.value as SchemaType })}
        />
      </div>
      <div className="part" data-tall>
        <Editor
          label="Schema"
          language={languageOf(draft.schemaType)}
          value={draft.schema}
          onChange={(schema) => change({ schema })}
        />
      </div>
      {check.data && <Verdict {...check.data} />}
      {check.error && <Notice tone="bad">{check.error.message}</Notice>}
      <TextArea
        label="References"
        rows={1}
        hint="One name=subject:version per line."
        value={draft.references}
        onChange={({ target }) => change({ references: target.value })}
      />
    </FormDialog>
  )
}
