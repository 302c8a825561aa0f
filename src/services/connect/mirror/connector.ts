/**
 * The source connector of one flow. Its instance keeps topics, configs, ACLs and group offsets in sync, and its tasks copy records.
 *
 * It gets the flow from the process and not from its properties, so that no credential reaches the config topic.
 */

import { abortable } from '../../../client/internal.ts'
import { replicationFactorMax } from '../../../common/hosts.ts'
import { Resources } from '../../../common/resources.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { ensureCompactedTopic } from '../../common/compacted-topic.ts'
import type { ServiceWorld } from '../../common/world.ts'
import {
  type ConnectorContext,
  type ConnectorInstance,
  defineConfig,
  defineSource,
  isRetriable,
  type PluginContext,
  RetriableError,
  type SourceConnector,
  type SourceTask,
  type SourceTaskContext,
} from '../api/index.ts'
import { createIfMissing } from '../runtime/topic-creator.ts'
import { syncAcls } from './acls.ts'
import { type Flow, namesOf, STATE_REPLICAS } from './flow-config.ts'
import { GroupSync } from './groups.ts'
import { type Link, openClient, retriableIfTopicChanged } from './link.ts'
import { partitionsOf } from './partitions.ts'
import { MirrorTask } from './task.ts'
import { syncConfigs } from './topic-configs.ts'
import {
  type CopiedTopic,
  createCopies,
  foreignProblem,
  isCopied,
  ORIGIN_TOPIC,
  recordOrigins,
  reportTo,
  selectTopics,
  surplusPartitionProblems,
} from './topics.ts'

const PAGE_SEGMENT_BYTES = 64 * 1024 * 1024

/** Opens the source for `start`, and closes it if that fails. */
async function withLink<Started>(
  flow: Flow,
  world: ServiceWorld,
  context: PluginContext,
  start: (link: Link, stop: () => Promise<void>) => Promise<Started>,
): Promise<Started> {
  const resources = new Resources()
  const source = openClient(world, flow.source.connection, resources)
  const link = { flow, source, target: context.client, clock: world.clock }
  try {
    return await abortable(
      start(link, () => resources.close()),
      context.signal,
    )
  } catch (error) {
    await resources.close()
    return retriableIfTopicChanged(error)
  }
}

async function createStateTopics({ flow, target }: Link, { log }: ConnectorContext): Promise<void> {
  const { checkpointTopic, pageTopic } = namesOf(flow)
  for (const name of [ORIGIN_TOPIC, checkpointTopic])
    await ensureCompactedTopic(target, { name, replicationFactor: STATE_REPLICAS }, log)
  const { brokers } = await target.admin.describeCluster()
  const configs = {
    'cleanup.policy': 'delete',
    'retention.ms': -1,
    'retention.bytes': flow.config['offset.map.retention.bytes'],
    'segment.bytes': PAGE_SEGMENT_BYTES,
    // Only the size limits this topic, so weekly segments would pile up.
    'segment.ms': Number.MAX_SAFE_INTEGER,
  }
  await createIfMissing(target.admin, {
    name: pageTopic,
    partitions: 1,
    replicationFactor: Math.min(STATE_REPLICAS, replicationFactorMax(brokers)),
    configs,
  })
  await target.admin.alterConfigs([{ type: 'topic', name: pageTopic, set: configs }])
}

/** Returns a function that runs `work`, and logs each of its problems when it first appears. */
function reporting(
  { log }: ConnectorContext,
  work: (problems: string[]) => Promise<void>,
): () => Promise<void> {
  let known = new Set<string>()
  return async () => {
    const problems: string[] = []
    await work(problems)
    for (const problem of problems) if (!known.has(problem)) log.warn(problem)
    known = new Set(problems)
  }
}

async function repeat(
  { signal, log, fail, clock }: ConnectorContext,
  seconds: number,
  round: () => Promise<void>,
): Promise<void> {
  while (!signal.aborted) {
    await pause(clock, seconds * 1_000, signal)
    if (signal.aborted) return
    await abortable(round().catch(retriableIfTopicChanged), signal).catch((error: Error) => {
      if (signal.aborted) return
      if (isRetriable(error)) log.warn(`Retrying in ${seconds} s: ${error.message}`)
      else fail(error)
    })
  }
}

/** Tasks restart when this changes. */
const assignmentOf = (topics: readonly CopiedTopic[]): string =>
  topics
    .map(
      ({ name, source, target, isForeign }) =>
        `${name}:${source.partitionCount}:${source.id}:${isForeign ? '' : target.id}`,
    )
    .join()

async function startInstance(
  link: Link,
  context: ConnectorContext,
  stop: () => Promise<void>,
): Promise<ConnectorInstance> {
  const { config } = link.flow
  const producer = link.target.producer()
  let topics: CopiedTopic[] = []
  const refresh = reporting(context, async (problems) => {
    let selected = (await selectTopics(link)).topics
    if (!selected.every(isCopied)) {
      await createCopies(link, selected, problems)
      selected = (await selectTopics(link)).topics
    }
    // Of two mirrors that start in opposite directions, at least one sees the other's origins when it looks again.
    if (await recordOrigins(producer, selected.filter(isCopied))) selected = (await selectTopics(link)).topics

    // Tasks also get the foreign topics, which they report as halted.
    const ready = selected.filter(isCopied).filter(({ hasOrigin, isForeign }) => hasOrigin || isForeign)
    const own = ready.filter(({ isForeign }) => !isForeign)
    problems.push(...surplusPartitionProblems(own))
    await syncConfigs(link, own, problems)
    await syncAcls(link, own).catch(reportTo(problems, 'Cannot copy the ACLs'))
    for (const topic of selected)
      if (topic.isForeign && !isCopied(topic))
        problems.push(`Not copying ${topic.name}: ${foreignProblem(topic)}`)
    if (ready.length === 0) problems.push('No topic of the source is selected yet')

    if (assignmentOf(ready) === assignmentOf(topics)) return
    topics = ready
    context.log.info(`Copying ${partitionsOf(topics).length} partitions of ${topics.length} topics`)
    context.requestTaskReconfiguration()
  })

  await createStateTopics(link, context)
  await refresh()
  void repeat(context, config['refresh.topics.interval.seconds'], refresh)
  if (config['sync.group.offsets.enabled']) {
    const groups = new GroupSync(link, context)
    const sync = reporting(context, (problems) => groups.run(partitionsOf(topics), problems))
    void repeat(context, config['sync.group.offsets.interval.seconds'], sync)
  }

  return {
    taskConfigs(tasksMax) {
      const count = Math.min(tasksMax, partitionsOf(topics).length)
      return Array(count).fill({ 'task.count': String(count), 'task.topics': assignmentOf(topics) })
    },
    stop,
  }
}

async function startTask(
  link: Link,
  context: SourceTaskContext,
  stop: () => Promise<void>,
): Promise<SourceTask> {
  const found = new Map(
    (await selectTopics(link)).topics.filter(isCopied).map((topic) => [topic.name, topic]),
  )
  const topics = (context.properties['task.topics'] ?? '').split(',').map((text) => {
    const [name = '', count] = text.split(':')
    const topic = found.get(name)
    const assigned = topic && { ...topic, source: { ...topic.source, partitionCount: Number(count) } }
    if (assigned === undefined || assignmentOf([assigned]) !== text)
      throw new RetriableError(`Topic ${name} has changed, or the mirror's processes have different configs`)
    return assigned
  })
  const own = partitionsOf(topics).filter(
    (_, index) => index % Number(context.properties['task.count']) === context.taskId,
  )
  return Object.assign(await MirrorTask.start(link, context, own), { stop })
}

export function mirrorConnector(flow: Flow, world: ServiceWorld): SourceConnector {
  return defineSource({
    name: 'Mirror',
    config: defineConfig({}),
    usesRawBytes: true,
    supportsExactlyOnce: () => true,
    start: (_config, context) =>
      withLink(flow, world, context, (link, stop) => startInstance(link, context, stop)),
    startTask: (_config, context) =>
      withLink(flow, world, context, (link, stop) => startTask(link, context, stop)),
  })
}
