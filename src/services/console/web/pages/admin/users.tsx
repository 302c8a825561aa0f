/** The users that have SCRAM credentials. */

import { KeyRound, Plus, Trash } from 'lucide-react'
import { Link } from 'wouter'
import type { Queries } from '../../../api/endpoints.ts'
import { command, useApi } from '../../lib/api.ts'
import { localTime, UNKNOWN } from '../../lib/format.ts'
import { SearchBox, TextField, useSearchFilter } from '../../ui/controls.tsx'
import { Action, ConfirmDialog, FormDialog, type FormValues } from '../../ui/dialogs.tsx'
import { Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

type User = Queries['users'][1]['users'][number]

function SetPassword({ user }: { readonly user?: string }) {
  const save = async (values: FormValues): Promise<string> => {
    const input = { user: user ?? values('user'), password: values('password') }
    await command(user ? 'user/set' : 'user/create', input)
    return user ? `Changed the password of ${user}` : `Created user ${input.user}`
  }
  return (
    <FormDialog
      title={user ? `Change the password of ${user}` : 'Create a user'}
      submitLabel={user ? 'Save' : 'Create'}
      onSubmit={save}
    >
      {!user && <TextField label="Name" name="user" required />}
      <TextField label="Password" name="password" type="password" autoComplete="new-password" required />
      {user && <p>The old password stops working for every mechanism. Open connections stay.</p>}
    </FormDialog>
  )
}

function DeleteUser({ user }: { readonly user: string }) {
  const losses = useApi('user/losses', { user }, { refreshMs: false })
  const remove = async (): Promise<string> => {
    await command('user/delete', { user })
    return `Deleted user ${user}`
  }
  return (
    <ConfirmDialog title={`Delete user ${user}?`} submitLabel="Delete" losses={losses} onSubmit={remove}>
      Its connections, its logins to the services and its delegation tokens end. Its ACLs stay.
    </ConfirmDialog>
  )
}

const COLUMNS: readonly Column<User>[] = [
  { title: 'Name', value: ({ user }) => user },
  {
    title: 'Mechanisms',
    isOptional: true,
    value: ({ credentials }) => credentials.map(({ mechanism }) => mechanism).join(', '),
  },
  {
    title: 'Connections',
    kind: 'number',
    width: 120,
    isOptional: true,
    value: ({ connections }) => connections,
  },
  { title: 'From', kind: 'code', isOptional: true, value: ({ addresses }) => addresses.join(', ') },
  {
    title: 'Last use',
    width: 170,
    isOptional: true,
    value: ({ lastUseMs }) => lastUseMs,
    cell: ({ lastUseMs }) => (lastUseMs === null ? UNKNOWN : localTime(lastUseMs).slice(0, 19)),
  },
  {
    title: 'Rights',
    width: 120,
    cell: ({ user }) => <Link href={`/acls?${new URLSearchParams({ user })}`}>Show ACLs</Link>,
  },
  {
    title: 'Actions',
    kind: 'actions',
    width: 88,
    cell: ({ user }) => (
      <>
        <Action
          label={`Change the password of ${user}`}
          icon={KeyRound}
          iconOnly
          needs="cluster:alter"
          dialog={<SetPassword user={user} />}
        />
        <Action
          label={`Delete ${user}`}
          icon={Trash}
          iconOnly
          needs="cluster:alter"
          dialog={<DeleteUser user={user} />}
        />
      </>
    ),
  },
]

export function UsersPage() {
  const query = useApi('users', {})
  const matches = useSearchFilter()
  const empty = (
    <Empty title="No SCRAM users">
      <p>The users of other mechanisms are not stored in the cluster.</p>
    </Empty>
  )
  return (
    <Page
      title="Users"
      actions={
        <Action
          label="Create user"
          icon={Plus}
          variant="primary"
          needs="cluster:alter"
          dialog={<SetPassword />}
        />
      }
    >
      <Card tools={<SearchBox label="Search users" />}>
        <Loaded query={query}>
          {({ users }) => (
            <Table
              label="Users"
              rows={users.filter(({ user }) => matches(user))}
              columns={COLUMNS}
              keyOf={({ user }) => user}
              empty={empty}
            />
          )}
        </Loaded>
      </Card>
      {query.data?.notes.map((note) => (
        <Notice key={note} tone="info">
          {note}
        </Notice>
      ))}
    </Page>
  )
}
