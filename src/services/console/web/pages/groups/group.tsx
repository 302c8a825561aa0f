/** The page of one group. */

import { Pause, Play, RotateCcw, Search, SkipForward, Trash } from 'lucide-react'
import type { ReactNode } from 'react'
import type { Finding, GroupView, StreamsTask } from '../../../api/views.ts'
import { command, useApi, useFeature } from '../../lib/api.ts'
import { count, partitionName, UNKNOWN, visible } from '../../lib/format.ts'
import { navigate, pathOf } from '../../lib/location.ts'
import { ChartCard } from '../../ui/chart.tsx'
import { Action, ConfirmDialog } from '../../ui/dialogs.tsx'
import { Card, Figures, Meter, Page, type Tab, Tabs } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { Configs } from '../configs.tsx'
import { Findings, History } from '../explanation.tsx'
import { ServiceWarning } from '../internal.tsx'
import { NameLink } from '../links.tsx'
import { GroupState, WAIT_COLUMN, waitText } from './groups.tsx'
import { PauseGroup, PauseNotices, ResumeGroup } from './pause-group.tsx'
import { ResetOffsets } from './reset-offsets.tsx'
import { FindFailingRecord, SkipRecords } from './skip-records.tsx'

type Member = GroupView['members'][number]

function assignmentText({ assignment }: Member): string {
  const byTopic = [...Map.groupBy(assignment, ({ topic }) => topic)]
  return byTopic
    .map(([topic, partitions]) => `${topic}: ${partitions.map(({ partition }) => partition).join(', ')}`)
    .join('; ')
}

const MEMBER_COLUMNS: readonly Column<Member>[] = [
  { title: 'Client', value: ({ clientId }) => clientId },
  {
    title: 'Member or instance',
    kind: 'code',
    isOptional: true,
    value: ({ memberId, instanceId }) => instanceId ?? memberId,
  },
  { title: 'Host', kind: 'code', width: 170, isOptional: true, value: ({ host }) => host.replace(/^\//, '') },
  { title: 'Partitions', value: assignmentText },
]

function tasksText(tasks: readonly StreamsTask[] = []): string {
  return tasks.map(({ subtopologyId, partition }) => `${subtopologyId}_${partition}`).join(', ')
}

const TASK_COLUMNS: readonly Column<Member>[] = [
  { title: 'Active tasks', value: ({ activeTasks }) => tasksText(activeTasks) },
  { title: 'Standby tasks', isOptional: true, value: ({ standbyTasks }) => tasksText(standbyTasks) },
]

type Offset = GroupView['offsets'][number]

const COMMIT_COLUMNS: readonly Column<Offset>[] = [
  { title: 'Client', isOptional: true, value: ({ clientId }) => clientId },
  { title: 'Committed', kind: 'number', width: 140, isOptional: true, value: ({ offset }) => offset },
]

const SHARE_COLUMNS: readonly Column<Offset>[] = [
  { title: 'Start offset', kind: 'number', width: 140, isOptional: true, value: ({ offset }) => offset },
]

function Offsets({
  group: { groupId, type, offsets },
  canExplain,
}: {
  readonly group: GroupView
  readonly canExplain: boolean
}) {
  const chart = useApi('group/chart', { group: groupId }).data
  const highest = offsets.reduce((max, { lag }) => Math.max(max, lag ?? 0), 0)
  const columns: Column<Offset>[] = [
    {
      title: 'Topic',
      value: ({ topic }) => topic,
      cell: ({ topic }) => <NameLink page="topics" name={topic} />,
    },
    { title: 'Partition', kind: 'number', width: 90, value: ({ partition }) => partition },
    ...(type === 'share' ? SHARE_COLUMNS : COMMIT_COLUMNS),
    {
      title: 'End offset',
      kind: 'number',
      width: 140,
      isOptional: true,
      value: ({ endOffset }) => endOffset,
    },
    {
      title: 'Lag',
      kind: 'number',
      value: ({ lag }) => lag,
      cell: ({ lag }) => <Meter share={(lag ?? 0) / highest}>{count(lag)}</Meter>,
    },
    WAIT_COLUMN,
  ]
  return (
    <>
      {canExplain && <Diagnosis group={groupId} />}
      <ChartCard title="Lag over time" chart={chart} unit="records" />
      <Card title="Lag by partition">
        <Table
          label="Offsets"
          rows={offsets}
          columns={columns}
          keyOf={partitionName}
          empty={<Empty title={type === 'share' ? 'No start offsets' : 'No committed offsets'} />}
        />
      </Card>
    </>
  )
}

function Diagnosis({ group }: { readonly group: string }) {
  const findings = useApi('group/explanation', { group }).data?.findings ?? []
  const skipAction = ({ topic, partition, offset, canIsolate }: Finding): ReactNode => {
    if (topic === null || partition === null || offset === undefined) return null
    const place = { group, topic, partition }
    const guard = { needs: 'group:reset', on: group } as const
    if (canIsolate)
      return (
        <Action label="Find the record" icon={Search} {...guard} dialog={<FindFailingRecord {...place} />} />
      )
    const known = canIsolate === undefined ? offset : undefined
    const label = known === undefined ? 'Skip a record' : `Skip offset ${known}`
    return (
      <Action
        label={label}
        icon={SkipForward}
        {...guard}
        dialog={<SkipRecords {...place} offset={known} />}
      />
    )
  }
  return findings.length === 0 ? null : <Findings findings={findings} actionOf={skipAction} />
}

function Rebalances({ group }: { readonly group: string }) {
  const query = useApi('group/explanation', { group })
  return (
    <Loaded query={query}>
      {(explanation) => <History explanation={explanation} title="Rebalance history" />}
    </Loaded>
  )
}

function tabsOf(group: GroupView, canExplain: boolean): Tab[] {
  const members = (
    <Card>
      <Table
        label="Members"
        rows={group.members}
        columns={group.type === 'streams' ? [...MEMBER_COLUMNS, ...TASK_COLUMNS] : MEMBER_COLUMNS}
        keyOf={({ memberId }) => memberId}
        empty={<Empty title="No members" />}
      />
    </Card>
  )
  return [
    { id: '', title: 'Lag', content: <Offsets group={group} canExplain={canExplain} /> },
    { id: 'members', title: 'Members', content: members },
    ...(canExplain
      ? [{ id: 'rebalances', title: 'Rebalances', content: <Rebalances group={group.groupId} /> }]
      : []),
    { id: 'configs', title: 'Configs', content: <Configs type="group" name={group.groupId} /> },
  ]
}

function DeleteGroup({ group: { groupId: name, type, service } }: { readonly group: GroupView }) {
  const losses = useApi('group/losses', { group: name }, { refreshMs: false })
  const remove = async (): Promise<string> => {
    await command('group/delete', { group: name })
    navigate('/groups')
    return `Deleted group ${name}`
  }
  return (
    <ConfirmDialog
      title={`Delete group ${name}?`}
      submitLabel="Delete"
      typedName={service === null ? undefined : name}
      losses={losses}
      warning={<ServiceWarning service={service} />}
      onSubmit={remove}
    >
      {type === 'share'
        ? 'Its start offsets and delivery counts are lost, so its next member starts as share.auto.offset.reset says.'
        : 'Its committed offsets are lost, so its next consumer starts as auto.offset.reset says.'}
    </ConfirmDialog>
  )
}

export function GroupPage({ name, tab }: { readonly name: string; readonly tab: string }) {
  const query = useApi('group', { group: name })
  const canExplain = useFeature('explain')
  const actions = query.data && (
    <>
      {query.data.pauses.length > 0 && (
        <Action
          label="Resume"
          icon={Play}
          needs="group:reset"
          on={name}
          dialog={<ResumeGroup group={query.data} />}
        />
      )}
      {query.data.pauses.every(({ topic }) => topic !== null) && (
        <Action
          label="Pause"
          icon={Pause}
          needs="group:reset"
          on={name}
          dialog={<PauseGroup group={query.data} />}
        />
      )}
      <Action
        label="Reset offsets"
        icon={RotateCcw}
        variant="primary"
        needs="group:reset"
        on={name}
        dialog={<ResetOffsets groupId={name} />}
      />
      <Action
        label="Delete group"
        icon={Trash}
        needs="group:delete"
        on={name}
        dialog={<DeleteGroup group={query.data} />}
      />
    </>
  )
  return (
    <Page
      title={name}
      parent={{ title: 'Groups', path: '/groups' }}
      badges={query.data && <GroupState group={query.data} />}
      actions={actions}
    >
      <Loaded query={query}>
        {(group) => (
          <>
            <PauseNotices group={group} />
            <Figures
              items={{
                'Total lag': count(group.lag),
                'Oldest unread': waitText(group.waitMs),
                Members: count(group.members.length),
                Protocol: group.type,
                Assignor: visible(group.assignor) || UNKNOWN,
                Coordinator: `Broker ${group.coordinator}`,
              }}
            />
            <Tabs
              path={pathOf('groups', name)}
              current={tab}
              tabs={tabsOf(group, canExplain && group.type !== 'share')}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}
