/** Finds dead letters that retention will delete before anyone has dealt with them. A letter may be the last copy of its record. */
import { describeLetterTopic, unsentRanges } from '../../admin-tools/dead-letters/letters.ts'
import { resendGroupOf } from '../../admin-tools/service-state.ts'
import { Client } from '../../client/index.ts'
import { type Cluster, surveyGroups } from '../../client/internal.ts'
import { isDeadLetterTopic } from '../../common/dead-letter-topic.ts'
import type { Findings } from '../../protocol/extensions/check-node.ts'

async function hasExpiringLetters(client: Client, topic: string): Promise<boolean> {
  const [described] = await client.admin.describeConfigs([{ type: 'topic', name: topic }])
  const configOf = (name: string): string => described?.configs[name]?.value ?? ''
  const isLimited = ['retention.ms', 'retention.bytes'].some((name) => configOf(name) !== '-1')
  if (!isLimited || !configOf('cleanup.policy').includes('delete')) return false
  return unsentRanges(await describeLetterTopic(client, topic)).some(({ start, end }) => start < end)
}

export async function checkDeadLetters(findings: Findings, cluster: Cluster): Promise<void> {
  const client = Client.untraced(cluster)
  const named = (await client.admin.listTopics()).filter(isDeadLetterTopic).sort()
  const expires = await Promise.all(named.map((topic) => hasExpiringLetters(client, topic)))
  const expiring = named.filter((_, index) => expires[index])
  if (expiring.length === 0) return

  // The lag of a group that reads the letters has its own alerts.
  const read = new Set(
    (await surveyGroups(cluster)).flatMap(({ groupId, partitions }) =>
      typeof partitions === 'string'
        ? []
        : partitions.map(({ topic }) => topic).filter((topic) => groupId !== resendGroupOf(topic)),
    ),
  )
  for (const topic of expiring.filter((one) => !read.has(one)))
    findings.warning(
      'dead-letters',
      `Retention will delete the dead letters of topic ${topic}, which no group reads.`,
      `Deal with them in time (sluice dlq list ${topic}), or keep them: sluice topic alter ${topic} --set retention.ms=-1 --set retention.bytes=-1`,
    )
}
