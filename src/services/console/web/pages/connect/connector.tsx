/** The page of one connector. */

import type { ConnectorOffset, ConnectorView } from '../../../api/connect.ts'
import { useApi } from '../../lib/api.ts'
import { bytes, countOf, duration, localTime, UNKNOWN, visible } from '../../lib/format.ts'
import { pathOf } from '../../lib/location.ts'
import { Card, Figures, Page, Tabs } from '../../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { StepTopics } from '../pipelines/step-topics.tsx'
import { StepState, stepFigures, useSteps } from '../pipelines/steps.tsx'
import { ConnectorActions, ResetOffsets, RestartTask } from './actions.tsx'
import { Problems } from './problems.tsx'
import { runningTasks, StateBadge, shortName } from './states.tsx'
import { isVerifiable, Verification } from './verification.tsx'

type Props = { readonly connector: ConnectorView }

const TRACES_MAX = 20
const OFFSET_COLUMNS: readonly Column<ConnectorOffset>[] = [
  { title: 'Partition', kind: 'code', value: ({ partition }) => partition },
  { title: 'Offset', kind: 'code', value: ({ offset }) => offset },
]

function lastCommitOf({ tasks }: ConnectorView): Record<string, string> {
  const ages = tasks.flatMap(({ lastCommitAgeMs }) => lastCommitAgeMs ?? [])
  return ages.length === 0 ? {} : { 'Last commit': `${duration(Math.min(...ages))} ago` }
}

function captureFiguresOf({ figures }: ConnectorView): Record<string, string> {
  const { retainedWalBytes, snapshot } = figures ?? {}
  return {
    ...(snapshot && {
      Snapshot: `${countOf(snapshot.rows, 'row')}, ${snapshot.complete ? 'done' : 'running'}`,
    }),
    ...(retainedWalBytes !== undefined && { 'Retained WAL': bytes(retainedWalBytes) }),
  }
}

function SnapshotProgress({ connector: { figures } }: Props) {
  if (figures?.snapshot?.complete !== false) return null
  const { rows, tables, topic } = figures.snapshot
  return (
    <Notice tone="info" title="Snapshot">
      It has read {countOf(rows, 'row')}, and is at table {tables}, for topic {visible(topic)}. Changes follow
      when it is done.
    </Notice>
  )
}

function LastSkipped({ connector: { figures } }: Props) {
  if (figures?.lastSkippedMs === undefined) return null
  const time = localTime(figures.lastSkippedMs).slice(0, -4)
  return (
    <Notice
      tone="info"
      title={`It has skipped ${countOf(figures.skippedCount, 'record')}, the last at ${time}`}
    >
      {visible(figures.lastSkipped ?? '')}
    </Notice>
  )
}

function Tasks({ connector }: Props) {
  const { name, tasks } = connector
  const columns: Column<ConnectorView['tasks'][number]>[] = [
    { title: 'Task', width: 80, value: ({ id }) => id },
    { title: 'State', value: ({ state }) => state, cell: ({ state }) => <StateBadge state={state} /> },
    { title: 'Worker', kind: 'code', isOptional: true, value: ({ worker }) => worker },
    { title: 'Actions', kind: 'actions', width: 60, cell: ({ id }) => <RestartTask name={name} task={id} /> },
  ]
  return (
    <>
      <Problems name={name} title="Connector" unit={connector} />
      {tasks
        .filter(({ trace }) => trace !== null)
        .slice(0, TRACES_MAX)
        .map((task) => (
          <Problems key={task.id} name={name} title={`Task ${task.id}`} unit={task} />
        ))}
      <Card>
        <Table
          label="Tasks"
          rows={tasks}
          columns={columns}
          keyOf={({ id }) => id}
          empty={<Empty title="No tasks" />}
        />
      </Card>
    </>
  )
}

function Config({ connector: { config } }: Props) {
  return (
    <Card>
      <dl className="pairs connector-config">
        {Object.keys(config)
          .sort()
          .map((key) => (
            <div key={key}>
              <dt>{visible(key)}</dt>
              <dd>{visible(config[key] ?? '')}</dd>
            </div>
          ))}
      </dl>
    </Card>
  )
}

function Offsets({ connector: { name, state } }: Props) {
  const query = useApi('connector/offsets', { name })
  const tools = (
    <span className="end">
      {state === 'STOPPED' ? (
        <ResetOffsets name={name} />
      ) : (
        <span className="muted">Only a stopped connector's offsets can be reset.</span>
      )}
    </span>
  )
  return (
    <Card title="Committed offsets" tools={tools}>
      <Loaded query={query}>
        {(offsets) => (
          <Table
            label="Offsets"
            rows={offsets}
            columns={OFFSET_COLUMNS}
            keyOf={({ partition }) => partition}
            empty={<Empty title="No offsets" />}
          />
        )}
      </Loaded>
    </Card>
  )
}

export function ConnectorPage({ name, tab }: { readonly name: string; readonly tab: string }) {
  const query = useApi('connector', { name })
  const steps = useSteps()
  const id = `connector ${name}`
  return (
    <Page
      title={name}
      parent={{ title: 'Connectors', path: '/connectors' }}
      badges={query.data && <StepState state={query.data.overall} step={steps.get(id)} />}
      actions={query.data && <ConnectorActions connector={query.data} />}
    >
      <Loaded query={query}>
        {(connector) => (
          <>
            <SnapshotProgress connector={connector} />
            <LastSkipped connector={connector} />
            <Figures items={{ ...stepFigures(steps.get(id)), ...captureFiguresOf(connector) }} />
            <Figures
              items={{
                'Running tasks': runningTasks(connector),
                Type: visible(connector.type),
                Plugin: visible(shortName(connector.plugin).replace(/Connector$/, '')),
                Worker: visible(connector.worker) || UNKNOWN,
                ...lastCommitOf(connector),
              }}
            />
            <Tabs
              path={pathOf('connectors', name)}
              current={tab}
              tabs={[
                {
                  id: '',
                  title: 'Tasks',
                  content: (
                    <>
                      <Tasks connector={connector} />
                      <StepTopics id={id} steps={steps} />
                    </>
                  ),
                },
                { id: 'config', title: 'Config', content: <Config connector={connector} /> },
                { id: 'offsets', title: 'Offsets', content: <Offsets connector={connector} /> },
                ...(isVerifiable(connector)
                  ? [{ id: 'verification', title: 'Verification', content: <Verification name={name} /> }]
                  : []),
              ]}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}
