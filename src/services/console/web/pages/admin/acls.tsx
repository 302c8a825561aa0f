/** The ACLs. */

import { Plus, Trash } from 'lucide-react'
import { useState } from 'react'
import { Link } from 'wouter'
import { GRANTED_BY_ROLE, type Role } from '../../../../../admin-tools/access/tables.ts'
import type { Acl } from '../../../api/views.ts'
import { command, lastKnown, useApi } from '../../lib/api.ts'
import { countOf, visible } from '../../lib/format.ts'
import { useParameter } from '../../lib/location.ts'
import {
  Checkbox,
  type Option,
  SearchBox,
  SelectField,
  TextField,
  useSearchFilter,
} from '../../ui/controls.tsx'
import { Action, ConfirmDialog, FormDialog, type FormValues } from '../../ui/dialogs.tsx'
import { Badge, Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

const PRESETS: readonly Option[] = [
  ['', 'None: choose the operations'],
  ['producer', 'Producer'],
  ['consumer', 'Consumer'],
]
const RESOURCE_LABELS: Readonly<Record<string, string>> = {
  Topic: 'Topic',
  Group: 'Group',
  TransactionalId: 'Transactional id (optional)',
}

function resourcesOf(role: Role | '', values: FormValues): { resourceType: string; name: string }[] {
  if (role !== '')
    return Object.keys(GRANTED_BY_ROLE[role]).flatMap((type) =>
      values(type) ? { resourceType: type, name: values(type) } : [],
    )
  const resourceType = values('resourceType')
  return [{ resourceType, name: resourceType === 'Cluster' ? 'kafka-cluster' : values('resourceName') }]
}

function PatternField({ disabled = false }: { readonly disabled?: boolean }) {
  return (
    <SelectField label="Pattern" name="patternType" options={['literal', 'prefixed']} disabled={disabled} />
  )
}

function RoleFields({ preset }: { readonly preset: Role }) {
  return (
    <div className="config-form">
      {Object.entries<readonly string[]>(GRANTED_BY_ROLE[preset]).map(([type, operations]) => (
        <TextField
          key={type}
          label={RESOURCE_LABELS[type] ?? type}
          name={type}
          required={type !== 'TransactionalId'}
          hint={operations.join(', ')}
        />
      ))}
      <PatternField />
    </div>
  )
}

function OperationFields() {
  const [resourceType, setResourceType] = useState('Topic')
  const operations = lastKnown(useApi('acls/operations', {}, { refreshMs: false })) ?? {}
  return (
    <>
      <div className="row">
        <SelectField
          label="Resource type"
          name="resourceType"
          options={Object.keys(operations)}
          value={resourceType}
          onChange={({ target }) => setResourceType(target.value)}
        />
        <PatternField disabled={resourceType === 'Cluster'} />
        <TextField
          label="Resource name"
          name="resourceName"
          required
          placeholder="* for all"
          disabled={resourceType === 'Cluster'}
        />
      </div>
      <fieldset className="choices" key={resourceType}>
        <legend>Operations</legend>
        {operations[resourceType]?.map((operation) => (
          <Checkbox key={operation} label={operation} name="operation" value={operation} />
        ))}
      </fieldset>
    </>
  )
}

function CreateAcls() {
  const [role, setRole] = useState<Role | ''>('')
  const create = async (values: FormValues, form: FormData): Promise<string> => {
    const { count } = await command('acls/create', {
      principal: values('principal'),
      resources: resourcesOf(role, values),
      operations: form.getAll('operation').map(String),
      roles: role === '' ? [] : [role],
      isPrefix: values('patternType') === 'prefixed',
      isDeny: values('permission') === 'deny',
      host: values('host'),
    })
    return count === 0 ? 'These ACLs exist already' : `Created ${countOf(count, 'ACL')}`
  }
  return (
    <FormDialog title="Create ACLs" shape="wide" submitLabel="Create" onSubmit={create}>
      <div className="row">
        <TextField label="Principal" name="principal" required placeholder="User:alice" />
        <SelectField label="Permission" name="permission" options={['allow', 'deny']} />
        <TextField label="Host" name="host" required defaultValue="*" />
      </div>
      <SelectField
        label="Preset"
        options={PRESETS}
        value={role}
        onChange={({ target }) => setRole(target.value as Role | '')}
      />
      {role === '' ? <OperationFields /> : <RoleFields preset={role} />}
    </FormDialog>
  )
}

function sentenceOf({ permission, principal, operation, resourceType, patternType, name }: Acl): string {
  const pattern = `${patternType} ${resourceType}`.toLowerCase()
  return visible(`${permission.toLowerCase()} ${principal} ${operation} on ${pattern} ${name}`)
}

function DeleteAcl({ acl }: { readonly acl: Acl }) {
  const remove = async (): Promise<string> => {
    await command('acl/delete', acl)
    return 'Deleted the ACL'
  }
  return (
    <ConfirmDialog title={`Delete this ACL of ${acl.principal}?`} submitLabel="Delete" onSubmit={remove}>
      <code>{sentenceOf(acl)}</code>, from the host <code>{visible(acl.host)}</code>
    </ConfirmDialog>
  )
}

const COLUMNS: readonly Column<Acl>[] = [
  { title: 'Principal', wraps: true, value: ({ principal }) => principal },
  {
    title: 'Right',
    wraps: true,
    value: ({ permission, operation }) => `${permission} ${operation}`,
    cell: ({ permission, operation }) => (
      <>
        <Badge tone={permission === 'ALLOW' ? 'good' : 'bad'}>{permission}</Badge> {operation}
      </>
    ),
  },
  { title: 'Resource type', width: 150, isOptional: true, value: ({ resourceType }) => resourceType },
  { title: 'Resource', kind: 'code', wraps: true, value: ({ name }) => name },
  { title: 'Pattern', width: 100, isOptional: true, value: ({ patternType }) => patternType },
  { title: 'Host', kind: 'code', width: 130, isOptional: true, value: ({ host }) => host },
  {
    title: 'Actions',
    kind: 'actions',
    width: 56,
    cell: (acl) => (
      <Action
        label={`Delete: ${sentenceOf(acl)}`}
        icon={Trash}
        iconOnly
        needs="cluster:alter"
        dialog={<DeleteAcl acl={acl} />}
      />
    ),
  },
]

export function AclsPage() {
  const [user] = useParameter('user')
  const query = useApi('acls', user ? { user } : {})
  const matches = useSearchFilter()
  return (
    <Page
      title="ACLs"
      actions={
        query.data && (
          <Action
            label="Create ACLs"
            icon={Plus}
            variant="primary"
            needs="cluster:alter"
            dialog={<CreateAcls />}
          />
        )
      }
    >
      {user && (
        <Notice tone="info">
          These ACLs apply to {visible(user)}. <Link href="/acls">Show all</Link>
        </Notice>
      )}
      <Card tools={<SearchBox label="Search principals and resources" />}>
        <Loaded query={query}>
          {(acls) => (
            <Table
              label="ACLs"
              rows={acls.filter(({ principal, name }) => matches(principal, name))}
              columns={COLUMNS}
              keyOf={(acl) => JSON.stringify(acl)}
              empty={<Empty title="No ACLs" />}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}
