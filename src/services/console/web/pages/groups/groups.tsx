/** The list of groups. */

import type { ReactNode } from 'react'
import type { GroupSummary } from '../../../api/views.ts'
import { lastKnown, useApi } from '../../lib/api.ts'
import { count, countOf, duration, UNKNOWN } from '../../lib/format.ts'
import { SearchBox, useSearchFilter } from '../../ui/controls.tsx'
import { Badge, Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { InternalCheckbox, useShowsInternal } from '../internal.tsx'
import { NameLink } from '../links.tsx'

const STUCK_NAMES = { failing: 'Failing', stalled: 'Stalled', down: 'Down' }

export function GroupState({
  group: { state, stuck, pauses },
}: {
  readonly group: Pick<GroupSummary, 'state' | 'stuck' | 'pauses'>
}) {
  if (stuck)
    return <Badge tone={stuck.cause === 'failing' ? 'bad' : 'warning'}>{STUCK_NAMES[stuck.cause]}</Badge>
  if (pauses.length > 0) return <Badge tone="warning">Paused</Badge>
  return (
    <Badge tone={state === 'Stable' ? 'good' : ['Empty', 'Dead'].includes(state) ? undefined : 'warning'}>
      {state}
    </Badge>
  )
}

export function waitText(waitMs: number | null): string {
  if (waitMs === null) return UNKNOWN
  return waitMs < 1_000 ? '0 s' : duration(waitMs - (waitMs % 1_000))
}

export const WAIT_COLUMN: Column<{ readonly waitMs: number | null }> = {
  title: 'Oldest unread',
  kind: 'number',
  width: 130,
  value: ({ waitMs }) => waitMs,
  cell: ({ waitMs }) => waitText(waitMs),
}

function TotalLag({ group: { lag, unknownBecause } }: { readonly group: GroupSummary }) {
  if (unknownBecause === null) return count(lag)
  const reading =
    unknownBecause === 'denied'
      ? ({ status: 'denied', reason: 'You need DESCRIBE on the group.' } as const)
      : ({ status: 'failed', reason: "Its coordinator or a partition's leader did not respond." } as const)
  return (
    <Loaded query={reading} isInline>
      {() => null}
    </Loaded>
  )
}

export const GROUP_COLUMNS: readonly Column<GroupSummary>[] = [
  {
    title: 'Name',
    value: ({ groupId }) => groupId,
    cell: ({ groupId }) => <NameLink page="groups" name={groupId} />,
  },
  {
    title: 'State',
    width: 180,
    isOptional: true,
    value: ({ state }) => state,
    cell: (group) => <GroupState group={group} />,
  },
  { title: 'Type', width: 110, isOptional: true, value: ({ type }) => type },
  { title: 'Topics', isOptional: true, value: ({ topics }) => topics.join(', ') },
  { title: 'Members', kind: 'number', width: 110, isOptional: true, value: ({ memberCount }) => memberCount },
  {
    title: 'Total lag',
    kind: 'number',
    width: 150,
    value: ({ lag }) => lag,
    cell: (group) => <TotalLag group={group} />,
  },
  WAIT_COLUMN,
]

export function GroupTable({
  groups,
  empty,
}: {
  readonly groups: readonly GroupSummary[]
  readonly empty: ReactNode
}) {
  return (
    <Table
      label="Groups"
      rows={groups}
      columns={GROUP_COLUMNS}
      keyOf={({ groupId }) => groupId}
      empty={empty}
    />
  )
}

export function GroupsPage() {
  const query = useApi('groups', {})
  const matches = useSearchFilter()
  const showsInternal = useShowsInternal()
  const rows = lastKnown(query)?.filter(
    ({ groupId, topics, service }) => (showsInternal || service === null) && matches(groupId, ...topics),
  )
  const tools = (
    <>
      <SearchBox label="Search groups" />
      <InternalCheckbox noun="groups" />
      <span className="muted end">{rows && countOf(rows.length, 'group')}</span>
    </>
  )
  const empty = (
    <Empty title="No groups">
      <p>A group appears when its first consumer joins.</p>
    </Empty>
  )
  return (
    <Page title="Groups">
      <Card tools={tools}>
        <Loaded query={query}>{() => <GroupTable groups={rows ?? []} empty={empty} />}</Loaded>
      </Card>
    </Page>
  )
}
