/** The list of subjects. */
import { Plus } from 'lucide-react'
import type { ReactNode } from 'react'
import type { SchemaVersion, SubjectView } from '../../../api/views.ts'
import { lastKnown, useApi } from '../../lib/api.ts'
import { countOf, UNKNOWN } from '../../lib/format.ts'
import { SearchBox, useSearchFilter } from '../../ui/controls.tsx'
import { Action } from '../../ui/dialogs.tsx'
import { Badge, Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { NameLink } from '../links.tsx'
import { RegisterSchema } from './register.tsx'
import { TYPE_NAMES } from './schema-text.ts'

/** The registry lists only names, so each rendered row loads its own details. Its cells share the requests. */
function Detail({
  subject,
  show,
}: {
  readonly subject: string
  readonly show: (view: SubjectView, latest: SchemaVersion) => ReactNode
}) {
  const view = useApi('subject', { subject }, { refreshMs: false }).data
  const version = view?.versions.at(-1) ?? 1
  const latest = useApi(
    'subject/version',
    { subject, version },
    { refreshMs: false, enabled: view !== undefined },
  ).data
  return view && latest ? show(view, latest) : UNKNOWN
}

const COLUMNS: readonly Column<string>[] = [
  { title: 'Subject', value: (name) => name, cell: (name) => <NameLink page="schemas" name={name} /> },
  {
    title: 'Format',
    width: 130,
    cell: (name) => (
      <Detail subject={name} show={(_, { schemaType }) => <Badge>{TYPE_NAMES[schemaType]}</Badge>} />
    ),
  },
  {
    title: 'Compatibility',
    width: 220,
    isOptional: true,
    cell: (name) => <Detail subject={name} show={({ compatibility }) => compatibility} />,
  },
  {
    title: 'Latest version',
    kind: 'number',
    width: 130,
    isOptional: true,
    cell: (name) => <Detail subject={name} show={(_, { version }) => version} />,
  },
]

export function SubjectsPage() {
  const query = useApi('subjects', {}, { refreshMs: 10_000 })
  const matches = useSearchFilter()
  const rows = lastKnown(query)?.filter((name) => matches(name))
  const tools = (
    <>
      <SearchBox label="Search subjects" />
      <span className="muted end">{rows && countOf(rows.length, 'subject')}</span>
    </>
  )
  return (
    <Page
      title="Schemas"
      actions={<Action label="Register a schema" icon={Plus} variant="primary" dialog={<RegisterSchema />} />}
    >
      <Card tools={tools}>
        <Loaded query={query}>
          {() => (
            <Table
              label="Subjects"
              rows={rows ?? []}
              columns={COLUMNS}
              keyOf={(name) => name}
              empty={<Empty title="No schemas" />}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}
