/** The page of one topic. */

import { Eraser, Plus, Send, Trash } from 'lucide-react'
import { useEffect, useRef } from 'react'
import type { PartitionView, TopicDetails, TopicView } from '../../../api/views.ts'
import { ApiError, flatten, type Query, useApi, useFeature } from '../../lib/api.ts'
import { bytes, count, retentionText } from '../../lib/format.ts'
import { pathOf, useParameter } from '../../lib/location.ts'
import { ChartCard } from '../../ui/chart.tsx'
import { Action } from '../../ui/dialogs.tsx'
import { Card, Figures, Meter, Page, type Tab, Tabs } from '../../ui/layout.tsx'
import { Empty, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { Replica, ReplicaLegend } from '../cluster/replicas.tsx'
import { Configs } from '../configs.tsx'
import { Findings, History } from '../explanation.tsx'
import { GroupTable } from '../groups/groups.tsx'
import { RecordCount } from '../records/account.tsx'
import { ProduceDialog } from '../records/produce.tsx'
import { Records } from '../records/records.tsx'
import { AddPartitions, DeleteTopic, EmptyTopic } from './topic-dialogs.tsx'
import { TopicSchemas } from './topic-schemas.tsx'
import { TIERED_COLUMN, TopicHealth } from './topics.tsx'

const MISSING_REFRESH_MS = 1_000

function partitionColumns({ partitions, remoteBytes }: TopicView): Column<PartitionView>[] {
  const largest = partitions.reduce((max, { sizeBytes }) => Math.max(max, sizeBytes ?? 0), 0)
  return [
    { title: 'Partition', width: 100, value: ({ partition }) => partition },
    {
      title: 'Brokers',
      value: ({ leader }) => leader,
      cell: (layout) =>
        layout.replicas.map((id) => <Replica key={id} layout={layout} broker={id} shows="broker" />),
    },
    { title: 'Start offset', kind: 'number', isOptional: true, value: ({ startOffset }) => startOffset },
    { title: 'End offset', kind: 'number', value: ({ endOffset }) => endOffset },
    {
      title: remoteBytes === null ? 'Size' : 'Local',
      kind: 'number',
      isOptional: true,
      value: ({ sizeBytes }) => sizeBytes,
      cell: ({ sizeBytes }) => <Meter share={(sizeBytes ?? 0) / largest}>{bytes(sizeBytes)}</Meter>,
    },
    ...(remoteBytes === null ? [] : [TIERED_COLUMN]),
  ]
}

function Partitions({ topic }: { readonly topic: TopicView }) {
  const chart = useApi('topic/chart', { topic: topic.name }).data
  const tools = (
    <>
      <ReplicaLegend />
      <Action
        label="Add partitions"
        icon={Plus}
        needs="topic:alter"
        on={topic.name}
        dialog={<AddPartitions topic={topic} />}
      />
    </>
  )
  return (
    <>
      {!topic.isInternal && <ChartCard title="Records per second" chart={chart} unit="rate" />}
      <Card title="Partitions" tools={tools}>
        <Table
          label="Partitions"
          rows={topic.partitions}
          columns={partitionColumns(topic)}
          keyOf={({ partition }) => partition}
          empty={null}
        />
      </Card>
    </>
  )
}

function Consumers({ topic }: { readonly topic: string }) {
  const query = useApi('groups', {})
  return (
    <Card>
      <Loaded query={query}>
        {(groups) => (
          <GroupTable
            groups={groups.filter(({ topics }) => topics.includes(topic))}
            empty={<Empty title="No group reads this topic" />}
          />
        )}
      </Loaded>
    </Card>
  )
}

function Diagnosis({ topic }: { readonly topic: string }) {
  const query = useApi('topic/explanation', { topic })
  return (
    <Loaded query={query}>
      {(explanation) => (
        <>
          <Findings findings={explanation.findings} />
          <History explanation={explanation} title="Leader and ISR changes" />
        </>
      )}
    </Loaded>
  )
}

function tabsOf(topic: TopicDetails, hasRegistry: boolean, canExplain: boolean): Tab[] {
  const { name } = topic
  return [
    { id: '', title: 'Records', content: <Records topic={topic} /> },
    ...(hasRegistry ? [{ id: 'schema', title: 'Schema', content: <TopicSchemas topic={name} /> }] : []),
    { id: 'partitions', title: 'Partitions', content: <Partitions topic={topic} /> },
    { id: 'groups', title: 'Groups', content: <Consumers topic={name} /> },
    { id: 'configs', title: 'Configs', content: <Configs type="topic" name={name} /> },
    ...(canExplain ? [{ id: 'diagnosis', title: 'Diagnosis', content: <Diagnosis topic={name} /> }] : []),
  ]
}

/** A live view outlasts the deletion of its topic, so that it can follow a new one of that name. */
function useTopic(name: string): Query<TopicDetails> {
  const query = useApi('topic', { topic: name })
  const [from] = useParameter('from')
  const last = useRef<{ readonly value: TopicDetails; readonly readMs: number }>(null)
  if (query.data !== undefined) last.current = { value: query.data, readMs: Date.now() }

  const { error, refetch } = query
  const isMissing = error instanceof ApiError && error.status === 404
  const awaited = isMissing && from === 'live' && last.current?.value.name === name ? last.current : null
  useEffect(() => {
    const timer = awaited === null ? undefined : setInterval(refetch, MISSING_REFRESH_MS)
    return () => clearInterval(timer)
  }, [awaited, refetch])
  if (awaited === null) return query

  const reason = `Topic ${name} has been deleted. The live view continues if it is created again.`
  return { ...query, status: 'stale', value: awaited.value, ageMs: Date.now() - awaited.readMs, reason }
}

export function TopicPage({ name, tab }: { readonly name: string; readonly tab: string }) {
  const query = useTopic(name)
  const retention = flatten(useApi('topic/retention', { topic: name }, { refreshMs: false }))
  const warnings = useApi('topic/warnings', { topic: name }, { refreshMs: false }).data
  const hasRegistry = useFeature('registry')
  const canExplain = useFeature('explain')
  // A broker deletes no records of a topic that is only compacted.
  const mayEmpty = retention.data?.cleanupPolicy.includes('delete') ?? retention.status !== 'loading'
  const actions = query.data && (
    <>
      <Action
        label="Produce"
        icon={Send}
        variant="primary"
        needs="topic:write"
        on={name}
        dialog={<ProduceDialog topic={query.data} />}
      />
      {mayEmpty && (
        <Action
          label="Empty topic"
          icon={Eraser}
          needs="topic:empty"
          on={name}
          dialog={<EmptyTopic topic={query.data} />}
        />
      )}
      <Action
        label="Delete topic"
        icon={Trash}
        needs="topic:delete"
        on={name}
        dialog={<DeleteTopic topic={query.data} />}
      />
    </>
  )
  return (
    <Page
      title={name}
      parent={{ title: 'Topics', path: '/topics' }}
      badges={query.data && <TopicHealth topic={query.data} />}
      actions={actions}
    >
      <Loaded query={query}>
        {(topic) => (
          <>
            {warnings?.map((warning) => (
              <Notice key={warning} tone="warning">
                {warning}
              </Notice>
            ))}
            <Figures
              items={{
                Records: <RecordCount topic={topic} />,
                ...(topic.remoteBytes === null
                  ? { Size: bytes(topic.sizeBytes) }
                  : { Local: bytes(topic.sizeBytes), Tiered: bytes(topic.remoteBytes) }),
                Partitions: count(topic.partitionCount),
                'Replication factor': count(topic.replicationFactor),
                Retention: (
                  <Loaded query={retention} isInline>
                    {retentionText}
                  </Loaded>
                ),
              }}
            />
            <Tabs path={pathOf('topics', name)} current={tab} tabs={tabsOf(topic, hasRegistry, canExplain)} />
          </>
        )}
      </Loaded>
    </Page>
  )
}
