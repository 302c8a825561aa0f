/** Topics. */

import { describeTopicDeletion } from '../../../admin-tools/impact/losses.ts'
import { withCounter } from '../../../admin-tools/impact/record-counter.ts'
import { succeeded } from '../../../admin-tools/partial-results.ts'
import { type Admin, ClientError, type ResourceConfigs } from '../../../client/index.ts'
import { explainTopic, fetchRestartWarnings, ONCE } from '../../../client/internal.ts'
import { withoutUnits } from '../../../common/config/units.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { RetentionView } from '../api/views.ts'
import { attempt } from '../errors.ts'
import { loadTopics } from '../monitoring/topics.ts'
import type { MaskRule } from '../records/masks.ts'
import type { AddEndpoint } from './router.ts'

const CONFIGS_PER_REQUEST = 500

function retentionOf(described: ResourceConfigs | undefined): RetentionView {
  const read = (config: string): string => described?.configs[config]?.value ?? '-1'
  return {
    cleanupPolicy: read('cleanup.policy'),
    ms: Number(read('retention.ms')),
    bytes: Number(read('retention.bytes')),
  }
}

async function emptyTopic(admin: Admin, topic: string): Promise<void> {
  const ends = await admin.listOffsets([topic], 'latest', { includeDelayed: true })
  await admin
    .deleteRecords(ends.map(({ partition, offset }) => ({ topic, partition, offset })))
    .catch((error: unknown) => {
      if (!(error instanceof ClientError && error.code === 'POLICY_VIOLATION')) throw error
      throw new HttpError(400, `Topic ${topic} cannot be emptied unless its cleanup.policy includes delete.`)
    })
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
  add('topic/losses', ({ session, input }) =>
    withCounter(session.cluster, (counter) => describeTopicDeletion(counter, [input.topic])),
  )
  add('topic/empty', ({ admin, input }) => emptyTopic(admin, input.topic))
  add('topic/delete', ({ admin, input }) => admin.deleteTopics([input.topic]))
}
