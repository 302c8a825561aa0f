/**
 * Waits until every broker has applied a change of topics. Kafka's controller responds before they have, so another
 * client could find a new topic unknown.
 */
import { errorCode } from '../../protocol/errors.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { ClientError } from '../client-error.ts'
import type { Cluster, TopicMetadata } from '../cluster.ts'

/**
 * Returns false if brokers responded, and none had applied the change within `timeoutMs`. Brokers that cannot be reached
 * and topics that the client may not describe are skipped. A deleted topic has no partitions.
 */
export async function awaitPropagation(
  cluster: Cluster,
  names: readonly string[],
  isApplied: (topic: TopicMetadata) => boolean,
  timeoutMs: number,
): Promise<boolean> {
  const body = { topics: names.map((name) => ({ name })), allowAutoTopicCreation: false }
  const isSettled = (topic: TopicMetadata): boolean =>
    topic.errorCode === errorCode.TOPIC_AUTHORIZATION_FAILED || isApplied(topic)
  const verdicts = new Set<boolean>()
  let isWaiting = true

  const poll = async (nodeId: number): Promise<void> => {
    try {
      for (let failures = 1; isWaiting; failures++) {
        const hasApplied = (await cluster.request(nodeId, metadata, body)).topics.every(isSettled)
        verdicts.add(hasApplied)
        if (hasApplied) return
        await cluster.pause(cluster.retryDelayMs(failures))
      }
    } catch (error) {
      // The change itself has succeeded, so a broker's failure is not the caller's.
      if (!(error instanceof ClientError)) throw error
    }
  }

  // A frozen broker would hold its request until the request timeout.
  const { promise: expired, resolve } = Promise.withResolvers<void>()
  const timer = cluster.world.clock.schedule(timeoutMs, resolve)
  try {
    await Promise.race([expired, Promise.all(cluster.nodes.map(({ nodeId }) => poll(nodeId)))])
  } finally {
    isWaiting = false
    timer.cancel()
  }
  return verdicts.has(true) || verdicts.size === 0
}
