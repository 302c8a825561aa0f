/** Draws how records flow from source connectors through topics and queries to sinks. They flow downwards. */
import { Workflow } from 'lucide-react'
import type { PipelineStep } from '../../../api/pipelines.ts'
import { useApi } from '../../lib/api.ts'
import { perSecond, visible } from '../../lib/format.ts'
import { Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { StepLink, StepState, stepFigures } from './steps.tsx'

const WIDTH = 290
const GAP = 28
const MARGIN = 16
const heightOf = ({ kind }: PipelineStep): number => (kind === 'topic' ? 50 : 92)

interface Place {
  readonly x: number
  readonly y: number
  readonly height: number
}

/** Each step is one level below its lowest input. */
function levelsOf(steps: readonly PipelineStep[]): PipelineStep[][] {
  const inputsById = new Map(steps.map(({ id, inputs }) => [id, inputs]))
  const levels = new Map<string, number>()
  const levelOf = (id: string): number => {
    if (!levels.has(id)) {
      // INSERT INTO can close a cycle, which ends here.
      levels.set(id, 0)
      levels.set(id, 1 + Math.max(-1, ...(inputsById.get(id) ?? []).map(levelOf)))
    }
    return levels.get(id) as number
  }
  const byLevel = Map.groupBy(steps, ({ id }) => levelOf(id))
  return [...byLevel].sort(([a], [b]) => a - b).map(([, level]) => level)
}

/** A step stands below its first input if there is room. An arrow that skips levels keeps its column free, so that it crosses no step. */
function placesOf(steps: readonly PipelineStep[]): Map<string, Place> {
  const places = new Map<string, Place>()
  const columnOf = (id: string | undefined): number => places.get(id ?? '')?.x ?? MARGIN
  let y = MARGIN
  for (const level of levelsOf(steps)) {
    const later = steps.filter((step) => !places.has(step.id) && !level.includes(step))
    const taken = new Set(later.flatMap(({ inputs }) => inputs.filter((id) => places.has(id)).map(columnOf)))
    for (const step of level.sort((a, b) => columnOf(a.inputs[0]) - columnOf(b.inputs[0]))) {
      let x = columnOf(step.inputs[0])
      while (taken.has(x)) x += WIDTH + GAP
      taken.add(x)
      places.set(step.id, { x, y, height: heightOf(step) })
    }
    y += Math.max(...level.map(heightOf)) + GAP
  }
  return places
}

/** It goes straight down, and turns in the gap above its target. */
function arrowOf(from: Place, to: Place): string {
  const [fromX, toX] = [from.x + WIDTH / 2, to.x + WIDTH / 2]
  const turnY = to.y - GAP
  return `M${fromX} ${from.y + from.height}V${turnY}C${fromX} ${to.y - 8} ${toX} ${turnY} ${toX} ${to.y - 6}v6m-4 -6l4 6l4 -6`
}

function Node({ step, place }: { readonly step: PipelineStep; readonly place: Place }) {
  const { kind, name, detail, state, attention, rate, inputs } = step
  return (
    <li
      data-kind={kind}
      data-tone={attention?.severity}
      title={attention ? visible(attention.message) : undefined}
      style={{ left: place.x, top: place.y, width: WIDTH, height: place.height }}
    >
      <div>
        <strong title={visible(name)}>
          <StepLink step={step} />
        </strong>
        {state === null ? <span>{perSecond(rate)}</span> : <StepState state={state} step={step} />}
      </div>
      <small title={visible(detail)}>{visible(detail ? `${kind}: ${detail}` : kind)}</small>
      {kind !== 'topic' && (
        <dl>
          {Object.entries(stepFigures(step)).map(([label, value]) => (
            <div key={label}>
              <dt>{label}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      )}
      {inputs.length > 0 && <span className="hidden-label">from {visible(inputs.join(', '))}</span>}
    </li>
  )
}

function Graph({ steps }: { readonly steps: readonly PipelineStep[] }) {
  const places = placesOf(steps)
  const placeOf = (id: string): Place => places.get(id) ?? { x: 0, y: 0, height: 0 }
  const width = Math.max(...[...places.values()].map(({ x }) => x)) + WIDTH + MARGIN
  const height = Math.max(...[...places.values()].map((place) => place.y + place.height)) + MARGIN
  const ordered = steps.toSorted(
    (a, b) => placeOf(a.id).y - placeOf(b.id).y || placeOf(a.id).x - placeOf(b.id).x,
  )
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <div className="pipeline-graph" tabIndex={0}>
      <svg width={width} height={height} aria-hidden="true">
        {steps.flatMap(({ id, inputs }) =>
          inputs.map((input) => <path key={`${input} ${id}`} d={arrowOf(placeOf(input), placeOf(id))} />),
        )}
      </svg>
      <ul aria-label="Graph">
        {ordered.map((step) => (
          <Node key={step.id} step={step} place={placeOf(step.id)} />
        ))}
      </ul>
    </div>
  )
}

/** Steps that share no topic are separate pipelines. */
function pipelinesOf(steps: readonly PipelineStep[]): PipelineStep[][] {
  const parents = new Map<string, string>()
  const rootOf = (id: string): string => (parents.has(id) ? rootOf(parents.get(id) as string) : id)
  for (const { id, inputs } of steps)
    for (const input of inputs) if (rootOf(input) !== rootOf(id)) parents.set(rootOf(id), rootOf(input))
  return [...Map.groupBy(steps, ({ id }) => rootOf(id)).values()].sort((a, b) => b.length - a.length)
}

const NO_STEPS = (
  <Card>
    <Empty title="No pipelines" icon={Workflow}>
      <p>Connectors, streams, tables and queries appear here.</p>
    </Empty>
  </Card>
)

export function Pipelines() {
  return (
    <Loaded query={useApi('pipelines', {})}>
      {({ steps, omissions }) => (
        <>
          {omissions.map((omission) => (
            <Notice key={omission} tone="info">
              {visible(omission)}
            </Notice>
          ))}
          {steps.map(
            (step) =>
              step.attention && (
                <Notice key={step.id} tone={step.attention.severity}>
                  <StepLink step={step} />: {visible(step.attention.message)}
                </Notice>
              ),
          )}
          {steps.length === 0 ? (
            NO_STEPS
          ) : (
            <div className="pipelines">
              {pipelinesOf(steps).map((pipeline) => (
                <Card key={pipeline[0]?.id}>
                  <Graph steps={pipeline} />
                </Card>
              ))}
            </div>
          )}
        </>
      )}
    </Loaded>
  )
}

export function PipelinesPage() {
  return (
    <Page title="Pipelines">
      <Pipelines />
    </Page>
  )
}
