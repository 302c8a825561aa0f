/** Topics. */
import { explainTopic } from '../../../client/admin/explain/partitions.ts'
import { HttpError } from '../../common/http/errors.ts'
import { loadTopics } from '../monitoring/topics.ts'
import type { Router } from './router.ts'

const INT32_MAX = 2 ** 31 - 1
const INT16_MAX = 2 ** 15 - 1

export function addTopicRoutes(router: Router): void {
  router.query('topics', 'List the topics', async ({ session }) => {
    const { topics } = await session.monitor.topics.get()
    return topics.map(({ partitions: _, ...summary }) => summary)
  })
  router.query('topic', 'Describe a topic', async ({ session, admin, input }) => {
    const name = input.name('topic')
    // It throws the reason if the topic is missing or forbidden.
    await admin.describeTopics([name])
    const [topic] = (await loadTopics(session.cluster, [name])).topics
    if (topic === undefined) throw new HttpError(404, `Topic ${name} does not exist.`)
    return topic
  })
  router.query('topic/chart', "Get a topic's recent throughput", async ({ session, input }) =>
    session.monitor.history.topicThroughput(input.name('topic')),
  )
  router.query('topic/explanation', "Explain a topic's replication and retention", ({ session, input }) =>
    explainTopic(session.cluster, input.name('topic')),
  )

  router.command('topic/create', 'Create a topic', async ({ admin, input }) => {
    const configs = input.object('configs')
    await admin.createTopics([
      {
        name: input.name('topic'),
        ...(input.has('partitions') && { partitions: input.integer('partitions', 1, INT32_MAX) }),
        ...(input.has('replicationFactor') && {
          replicationFactor: input.integer('replicationFactor', 1, INT16_MAX),
        }),
        configs: Object.fromEntries(Object.keys(configs.fields).map((name) => [name, configs.text(name)])),
      },
    ])
  })
  router.command('topic/add-partitions', "Raise a topic's number of partitions", ({ admin, input }) =>
    admin.createPartitions([{ topic: input.name('topic'), count: input.integer('count', 1, INT32_MAX) }]),
  )
  router.command('topic/delete', 'Delete a topic', ({ admin, input }) =>
    admin.deleteTopics([input.name('topic')]),
  )
}
