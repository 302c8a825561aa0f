/** The configs of a topic, a broker or a group. */

import { Pencil, Undo2 } from 'lucide-react'
import { type Ability, versionOf } from '../../api/constants.ts'
import type { ConfigView } from '../../api/views.ts'
import { command, read, useApi } from '../lib/api.ts'
import { bytes, duration, UNKNOWN, visible } from '../lib/format.ts'
import { SearchBox, TextField, useSearchFilter } from '../ui/controls.tsx'
import { Action, ConfirmDialog, FormDialog, type FormValues, openDialog } from '../ui/dialogs.tsx'
import { Badge, Card } from '../ui/layout.tsx'
import { Empty, Loaded } from '../ui/states.tsx'
import { type Column, Table } from '../ui/table.tsx'

interface Owner {
  readonly type: 'topic' | 'broker' | 'group'
  readonly name: string
}

const OWN_SOURCES = { topic: 'topic', broker: 'dynamic broker', group: 'group' }

function rightOf({ type, name }: Owner): { needs: Ability; on?: string } {
  return type === 'broker' ? { needs: 'cluster:configure' } : { needs: `${type}:configure`, on: name }
}

/** The amount in a readable unit, if the config's name tells its unit. */
function amountOf({ name, value }: ConfigView): string | null {
  const amount = Number(value)
  if (!(amount >= 1_000 && amount <= Number.MAX_SAFE_INTEGER)) return null
  return name.endsWith('.ms') ? duration(amount) : name.endsWith('.bytes') ? bytes(amount) : null
}

function EditConfig({
  owner,
  config: { name, value, sensitive },
}: {
  readonly owner: Owner
  readonly config: ConfigView
}) {
  const submit = async (values: FormValues): Promise<string | null> => {
    const change = { ...owner, config: name, value: values('value') }
    if (change.value.trim() === '' && /^-?\d+$/.test(value ?? ''))
      throw new Error(`${name} needs a number. To return to the default, reset it.`)
    const save = async (): Promise<string> => {
      await command('configs/alter', { ...change, seen: versionOf(value) })
      return `Changed ${name}`
    }
    // A secret must not appear in a URL.
    const losses = sensitive ? [] : await read('configs/losses', change)
    if (losses.length === 0) return save()

    openDialog(
      <ConfirmDialog
        title={`Change ${name} of ${owner.type} ${owner.name}?`}
        submitLabel="Save anyway"
        losses={{ data: losses, error: null, isFetching: false }}
        onSubmit={save}
      >
        It changes from {visible(value ?? UNKNOWN)} to {visible(change.value)}.
      </ConfirmDialog>,
    )
    return null
  }
  return (
    <FormDialog title={`Change ${name} of ${owner.type} ${owner.name}`} submitLabel="Save" onSubmit={submit}>
      <TextField
        label="Value"
        name="value"
        type={sensitive ? 'password' : 'text'}
        required={sensitive}
        isCode
        hint={
          /\.ms$/.test(name)
            ? 'Milliseconds, or with a unit, as in 7d.'
            : /\.bytes$/.test(name) && 'Bytes, or with a unit, as in 1GiB.'
        }
        defaultValue={value ?? ''}
      />
    </FormDialog>
  )
}

function ResetConfig({
  owner,
  config: { name, value },
}: {
  readonly owner: Owner
  readonly config: ConfigView
}) {
  const losses = useApi('configs/losses', { ...owner, config: name }, { refreshMs: false })
  return (
    <ConfirmDialog
      title={`Reset ${name} of ${owner.type} ${owner.name}?`}
      submitLabel="Reset"
      losses={losses}
      onSubmit={async () => {
        await command('configs/alter', { ...owner, config: name, value: null, seen: versionOf(value) })
        return `Reset ${name}`
      }}
    >
      The default applies again.
    </ConfirmDialog>
  )
}

function columnsOf(owner: Owner): Column<ConfigView>[] {
  const isOwn = ({ source }: ConfigView): boolean => source === OWN_SOURCES[owner.type]
  return [
    { title: 'Name', kind: 'code', wraps: true, value: ({ name }) => name },
    {
      title: 'Value',
      kind: 'code',
      value: ({ value }) => value,
      cell: (config) => (
        <>
          {config.sensitive ? '(hidden)' : visible(config.value || UNKNOWN)}{' '}
          <span className="muted">{amountOf(config) && `(${amountOf(config)})`}</span>
        </>
      ),
    },
    {
      title: 'Source',
      width: 190,
      isOptional: true,
      value: ({ source }) => source,
      cell: (config) =>
        isOwn(config) ? (
          <Badge tone="info">{config.source}</Badge>
        ) : (
          <span className="muted">{config.source}</span>
        ),
    },
    {
      title: 'Actions',
      kind: 'actions',
      width: 88,
      cell: (config) => (
        <>
          {isOwn(config) && (
            <Action
              label={`Reset ${config.name}`}
              icon={Undo2}
              iconOnly
              {...rightOf(owner)}
              dialog={<ResetConfig owner={owner} config={config} />}
            />
          )}
          {!config.readOnly && (
            <Action
              label={`Change ${config.name}`}
              icon={Pencil}
              iconOnly
              {...rightOf(owner)}
              dialog={<EditConfig owner={owner} config={config} />}
            />
          )}
        </>
      ),
    },
  ]
}

export function Configs(owner: Owner) {
  const query = useApi('configs', owner)
  const matches = useSearchFilter()
  const rank = ({ source }: ConfigView): number =>
    source === OWN_SOURCES[owner.type] ? 0 : source === 'default' ? 2 : 1
  return (
    <Card tools={<SearchBox label="Search configs" />}>
      <Loaded query={query}>
        {(configs) => (
          <Table
            label="Configs"
            rows={configs.filter(({ name }) => matches(name)).sort((a, b) => rank(a) - rank(b))}
            columns={columnsOf(owner)}
            keyOf={({ name }) => name}
            empty={<Empty title="No configs" />}
          />
        )}
      </Loaded>
    </Card>
  )
}
