/** The ACLs. */

import { Plus, Trash } from 'lucide-react'
import { useState } from 'react'
import { GRANTED_BY_ROLE } from '../../../../../admin-tools/acl-roles.ts'
import type { Acl } from '../../../api/views.ts'
import { command, lastKnown, useApi } from '../../lib/api.ts'
import { countOf, visible } from '../../lib/format.ts'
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
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

const CONFIGS = ['DESCRIBE_CONFIGS', 'ALTER_CONFIGS']
/** The operations that apply to each type of resource. */
const OPERATIONS: Readonly<Record<string, readonly string[]>> = {
  topic: ['READ', 'WRITE', 'DESCRIBE', 'CREATE', 'DELETE', 'ALTER', ...CONFIGS, 'ALL'],
  group: ['READ', 'DESCRIBE', 'DELETE', ...CONFIGS, 'ALL'],
  transactionalId: ['WRITE', 'DESCRIBE', 'ALL'],
  cluster: ['DESCRIBE', 'CREATE', 'ALTER', 'CLUSTER_ACTION', 'IDEMPOTENT_WRITE', ...CONFIGS, 'ALL'],
}

type Role = keyof typeof GRANTED_BY_ROLE
type Right = Pick<Acl, 'resourceType' | 'resourceName' | 'operation'>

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

function rightsOf(role: Role | '', values: FormValues, form: FormData): Right[] {
  if (role === '') {
    const resourceType = values('resourceType')
    const resourceName = resourceType === 'cluster' ? 'kafka-cluster' : values('resourceName')
    return form
      .getAll('operation')
      .map((operation) => ({ resourceType, resourceName, operation: String(operation) }))
  }
  return Object.entries<readonly string[]>(GRANTED_BY_ROLE[role])
    .filter(([type]) => values(type) !== '')
    .flatMap(([type, operations]) => {
      const resourceType = type.charAt(0).toLowerCase() + type.slice(1)
      return operations.map((operation) => ({ resourceType, resourceName: values(type), operation }))
    })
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
  const [resourceType, setResourceType] = useState('topic')
  return (
    <>
      <div className="row">
        <SelectField
          label="Resource type"
          name="resourceType"
          options={Object.keys(OPERATIONS)}
          value={resourceType}
          onChange={({ target }) => setResourceType(target.value)}
        />
        <PatternField disabled={resourceType === 'cluster'} />
        <TextField
          label="Resource name"
          name="resourceName"
          required
          placeholder="* for all"
          disabled={resourceType === 'cluster'}
        />
      </div>
      <fieldset className="choices" key={resourceType}>
        <legend>Operations</legend>
        {OPERATIONS[resourceType]?.map((operation) => (
          <Checkbox key={operation} label={operation} name="operation" value={operation} />
        ))}
      </fieldset>
    </>
  )
}

function CreateAcls() {
  const [role, setRole] = useState<Role | ''>('')
  const create = async (values: FormValues, form: FormData): Promise<string> => {
    const acls = rightsOf(role, values, form).map((right) => ({
      ...right,
      principal: values('principal'),
      permission: values('permission'),
      patternType: values('patternType') || 'literal',
      host: values('host'),
    }))
    if (acls.length === 0) throw new Error('Choose at least one operation.')
    await command('acls/create', { acls })
    return `Created ${countOf(acls.length, 'ACL')}`
  }
  return (
    <FormDialog title="Create ACLs" shape="wide" submitLabel="Create" onSubmit={create}>
      <div className="row">
        <TextField
          label="Principal"
          name="principal"
          required
          pattern=".+:.+"
          title="Such as User:alice"
          placeholder="User:alice"
        />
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

function sentenceOf({
  permission,
  principal,
  operation,
  resourceType,
  patternType,
  resourceName,
}: Acl): string {
  return visible(`${permission} ${principal} ${operation} on ${patternType} ${resourceType} ${resourceName}`)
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
  { title: 'Principal', value: ({ principal }) => principal },
  {
    title: 'Right',
    value: ({ permission, operation }) => `${permission} ${operation}`,
    cell: ({ permission, operation }) => (
      <>
        <Badge tone={permission === 'allow' ? 'good' : 'bad'}>{permission}</Badge> {operation}
      </>
    ),
  },
  { title: 'Resource type', width: 150, isOptional: true, value: ({ resourceType }) => resourceType },
  { title: 'Resource', kind: 'code', value: ({ resourceName }) => resourceName },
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
  const query = useApi('acls', {})
  const matches = useSearchFilter()
  const rows = lastKnown(query)?.filter(({ principal, resourceName }) => matches(principal, resourceName))
  rows?.sort((a, b) => a.principal.localeCompare(b.principal) || a.resourceName.localeCompare(b.resourceName))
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
      <Card tools={<SearchBox label="Search principals and resources" />}>
        <Loaded query={query}>
          {() => (
            <Table
              label="ACLs"
              rows={rows ?? []}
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
