/** Topics. */
import { explainTopic } from '../../../client/internal.ts'
import { HttpError } from '../../common/http/errors.ts'
import { loadTopics } from '../monitoring/topics.ts'
import type { Router } from './router.ts'

export function addTopicRoutes(router: Router): void {
  router.add('topics', async ({ session }) => {
    const { topics } = await session.monitor.topics.get()
    return topics.map(({ partitions: _, ...summary }) => summary)
  })
  router.add('topic', async ({ session, admin, input }) => {
    // It throws the reason if the topic is missing or forbidden.
    await admin.describeTopics([input.topic])
    const [topic] = (await loadTopics(session.cluster, [input.topic])).topics
    if (topic === undefined) throw new HttpError(404, `Topic ${input.topic} does not exist.`)
    return topic
  })
  router.add('topic/chart', async ({ session, input }) =>
    session.monitor.history.topicThroughput(input.topic),
  )
  router.add('topic/explanation', ({ session, input }) => explainTopic(session.cluster, input.topic))

  router.add('topic/create', async ({ admin, input: { topic, partitions, replicationFactor, configs } }) => {
    await admin.createTopics([
      {
        name: topic,
        ...(partitions && { partitions }),
        ...(replicationFactor && { replicationFactor }),
        configs,
      },
    ])
  })
  router.add('topic/add-partitions', ({ admin, input }) => admin.createPartitions([input]))
  router.add('topic/delete', ({ admin, input }) => admin.deleteTopics([input.topic]))
}
