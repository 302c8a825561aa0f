/** Creates the topics that connectors write. */
import { type Admin, ClientError, type NewTopic, type TopicDetails } from '../../../client/index.ts'

/** Returns the topic if it existed. Looking first spares a user without the CREATE right an error. */
export async function createIfMissing(admin: Admin, topic: NewTopic): Promise<TopicDetails | null> {
  try {
    return (await admin.describeTopics([topic.name]))[0] ?? null
  } catch (error) {
    if (!(error instanceof ClientError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
    await admin.createTopics([topic], { ifNotExists: true })
    return null
  }
}
