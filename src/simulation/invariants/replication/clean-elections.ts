/**
 * A new leader comes from the ISR or the eligible leader replicas (KIP-966), and no fenced broker is in the
 * ISR.
 *
 * A partition without a leader is exempt, because it keeps its last ISR.
 */
import type { MetadataImage, PartitionImage } from '../../../coordination/metadata/image/image.ts'
import type { History } from '../../history.ts'

/** Half of `restarted.leader.wait.ms`, because the observer may see an election late. */
const WAIT_MS_MIN = 2_500

export function cleanElections({ metadataStates }: History): string[] {
  const electedMs = new Map<string, number>()
  /** The incarnations that have been in an ISR with another replica, and so are no candidates. */
  const caughtUp = new Set<string>()
  return metadataStates.flatMap(({ image, endOffset, seenMs }, index) => {
    const before = metadataStates[index - 1]?.image
    return partitionsOf(image).flatMap(([place, partition, topicId, number]) => {
      const was = before?.topics.get(topicId)?.partitions.get(number)
      if (was === partition && before?.brokers === image.brokers) return []
      const incarnationOf = (node: number): string => `${place} ${node} ${image.brokers.get(node)?.epoch}`
      const isCandidate = !caughtUp.has(incarnationOf(was?.leader ?? -1))
      const hasWaited = isCandidate && seenMs - (electedMs.get(place) ?? seenMs) >= WAIT_MS_MIN
      if (was !== undefined && partition.isr.length > 1)
        for (const node of partition.isr) caughtUp.add(incarnationOf(node))
      if (partition.leaderEpoch !== was?.leaderEpoch) electedMs.set(place, seenMs)
      const wrong = unclean(image, partition, was, hasWaited)
      return wrong === null ? [] : [`${place} at metadata offset ${endOffset - 1}: ${wrong}`]
    })
  })
}

function* partitions(image: MetadataImage): Generator<readonly [string, PartitionImage, string, number]> {
  for (const topic of image.topics.values())
    for (const [number, partition] of topic.partitions)
      yield [`${topic.name}-${number}`, partition, topic.id, number]
}

const partitionsOf = (image: MetadataImage) => [...partitions(image)]

function unclean(
  image: MetadataImage,
  now: PartitionImage,
  was: PartitionImage | undefined,
  hasWaited: boolean,
): string | null {
  const { leader, isr } = now
  if (leader < 0) return null
  const fenced = isr.filter((node) => image.brokers.get(node)?.fenced !== false)
  if (fenced.length > 0) return `ISR ${isr.join(', ')} contains fenced brokers ${fenced.join(', ')}`
  if (!isr.includes(leader)) return `leader ${leader} is not in the ISR`
  if (now.leaderRecoveryState !== 0) return `leader ${leader} was elected uncleanly`
  if (was === undefined || was.leader === leader) return null

  const electable = [...was.isr, ...was.eligibleLeaderReplicas]
  // One record may both add a replica to the ISR and complete the reassignment that waited for it.
  const endsReassignment = was.removingReplicas.includes(was.leader) && !now.replicas.includes(was.leader)
  const former = image.brokers.get(was.leader)
  // A restarted leader hands over to any replica that is ahead if no electable peer has reported. Other invariants check that log.
  const isHandOver =
    former?.fenced === false &&
    !former.inControlledShutdown &&
    isr.length === 1 &&
    (hasWaited || electable.every((node) => node === was.leader))
  const mayLead = endsReassignment || isHandOver ? was.replicas : electable
  return mayLead.includes(leader)
    ? null
    : `leader ${leader} was elected, but only ${mayLead.join(', ')} were eligible`
}
