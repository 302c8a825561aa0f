/** The list of topics. */

import { Plus } from 'lucide-react'
import type { ListedTopic, RetentionView, TopicSummary } from '../../../api/views.ts'
import { lastKnown, useApi } from '../../lib/api.ts'
import { bytes, count, countOf, perSecond, retentionText } from '../../lib/format.ts'
import { SearchBox, useSearchFilter } from '../../ui/controls.tsx'
import { Action } from '../../ui/dialogs.tsx'
import { Badge, Card, Page } from '../../ui/layout.tsx'
import { Empty, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { InternalCheckbox, useShowsInternal } from '../internal.tsx'
import { NameLink } from '../links.tsx'
import { RecordCount } from '../records/account.tsx'
import { CreateTopic } from './topic-dialogs.tsx'

export function TopicHealth({
  topic: { offlineCount, unavailableCount, notWritableCount, underReplicatedCount },
}: {
  readonly topic: TopicSummary
}) {
  if (offlineCount > 0) return <Badge tone="bad">{count(offlineCount)} offline</Badge>
  if (unavailableCount > 0) return <Badge tone="bad">{count(unavailableCount)} unavailable</Badge>
  if (notWritableCount > 0) return <Badge tone="bad">{count(notWritableCount)} not writable</Badge>
  if (underReplicatedCount > 0)
    return <Badge tone="warning">{count(underReplicatedCount)} under-replicated</Badge>
  return <Badge tone="good">In sync</Badge>
}

type Row = ListedTopic & { readonly retention: RetentionView | undefined }

const COLUMNS: readonly Column<Row>[] = [
  { title: 'Name', value: ({ name }) => name, cell: ({ name }) => <NameLink page="topics" name={name} /> },
  {
    title: 'Replication',
    width: 180,
    isOptional: true,
    priority: 2,
    value: ({ offlineCount, unavailableCount, notWritableCount, underReplicatedCount }) =>
      -(offlineCount + unavailableCount + notWritableCount + underReplicatedCount),
    cell: (topic) => <TopicHealth topic={topic} />,
  },
  {
    title: 'Partitions',
    kind: 'number',
    width: 110,
    isOptional: true,
    value: ({ partitionCount }) => partitionCount,
  },
  {
    title: 'Replicas',
    kind: 'number',
    width: 100,
    isOptional: true,
    value: ({ replicationFactor }) => replicationFactor,
  },
  { title: 'Retention', width: 150, isOptional: true, value: ({ retention }) => retentionText(retention) },
  {
    title: 'Rate',
    kind: 'number',
    width: 90,
    isOptional: true,
    priority: 1,
    value: ({ rate }) => rate,
    cell: ({ rate }) => perSecond(rate),
  },
  {
    title: 'Records',
    kind: 'number',
    width: 150,
    isOptional: true,
    priority: 1,
    value: ({ recordCount }) => recordCount,
    cell: (topic) => <RecordCount topic={topic} isBrief />,
  },
  {
    title: 'Size',
    kind: 'number',
    width: 110,
    value: ({ sizeBytes }) => sizeBytes,
    cell: ({ sizeBytes }) => bytes(sizeBytes),
  },
]

export const TIERED_COLUMN: Column<Pick<TopicSummary, 'remoteBytes'>> = {
  title: 'Tiered',
  kind: 'number',
  width: 110,
  isOptional: true,
  value: ({ remoteBytes }) => remoteBytes,
  cell: ({ remoteBytes }) => bytes(remoteBytes),
}

export function TopicsPage() {
  const query = useApi('topics', {}, { refreshMs: 5_000 })
  const showsInternal = useShowsInternal()
  const matches = useSearchFilter()
  const retentions = useApi('topics/retention', {}, { refreshMs: 30_000 }).data
  const retentionsByName = new Map(retentions?.map((retention) => [retention.name, retention]))
  const rows = lastKnown(query)
    ?.filter(({ name, isInternal, service }) => (showsInternal || !(isInternal || service)) && matches(name))
    .map((topic) => ({ ...topic, retention: retentionsByName.get(topic.name) }))
  const hasTiered = rows?.some(({ remoteBytes }) => remoteBytes !== null)
  const tools = (
    <>
      <SearchBox label="Search topics" />
      <InternalCheckbox noun="topics" />
      <span className="muted end">{rows && countOf(rows.length, 'topic')}</span>
    </>
  )
  const empty = (
    <Empty title="No topics">
      <p>The cluster has none that you may see.</p>
    </Empty>
  )
  return (
    <Page
      title="Topics"
      actions={<Action label="Create topic" icon={Plus} variant="primary" dialog={<CreateTopic />} />}
    >
      <Card tools={tools}>
        <Loaded query={query}>
          {() => (
            <Table
              label="Topics"
              rows={rows ?? []}
              columns={hasTiered ? [...COLUMNS, TIERED_COLUMN] : COLUMNS}
              keyOf={({ name }) => name}
              empty={empty}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  )
}
