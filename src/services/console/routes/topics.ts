/** Topics. */

import { describeTopicDeletion } from '../../../admin-tools/impact/losses.ts'
import { orUnknown, withCounter } from '../../../admin-tools/impact/record-counter.ts'
import { succeeded, sum } from '../../../admin-tools/partial-results.ts'
import { ClientError, type PartitionOffset, type ResourceConfigs } from '../../../client/index.ts'
import { Admin, explainTopic, fetchRestartWarnings, ONCE } from '../../../client/internal.ts'
import { withoutUnits } from '../../../common/config/units.ts'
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

async function fetchEnds(admin: Admin, topic: string): Promise<PartitionOffset[]> {
  const ends = await admin.listOffsets([topic], 'latest', { includeDelayed: true })
  return ends.map(({ partition, offset }) => ({ topic, partition, offset }))
}

/** Refuses a topic that was created again under the name that the form shows. */
function ifSameTopic<Result>(
  { admin, input: { topic, seen } }: Call<InputOf<'topic/delete'>>,
  write: () => Promise<Result>,
): Promise<Result> {
  return editIfUnchanged({ object: `Topic ${topic}`, seen, read: () => fetchTopicId(admin, topic), write })
}

/** Deletes only the records that the preview has counted, and returns how many have arrived since. */
async function emptyTopic({ admin, input }: Call<InputOf<'topic/empty'>>): Promise<{ count: number }> {
  const { topic } = input
  const ends = await fetchEnds(admin, topic)
  const counted = input.ends?.map((end) => ({ ...end, topic })) ?? ends
  await admin.deleteRecords(counted).catch((error: unknown) => {
    if (!(error instanceof ClientError && error.code === 'POLICY_VIOLATION')) throw error
    throw new HttpError(400, `Topic ${topic} cannot be emptied unless its cleanup.policy includes delete.`)
  })
  return { count: sum(ends.map(({ offset }) => offset)) - sum(counted.map(({ offset }) => offset)) }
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

  add('topic/create', async ({ admin, input: { topic, partitions, replicationFactor, configs } }) => {
    await admin.createTopics([
      {
        name: topic,
        ...(partitions && { partitions }),
        ...(replicationFactor && { replicationFactor }),
        configs: withoutUnits(configs),
      },
    ])
  })
  add('topic/add-partitions', ({ admin, input }) => admin.createPartitions([input]))
  add('topic/losses', async ({ session: { cluster }, admin, input: { topic } }) => {
    // The count comes last, so that it includes every record before the ends.
    const topicId = await fetchTopicId(admin, topic)
    return withCounter(cluster, async (counter) => {
      const ends = await orUnknown(cluster, fetchEnds(new Admin(counter.cluster), topic))
      return { topicId, ends, losses: await describeTopicDeletion(counter, [topic]) }
    })
  })
  add('topic/empty', (call) => ifSameTopic(call, () => emptyTopic(call)))
  add('topic/delete', (call) => ifSameTopic(call, () => call.admin.deleteTopics([call.input.topic])))
}
