/** The list of connectors. */
import { Cable, Plus } from 'lucide-react'
import type { ConnectorSummary } from '../../../api/connect.ts'
import type { PipelineStep } from '../../../api/pipelines.ts'
import { lastKnown, useApi } from '../../lib/api.ts'
import { countOf } from '../../lib/format.ts'
import { SearchBox, useSearchFilter } from '../../ui/controls.tsx'
import { Action } from '../../ui/dialogs.tsx'
import { Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { NameLink } from '../links.tsx'
import { StepState, stepColumns, useSteps } from '../pipelines/steps.tsx'
import { EditConnector } from './edit.tsx'
import { runningTasks, shortName } from './states.tsx'

type Row = ConnectorSummary & { readonly step: PipelineStep | undefined }

const COLUMNS: readonly Column<Row>[] = [
  {
    title: 'Connector',
    value: ({ name }) => name,
    cell: ({ name }) => <NameLink page="connectors" name={name} />,
  },
  {
    title: 'State',
    width: 130,
    value: ({ overall }) => overall,
    cell: ({ overall, step }) => <StepState state={overall} step={step} />,
  },
  { title: 'Running tasks', width: 140, isOptional: true, value: runningTasks },
  { title: 'Type', width: 100, isOptional: true, value: ({ type }) => type },
  { title: 'Plugin', isOptional: true, value: ({ plugin }) => shortName(plugin) },
  ...stepColumns<Row>(({ step }) => step),
]

export function ConnectorsPage() {
  const query = useApi('connectors', {})
  const steps = useSteps()
  const matches = useSearchFilter()
  const rows = lastKnown(query)
    ?.filter(({ name, plugin }) => matches(name, plugin))
    .sort((a, b) => a.name.localeCompare(b.name))
    .map((connector) => ({ ...connector, step: steps.get(`connector ${connector.name}`) }))
  const tools = (
    <>
      <SearchBox label="Search connectors" />
      <span className="muted end">{rows && countOf(rows.length, 'connector')}</span>
    </>
  )
  return (
    <Page
      title="Connectors"
      actions={
        rows && (
          <Action
            label="Create connector"
            icon={Plus}
            variant="primary"
            needs="cluster:edit-connectors"
            dialog={<EditConnector />}
          />
        )
      }
    >
      <Card tools={tools}>
        <Loaded query={query}>
          {() => (
            <Table
              label="Connectors"
              rows={rows ?? []}
              columns={COLUMNS}
              keyOf={({ name }) => name}
              empty={<Empty title="No connectors" icon={Cable} />}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}
