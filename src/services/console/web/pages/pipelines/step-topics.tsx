/** The topics that a query or a connector reads and writes. */
import type { PipelineStep } from '../../../api/pipelines.ts'
import { perSecond } from '../../lib/format.ts'
import { Card } from '../../ui/layout.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { StepLink } from './steps.tsx'

const COLUMNS: readonly Column<PipelineStep & { readonly role: string }>[] = [
  { title: 'Role', width: 90, value: ({ role }) => role },
  { title: 'Topic', value: ({ name }) => name, cell: (step) => <StepLink step={step} /> },
  { title: 'In SQL', isOptional: true, value: ({ detail }) => detail },
  {
    title: 'Rate',
    kind: 'number',
    width: 100,
    isOptional: true,
    value: ({ rate }) => rate,
    cell: ({ rate }) => perSecond(rate),
  },
]

export function StepTopics({
  id,
  steps,
}: {
  readonly id: string
  readonly steps: ReadonlyMap<string, PipelineStep>
}) {
  const read = (steps.get(id)?.inputs ?? []).flatMap((input) => steps.get(input) ?? [])
  const written = [...steps.values()].filter(({ inputs }) => inputs.includes(id))
  const rows = [
    ...read.map((step) => ({ ...step, role: 'Reads' })),
    ...written.map((step) => ({ ...step, role: 'Writes' })),
  ]
  if (rows.length === 0) return null
  return (
    <Card title="Topics">
      <Table label="Topics" rows={rows} columns={COLUMNS} keyOf={(row) => row.role + row.id} empty={null} />
    </Card>
  )
}
