/** Joins what Connect, SQL and the session's samples know into one graph. */
import { sumOrNull } from '../../../admin-tools/partial-results.ts'
import { messageOf } from '../../../common/errors.ts'
import type { PipelineStep } from '../api/pipelines.ts'
import type { SqlOverview } from '../api/sql.ts'
import type { Connectors, LinkedConnector } from '../connect/connectors.ts'
import { connectorAttention, queryAttention } from '../monitoring/attention.ts'
import type { GroupSnapshot } from '../monitoring/groups.ts'
import type { History } from '../monitoring/history.ts'
import type { Session } from '../sessions/session.ts'
import type { SqlAccess } from '../sessions/sql-access.ts'
import { fetchOverview } from './query-problems.ts'
import type { Router } from './router.ts'
import { readCatalog } from './sql.ts'

interface Samples {
  readonly history: History
  readonly groups: ReadonlyMap<string, GroupSnapshot>
  readonly nowMs: number
}

/** A step with the topics that it writes. */
type Processor = PipelineStep & { readonly outputs: readonly string[] }

/** A worker reports its figures every ten seconds. */
const CURRENT_DELAY_MS = 20_000
const TOPIC_PREFIX = 'topic '
const topicId = (name: string): string => TOPIC_PREFIX + name

function groupFigures(
  groupId: string | null,
  { history, groups }: Samples,
): Pick<PipelineStep, 'groupId' | 'rate' | 'lag'> {
  const group = groups.get(groupId ?? '')
  return { groupId, rate: group ? history.groupRate(group.groupId) : null, lag: group?.lag ?? null }
}

/** The delay is measured on a change, so it stands still when the capture does. */
function delayOf({ figures, overall }: LinkedConnector, nowMs: number): PipelineStep['delayMs'] {
  const { delayMs: value, lastChangeMs = nowMs } = figures ?? {}
  if (value === undefined) return null
  const ageMs = Math.max(0, Math.round(nowMs - lastChangeMs))
  if (ageMs < CURRENT_DELAY_MS && ['RUNNING', 'WARNING'].includes(overall))
    return { status: 'current', value }
  return { status: 'stale', value, ageMs, reason: 'The capture has read no change since then.' }
}

/** A group keeps its offsets in a topic that the sink no longer reads, and falls behind there for ever. */
function sinkFigures(
  { groupId, usesTopic }: LinkedConnector,
  samples: Samples,
): ReturnType<typeof groupFigures> {
  const lags = [...(samples.groups.get(groupId)?.lagByTopic ?? [])]
  const current = lags.filter(([topic]) => usesTopic(topic)).map(([, lag]) => lag)
  return { ...groupFigures(groupId, samples), lag: current.length === 0 ? null : sumOrNull(current) }
}

function connectorStep(connector: LinkedConnector, samples: Samples): Processor {
  const { name, type, plugin, overall, figures, topics } = connector
  const isSink = type === 'sink'
  // A source has no group, so its rate is that of its topics.
  const ownFigures = isSink
    ? sinkFigures(connector, samples)
    : { groupId: null, lag: null, rate: sumOrNull(topics.map((topic) => samples.history.topicRate(topic))) }
  return {
    id: `connector ${name}`,
    kind: isSink ? 'sink' : 'source',
    name,
    detail: plugin.slice(plugin.lastIndexOf('.') + 1),
    state: overall,
    attention: connectorAttention(connector, samples.nowMs),
    ...ownFigures,
    delayMs: delayOf(connector, samples.nowMs),
    dropped: figures?.skippedCount ?? null,
    inputs: isSink ? topics.map(topicId) : [],
    outputs: isSink ? [] : topics,
  }
}

function querySteps({ sources, queries }: SqlOverview, samples: Samples): Processor[] {
  const topicsByName = new Map(sources.map(({ name, topic }) => [name, topic]))
  const topicsOf = (names: readonly string[] = []): string[] => [
    ...new Set(names.flatMap((name) => topicsByName.get(name) ?? [])),
  ]
  return queries
    .filter(({ queryType }) => queryType === 'PERSISTENT')
    .map((query) => ({
      id: `query ${query.id}`,
      kind: 'query',
      name: query.id,
      detail: '',
      state: query.state,
      attention: queryAttention(query, samples.nowMs),
      ...groupFigures(query.consumerGroupId ?? null, samples),
      delayMs: null,
      dropped: query.droppedCount ?? null,
      inputs: topicsOf(query.sources).map(topicId),
      outputs: topicsOf(query.sinks),
    }))
}

function topicSteps(
  processors: readonly Processor[],
  sources: SqlOverview['sources'],
  { history }: Samples,
): PipelineStep[] {
  const declared = Map.groupBy(sources, ({ topic }) => topic)
  const written = processors.flatMap(({ id, outputs }) => outputs.map((topic) => ({ id, topic })))
  const writers = Map.groupBy(written, ({ topic }) => topic)
  const read = processors.flatMap(({ inputs }) => inputs.map((id) => id.slice(TOPIC_PREFIX.length)))
  return [...new Set([...writers.keys(), ...read, ...declared.keys()])].map((name) => ({
    id: topicId(name),
    kind: 'topic',
    name,
    detail: (declared.get(name) ?? [])
      .map((source) => `${source.type.toLowerCase()} ${source.name}`)
      .join(', '),
    state: null,
    attention: null,
    rate: history.topicRate(name),
    lag: null,
    delayMs: null,
    dropped: null,
    groupId: null,
    inputs: (writers.get(name) ?? []).map(({ id }) => id),
  }))
}

export function addPipelinesRoute(
  router: Router,
  connectors: Connectors | null,
  sql: SqlAccess | null,
): void {
  const listConnectors = async (session: Session): Promise<LinkedConnector[] | undefined> => {
    if (connectors === null) return undefined
    if (await session.rights.hasOnCluster('DESCRIBE_CONFIGS'))
      return await connectors.listLinked(await router.maySeeRecords(session))
    throw new Error('You need DESCRIBE_CONFIGS on the cluster to see them.')
  }

  router.requiring('request')('pipelines', async ({ session }) => {
    const omissions: string[] = []
    const omitting = (what: string) => (error: unknown) =>
      void omissions.push(`${what} are missing. ${messageOf(error)}`)
    const { monitor, clock } = session
    const [linked = [], overview, groups] = await Promise.all([
      listConnectors(session).catch(omitting('Connectors')),
      sql && readCatalog(router, sql, session, fetchOverview).catch(omitting('Queries')),
      monitor.groups.get().catch(omitting('Lags')),
    ])

    const samples = {
      history: monitor.history,
      groups: new Map(groups?.map((group) => [group.groupId, group])),
      nowMs: clock.wallMs(),
    }
    const processors = [
      ...linked.map((connector) => connectorStep(connector, samples)),
      ...(overview ? querySteps(overview, samples) : []),
    ]
    const steps = processors.map(({ outputs: _, ...step }) => step)
    return { steps: [...steps, ...topicSteps(processors, overview?.sources ?? [], samples)], omissions }
  })
}
