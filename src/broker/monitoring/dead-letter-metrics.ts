/** How close dead letters are to their topic's retention. No group may be reading them, so no lag would show it. */
import { isDeadLetterTopic } from '../../common/dead-letter-topic.ts'
import type { Scrape } from '../../runtime/metrics/metrics.ts'
import type { Partition } from '../partitions/partition.ts'
import { backlogOf } from './backlog.ts'
import { gauge } from './partition-metrics.ts'

const RETENTION = gauge(
  'sluice_dead_letters_retention_used_ratio',
  'How much of its retention, in time or size, the oldest record of a topic named dlq.*, *-dlt or *.DLT has used.',
)

/** `nowMs` is the calendar's time. */
export async function collectDeadLetters(
  scrape: Scrape,
  replicas: Iterable<Partition>,
  nowMs: number,
): Promise<void> {
  for (const replica of [...replicas].filter(({ topic }) => isDeadLetterTopic(topic))) {
    const { retentionPercent } = await backlogOf(replica, 0, nowMs)
    const labels = { topic: replica.topic, partition: String(replica.index) }
    if (retentionPercent >= 0) scrape.add(RETENTION, labels, retentionPercent / 100)
  }
}
