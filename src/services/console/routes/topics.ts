/** Topics. */
import { explainTopic } from '../../../client/internal.ts'
import { HttpError } from '../../common/http/errors.ts'
import { loadTopics } from '../monitoring/topics.ts'
import type { AddEndpoint } from './router.ts'

export function addTopicRoutes(add: AddEndpoint): void {
  add('topics', async ({ session }) => {
    const { topics } = await session.monitor.topics.get()
    return topics.map(({ partitions: _, ...summary }) => summary)
  })
  add('topic', async ({ session, admin, input }) => {
    // It throws the reason if the topic is missing or forbidden.
    await admin.describeTopics([input.topic])
    const [topic] = (await loadTopics(session.cluster, [input.topic])).topics
    if (topic === undefined) throw new HttpError(404, `Topic ${input.topic} does not exist.`)
    return topic
  })
  add('topic/chart', async ({ session, input }) => session.monitor.history.topicThroughput(input.topic))
  add('topic/explanation', ({ session, input }) => explainTopic(session.cluster, input.topic))

  add('topic/create', async ({ admin, input: { topic, partitions, replicationFactor, configs } }) => {
    await admin.createTopics([
      {
        name: topic,
        ...(partitions && { partitions }),
        ...(replicationFactor && { replicationFactor }),
        configs,
      },
    ])
  })
  add('topic/add-partitions', ({ admin, input }) => admin.createPartitions([input]))
  add('topic/delete', ({ admin, input }) => admin.deleteTopics([input.topic]))
}
