/** Topics. */

import { withCounter } from '../../../admin-tools/impact/record-counter.ts'
import { succeeded } from '../../../admin-tools/partial-results.ts'
import { findLikelyToReturn, watchForReturn } from '../../../admin-tools/topics/auto-creation.ts'
import {
  createTopic,
  describeGrowth,
  emptyTopic,
  planDeletion,
  planEmptying,
} from '../../../admin-tools/topics/changes.ts'
import type { ResourceConfigs } from '../../../client/index.ts'
import { type Admin, explainTopic, fetchRestartWarnings, ONCE } from '../../../client/internal.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { InputOf } from '../api/endpoints.ts'
import type { RetentionView } from '../api/views.ts'
import { attempt } from '../errors.ts'
import { loadTopics } from '../monitoring/topics.ts'
import type { MaskRule } from '../records/masks.ts'
import type { AddEndpoint, Call } from './router.ts'
import { editIfUnchanged } from './submissions.ts'

const CONFIGS_PER_REQUEST = 500

function retentionOf(described: ResourceConfigs | undefined): RetentionView {
  const read = (config: string): string => described?.configs[config]?.value ?? '-1'
  return {
    cleanupPolicy: read('cleanup.policy'),
    ms: Number(read('retention.ms')),
    bytes: Number(read('retention.bytes')),
  }
}

async function fetchTopicId(admin: Admin, topic: string): Promise<string> {
  return (await admin.describeTopics([topic]))[0]?.topicId ?? ''
}

/** Refuses a topic that was created again under the name that the form shows. */
function ifSameTopic<Result>(
  { admin, input: { topic, seen } }: Call<InputOf<'topic/delete'>>,
  write: () => Promise<Result>,
): Promise<Result> {
  return editIfUnchanged({ object: `Topic ${topic}`, seen, read: () => fetchTopicId(admin, topic), write })
}

export function addTopicRoutes(add: AddEndpoint, masks: readonly MaskRule[]): void {
  add('topics', async ({ session }) => {
    const { topics } = await session.monitor.topics.get()
    const { history } = session.monitor
    return topics.map(({ partitions: _, ...summary }) => ({
      ...summary,
      rate: history.topicRate(summary.name),
    }))
  })
  add('topics/retention', async ({ session, admin }) => {
    const { topics } = await session.monitor.topics.get()
    const resources = topics.map(({ name }) => ({ type: 'topic' as const, name }))
    const retentions = []
    // A topic has dozens of configs, so one response for all would hold much memory.
    for (let start = 0; start < resources.length; start += CONFIGS_PER_REQUEST) {
      const described = await succeeded(
        admin.describeConfigs(resources.slice(start, start + CONFIGS_PER_REQUEST), ONCE),
      )
      retentions.push(...described.map((one) => ({ name: one.name, ...retentionOf(one) })))
    }
    return retentions
  })
  add('topic', async ({ session, admin, input }) => {
    // It throws the reason if the topic is missing or forbidden.
    await admin.describeTopics([input.topic])
    const [topic] = (await loadTopics(session.cluster, [input.topic])).topics
    if (topic === undefined) throw new HttpError(404, `Topic ${input.topic} does not exist.`)
    return { ...topic, isMasked: masks.some(({ covers }) => covers(topic.name)) }
  })
  add('topic/retention', ({ admin, input }) =>
    attempt(admin.describeConfigs([{ type: 'topic', name: input.topic }]).then(([one]) => retentionOf(one))),
  )
  add('topic/warnings', ({ session, input }) =>
    fetchRestartWarnings(session.cluster, [{ name: input.topic }]),
  )
  add('topic/chart', async ({ session, input }) => session.monitor.history.topicThroughput(input.topic))
  add('topic/explanation', ({ session, input }) => explainTopic(session.cluster, input.topic))

  add('topic/create', async ({ session, input: { topic, ...layout } }) => {
    await createTopic(session.cluster, { name: topic, ...layout })
  })
  add('topic/growth-plan', ({ session, input }) =>
    withCounter(session.cluster, (counter) => describeGrowth(counter, input.topic)),
  )
  add('topic/add-partitions', ({ admin, input }) => admin.createPartitions([input]))
  add('topic/losses', async ({ session: { cluster }, admin, input: { topic, deletes } }) => {
    const topicId = await fetchTopicId(admin, topic)
    if (!deletes) return { topicId, ...(await planEmptying(cluster, topic)) }
    return { topicId, ends: null, losses: (await planDeletion(cluster, [topic])).losses }
  })
  add('topic/empty', (call) =>
    ifSameTopic(call, async () => ({
      count: await emptyTopic(call.session.cluster, call.input.topic, call.input.ends),
    })),
  )
  add('topic/delete', async (call) => {
    const { cluster } = call.session
    const topics = [call.input.topic]
    const inUse = await withCounter(cluster, (counter) => findLikelyToReturn(counter, topics))
    await ifSameTopic(call, () => call.admin.deleteTopics(topics))
    return { warnings: await watchForReturn(cluster, inUse) }
  })
}
