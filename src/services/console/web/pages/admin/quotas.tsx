/** The client quotas. */

import { Pencil, Plus, Trash } from 'lucide-react'
import { type ChangeEvent, useState } from 'react'
import { entityText, QUOTAS } from '../../../../../admin-tools/access/tables.ts'
import { versionOf } from '../../../api/constants.ts'
import type { Quota } from '../../../api/views.ts'
import { command, useApi } from '../../lib/api.ts'
import { bytes, count, UNKNOWN } from '../../lib/format.ts'
import { type Option, SelectField, TextField } from '../../ui/controls.tsx'
import { Action, ConfirmDialog, FormDialog } from '../../ui/dialogs.tsx'
import { Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

const PARTS: Readonly<Record<string, string>> = { user: 'User', clientId: 'Client id', ip: 'IP address' }
const ENTITY_TYPES: readonly Option[] = [...Object.entries(PARTS), ['user clientId', 'User and client id']]
const TITLES = {
  produce: 'Produce',
  consume: 'Fetch',
  request: 'Request time',
  mutations: 'Mutations',
  connections: 'Connections',
}
const FORMATS = {
  bytes: (value: number) => `${bytes(value)}/s`,
  percent: (value: number) => `${value}%`,
  count: (value: number) => `${count(value)}/s`,
}

const nameOf = ({ entity }: Pick<Quota, 'entity'>): string => entityText(entity)

/** The console and the broker name a quota by its key, which the form does not show. */
function withFieldNames(error: Error): never {
  throw new Error(
    QUOTAS.reduce((message, { key, flag }) => message.replaceAll(key, TITLES[flag]), error.message),
  )
}

interface SetQuotaProps {
  /** Without it, the user names the entity. */
  readonly quota?: Quota
  /** The form shows the values of an entity that is among them. */
  readonly existing?: readonly Quota[]
}

function SetQuota({ quota, existing = [] }: SetQuotaProps) {
  const [type, setType] = useState(Object.keys(quota?.entity ?? { user: null }).join(' '))
  /** By the part of the entity, or the key of the quota. */
  const [typed, setTyped] = useState<Readonly<Record<string, string>>>({})
  const parts = type.split(' ')
  const nameIn = (part: string): string | null =>
    (part === 'user' ? typed[part]?.replace(/^User:/, '') : typed[part]) || null
  const entity = quota?.entity ?? Object.fromEntries(parts.map((part) => [part, nameIn(part)]))
  const before = (quota ?? existing.find((one) => versionOf(one.entity) === versionOf(entity)))?.values ?? {}
  const textOf = (name: string): string => typed[name] ?? String(before[name] ?? '')
  const fieldOf = (name: string) => ({
    value: textOf(name),
    onChange: ({ target }: ChangeEvent<HTMLInputElement>) => setTyped({ ...typed, [name]: target.value }),
  })

  const quotas = QUOTAS.filter(({ key }) => (key === 'connection_creation_rate') === (type === 'ip'))
  const save = async (): Promise<string> => {
    const changed = quotas.filter(({ key }) => textOf(key) !== '' || before[key] !== undefined)
    const values = Object.fromEntries(changed.map(({ key }) => [key, textOf(key).trim() || null]))
    await command('quota/alter', { entity, values, seen: versionOf(before) }).catch(withFieldNames)
    return `Set the quotas of ${nameOf({ entity })}`
  }
  return (
    <FormDialog
      title={quota ? `Quotas of ${nameOf(quota)}` : 'Set a quota'}
      submitLabel="Save"
      onSubmit={save}
    >
      {!quota && (
        <div className="row">
          <SelectField
            label="Applies to"
            options={ENTITY_TYPES}
            value={type}
            onChange={({ target }) => setType(target.value)}
          />
          {parts.map((part) => (
            <TextField
              key={part}
              label={PARTS[part] ?? part}
              placeholder="Default for all"
              {...fieldOf(part)}
            />
          ))}
        </div>
      )}
      {quotas.map(({ key, flag, meaning }) => (
        <TextField key={key} label={TITLES[flag]} hint={meaning} placeholder="No limit" {...fieldOf(key)} />
      ))}
    </FormDialog>
  )
}

function DeleteQuota({ quota }: { readonly quota: Quota }) {
  const remove = async (): Promise<string> => {
    await command('quota/remove', { entity: quota.entity, seen: versionOf(quota.values) })
    return `Removed the quotas of ${nameOf(quota)}`
  }
  return (
    <ConfirmDialog title={`Remove the quotas of ${nameOf(quota)}?`} submitLabel="Remove" onSubmit={remove}>
      The default quotas then apply, if there are any.
    </ConfirmDialog>
  )
}

const COLUMNS: readonly Column<Quota>[] = [
  { title: 'Applies to', value: nameOf },
  ...QUOTAS.map(
    ({ key, flag, unit }, index): Column<Quota> => ({
      title: TITLES[flag],
      kind: 'number',
      width: 120,
      isOptional: index > 0,
      value: ({ values }) => values[key] ?? null,
      cell: ({ values }) => (typeof values[key] === 'number' ? FORMATS[unit](values[key]) : UNKNOWN),
    }),
  ),
  {
    title: 'Actions',
    kind: 'actions',
    width: 88,
    cell: (quota) => (
      <>
        <Action
          label={`Change the quotas of ${nameOf(quota)}`}
          icon={Pencil}
          iconOnly
          needs="cluster:configure"
          dialog={<SetQuota quota={quota} />}
        />
        <Action
          label={`Remove the quotas of ${nameOf(quota)}`}
          icon={Trash}
          iconOnly
          needs="cluster:configure"
          dialog={<DeleteQuota quota={quota} />}
        />
      </>
    ),
  },
]

export function QuotasPage() {
  const query = useApi('quotas', {})
  const empty = (
    <Empty title="No quotas">
      <p>A quota limits a user, a client id or an address on each broker.</p>
    </Empty>
  )
  return (
    <Page
      title="Quotas"
      actions={
        query.data && (
          <Action
            label="Set a quota"
            icon={Plus}
            variant="primary"
            needs="cluster:configure"
            dialog={<SetQuota existing={query.data} />}
          />
        )
      }
    >
      <Card>
        <Loaded query={query}>
          {(quotas) => (
            <Table
              label="Quotas"
              rows={quotas}
              columns={COLUMNS}
              keyOf={({ entity }) => JSON.stringify(entity)}
              empty={empty}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}
