/** The figures, state and link of a pipeline's step, which the graph, the lists and the pages share. */
import type { ReactNode } from 'react'
import { Link } from 'wouter'
import type { PipelineStep } from '../../../api/pipelines.ts'
import { lastKnown, useApi, useFeatures } from '../../lib/api.ts'
import { count, duration, perSecond, visible } from '../../lib/format.ts'
import { pathOf } from '../../lib/location.ts'
import { Badge } from '../../ui/layout.tsx'
import { Loaded } from '../../ui/states.tsx'
import type { Column } from '../../ui/table.tsx'
import { StateBadge } from '../connect/states.tsx'

export const queryPath = (id: string): string => `/sql/queries/${encodeURIComponent(id)}`

export function stepPath({ kind, name }: PipelineStep): string {
  return kind === 'query' ? queryPath(name) : pathOf(kind === 'topic' ? 'topics' : 'connectors', name)
}

export function StepLink({ step }: { readonly step: PipelineStep }) {
  return <Link href={stepPath(step)}>{visible(step.name)}</Link>
}

/** By id. Empty until they have loaded, so that a page does not wait for another service. */
export function useSteps(): ReadonlyMap<string, PipelineStep> {
  const enabled =
    lastKnown(useFeatures())?.some((feature) => feature === 'sql' || feature === 'connect') ?? false
  return new Map(useApi('pipelines', {}, { enabled }).data?.steps.map((step) => [step.id, step]))
}

/** What runs but drops or waits is not shown as running. */
export function StepState({
  state,
  step,
}: {
  readonly state: string
  readonly step: PipelineStep | undefined
}) {
  return state === 'RUNNING' && step?.attention ? (
    <Badge tone="warning">Warning</Badge>
  ) : (
    <StateBadge state={state} />
  )
}

function lagText(step: PipelineStep | undefined): ReactNode {
  if (!step?.delayMs) return count(step?.lag ?? null)
  return (
    <Loaded query={step.delayMs} isInline>
      {duration}
    </Loaded>
  )
}

function Dropped({ step }: { readonly step: PipelineStep | undefined }) {
  const dropped = step?.dropped ?? null
  return dropped ? <span className="dropped">{count(dropped)}</span> : count(dropped)
}

export function stepFigures(step: PipelineStep | undefined) {
  return { Rate: perSecond(step?.rate ?? null), Lag: lagText(step), Dropped: <Dropped step={step} /> }
}

export function stepColumns<Row>(stepOf: (row: Row) => PipelineStep | undefined): Column<Row>[] {
  const column = (title: 'Rate' | 'Lag' | 'Dropped', field: 'rate' | 'lag' | 'dropped'): Column<Row> => ({
    title,
    kind: 'number',
    width: 100,
    wraps: true,
    isOptional: true,
    priority: 1,
    value: (row) => stepOf(row)?.[field] ?? null,
    cell: (row) => stepFigures(stepOf(row))[title],
  })
  return [column('Rate', 'rate'), column('Lag', 'lag'), column('Dropped', 'dropped')]
}
