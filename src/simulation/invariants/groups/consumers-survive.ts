/** A group consumer survives every fault. Only the deletion of a subscribed topic may end it. */
import type { History } from '../../history.ts'

export function consumersSurvive({ consumerSessions }: History): string[] {
  return consumerSessions.flatMap(({ reader, failure }) => {
    if (failure === null) return []
    const { code, message, isTopicGone } = failure
    return code === 'UNKNOWN_TOPIC_OR_PARTITION' && isTopicGone
      ? []
      : [`${reader} failed: ${code}, ${message}`]
  })
}
