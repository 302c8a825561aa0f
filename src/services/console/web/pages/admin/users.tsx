/** The users that have SCRAM credentials. */
import { KeyRound, Plus, Trash } from 'lucide-react'
import { Link } from 'wouter'
import type { Queries } from '../../../api/endpoints.ts'
import { command, useApi } from '../../lib/api.ts'
import { SearchBox, SelectField, TextField, useSearchFilter } from '../../ui/controls.tsx'
import { Action, ConfirmDialog, FormDialog, type FormValues } from '../../ui/dialogs.tsx'
import { Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

type Credential = Queries['users'][1][number]

const MECHANISMS = ['scram-sha-512', 'scram-sha-256'].map((name) => [name, name.toUpperCase()] as const)

function SetPassword({ credential }: { readonly credential?: Credential }) {
  const existing = useApi('users', {}).data ?? []
  const save = async (values: FormValues): Promise<string> => {
    const { user, mechanism } = credential ?? { user: values('user'), mechanism: values('mechanism') }
    // Kafka would silently replace the password.
    if (!credential && existing.some((one) => one.user === user && one.mechanism === mechanism))
      throw new Error(`The user ${user} exists. Change its password instead.`)
    await command('user/set', { user, mechanism, password: values('password') })
    return credential ? `Changed the password of ${user}` : `Created user ${user}`
  }
  return (
    <FormDialog
      title={credential ? `Change the password of ${credential.user}` : 'Create a user'}
      submitLabel={credential ? 'Save' : 'Create'}
      onSubmit={save}
    >
      {!credential && <TextField label="Name" name="user" required />}
      <TextField label="Password" name="password" type="password" autoComplete="new-password" required />
      {!credential && <SelectField label="Mechanism" name="mechanism" options={MECHANISMS} />}
    </FormDialog>
  )
}

function DeleteUser({ credential: { user, mechanism } }: { readonly credential: Credential }) {
  const remove = async (): Promise<string> => {
    await command('user/delete', { user, mechanism })
    return `Deleted user ${user}`
  }
  return (
    <ConfirmDialog title={`Delete user ${user}?`} submitLabel="Delete" onSubmit={remove}>
      It can no longer log in with {mechanism.toUpperCase()}. Its ACLs and its open connections stay.
    </ConfirmDialog>
  )
}

const COLUMNS: readonly Column<Credential>[] = [
  { title: 'Name', value: ({ user }) => user },
  { title: 'Mechanism', isOptional: true, value: ({ mechanism }) => mechanism.toUpperCase() },
  {
    title: 'Iterations',
    kind: 'number',
    width: 110,
    isOptional: true,
    value: ({ iterations }) => iterations,
  },
  {
    title: 'Rights',
    width: 120,
    cell: ({ user }) => (
      <Link href={`/acls?${new URLSearchParams({ search: `User:${user}` })}`}>Show ACLs</Link>
    ),
  },
  {
    title: 'Actions',
    kind: 'actions',
    width: 88,
    cell: (credential) => (
      <>
        <Action
          label={`Change the password of ${credential.user}`}
          icon={KeyRound}
          iconOnly
          needs="cluster:alter"
          dialog={<SetPassword credential={credential} />}
        />
        <Action
          label={`Delete ${credential.user}`}
          icon={Trash}
          iconOnly
          needs="cluster:alter"
          dialog={<DeleteUser credential={credential} />}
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
          {(users) => (
            <Table
              label="Users"
              rows={users.filter(({ user }) => matches(user))}
              columns={COLUMNS}
              keyOf={({ user, mechanism }) => mechanism + user}
              empty={empty}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}
