/** The SQL page: the editor, the streams and tables, the queries and their graph. */
import type { ReactNode } from 'react'
import { Link } from 'wouter'
import type { PipelineStep } from '../../../api/pipelines.ts'
import type { SqlOverview } from '../../../api/sql.ts'
import { useApi } from '../../lib/api.ts'
import { visible } from '../../lib/format.ts'
import { Card, Page, Tabs } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { NameLink } from '../links.tsx'
import { Pipelines } from '../pipelines/graph.tsx'
import { queryPath, StepState, stepColumns, useSteps } from '../pipelines/steps.tsx'
import { QueryPage } from './query.tsx'
import { Workbench } from './workbench.tsx'

const SOURCE_COLUMNS: readonly Column<SqlOverview['sources'][number]>[] = [
  { title: 'Name', width: 200, value: ({ name }) => name },
  {
    title: 'Kind',
    width: 150,
    value: ({ type, isWindowed }) => `${isWindowed ? 'windowed ' : ''}${type.toLowerCase()}`,
  },
  {
    title: 'Topic',
    width: 200,
    isOptional: true,
    value: ({ topic }) => topic,
    cell: ({ topic }) => <NameLink page="topics" name={topic} />,
  },
  {
    title: 'Formats',
    width: 150,
    isOptional: true,
    value: ({ keyFormat, valueFormat }) => `${keyFormat}, ${valueFormat}`,
  },
  {
    title: 'Columns',
    kind: 'code',
    isOptional: true,
    value: ({ columns }) => columns.map(({ name, type }) => `${name} ${type}`).join(', '),
  },
]

type QueryRow = SqlOverview['queries'][number] & { readonly step: PipelineStep | undefined }

const QUERY_COLUMNS: readonly Column<QueryRow>[] = [
  {
    title: 'Query',
    widthMin: 280,
    wraps: true,
    value: ({ id }) => id,
    cell: ({ id, queryType }) =>
      queryType === 'PERSISTENT' ? <Link href={queryPath(id)}>{visible(id)}</Link> : visible(id),
  },
  {
    title: 'State',
    width: 120,
    value: ({ state }) => state,
    cell: ({ state, step }) => <StepState state={state} step={step} />,
  },
  ...stepColumns<QueryRow>(({ step }) => step),
  {
    title: 'Problem',
    isOptional: true,
    value: ({ problem = '', step }) => step?.attention?.message ?? problem,
  },
  { title: 'Reads', isOptional: true, value: ({ sources = [] }) => sources.join(', ') },
  { title: 'Writes', isOptional: true, value: ({ sinks }) => sinks.join(', ') },
]

const NO_SOURCES = (
  <Empty title="No streams or tables">
    <p>CREATE STREAM declares one on a topic.</p>
  </Empty>
)

function WithOverview({ children }: { readonly children: (overview: SqlOverview) => ReactNode }) {
  return (
    <Card>
      <Loaded query={useApi('sql', {})}>{children}</Loaded>
    </Card>
  )
}

const sourcesOf = ({ sources }: SqlOverview) => (
  <Table
    label="Streams and tables"
    rows={sources}
    columns={SOURCE_COLUMNS}
    keyOf={({ name }) => name}
    empty={NO_SOURCES}
  />
)

function Queries({ queries }: Pick<SqlOverview, 'queries'>) {
  const steps = useSteps()
  return (
    <Table
      label="Queries"
      rows={queries.map((query) => ({ ...query, step: steps.get(`query ${query.id}`) }))}
      columns={QUERY_COLUMNS}
      keyOf={({ id }) => id}
      empty={<Empty title="No queries" />}
    />
  )
}

const queriesOf = ({ queries }: SqlOverview) => <Queries queries={queries} />

export function SqlPage({ current = '' }: { readonly current?: string }) {
  const tabs = [
    { id: '', title: 'Editor', content: <Workbench /> },
    { id: 'sources', title: 'Streams and tables', content: <WithOverview>{sourcesOf}</WithOverview> },
    { id: 'queries', title: 'Queries', content: <WithOverview>{queriesOf}</WithOverview> },
    { id: 'graph', title: 'Graph', content: <Pipelines /> },
  ]
  return (
    <Page title="SQL">
      <Tabs path="/sql" current={current} tabs={tabs} />
    </Page>
  )
}

/** For `/sql/TAB` and `/sql/queries/ID`. */
export function SqlTabPage({ name, tab }: { readonly name: string; readonly tab: string }) {
  return name === 'queries' && tab !== '' ? <QueryPage id={tab} /> : <SqlPage current={name} />
}
