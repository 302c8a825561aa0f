/**
 * The cooperative-sticky assignor (KIP-54, KIP-429). Members keep what they own, unowned partitions go to the least
 * loaded subscriber, and then partitions move until no subscriber has two fewer than the owner.
 */
import { partitionName } from '../../common/partitions.ts'
import type { TopicPartition } from '../types.ts'
import type { Assignor, AssignorInput, GroupAssignment, MemberSubscription } from './assignor.ts'

interface Share {
  readonly member: MemberSubscription
  /** By subscribed topic. Owned partitions come first, so that they are the last to move. */
  readonly partitions: Map<string, number[]>
  load: number
}

/** Before version 2 of the subscription, Java and librdkafka end their user data with the generation. */
function generationOf({ generation, userData }: MemberSubscription): number {
  if (generation >= 0 || userData === null || userData.length < 4) return generation
  return userData.readInt32BE(userData.length - 4)
}

function add(share: Share, { topic, partition }: TopicPartition): void {
  share.partitions.get(topic)?.push(partition)
  share.load++
}

/** Returns the names of the partitions that stay. Of two claims, the one from the later generation wins. */
function keepOwned(shares: readonly Share[], counts: AssignorInput['partitionCounts']): Set<string> {
  const kept = new Set<string>()
  for (const share of shares.toSorted((a, b) => generationOf(b.member) - generationOf(a.member)))
    for (const owned of share.member.owned) {
      const exists = owned.partition >= 0 && owned.partition < (counts.get(owned.topic) ?? 0)
      if (!exists || !share.partitions.has(owned.topic) || kept.has(partitionName(owned))) continue
      kept.add(partitionName(owned))
      add(share, owned)
    }
  return kept
}

function leastLoaded(shares: readonly Share[]): Share {
  return shares.reduce((least, share) => (share.load < least.load ? share : least))
}

/** Returns false if the assignment is balanced. Every move reduces the sum of the squared loads, so they end. */
function moveOne(shares: readonly Share[], subscribers: ReadonlyMap<string, readonly Share[]>): boolean {
  const leastLoad = leastLoaded(shares).load
  for (const donor of shares.toSorted((a, b) => b.load - a.load)) {
    if (donor.load < leastLoad + 2) break
    for (const [topic, partitions] of donor.partitions) {
      if (partitions.length === 0) continue
      const receiver = leastLoaded(subscribers.get(topic) ?? [donor])
      if (donor.load < receiver.load + 2) continue
      add(receiver, { topic, partition: partitions.pop() as number })
      donor.load--
      return true
    }
  }
  return false
}

function assign({ members, partitionCounts }: AssignorInput): GroupAssignment {
  const shares = members.map(
    (member): Share => ({ member, partitions: new Map(member.topics.map((topic) => [topic, []])), load: 0 }),
  )
  const subscribers = new Map(
    [...partitionCounts.keys()]
      .map((topic) => [topic, shares.filter(({ partitions }) => partitions.has(topic))] as const)
      .filter(([, candidates]) => candidates.length > 0)
      // Topics with few subscribers leave the least choice.
      .sort(([, a], [, b]) => a.length - b.length),
  )
  const kept = keepOwned(shares, partitionCounts)
  for (const [topic, candidates] of subscribers)
    for (let partition = 0; partition < (partitionCounts.get(topic) ?? 0); partition++)
      if (!kept.has(partitionName({ topic, partition }))) add(leastLoaded(candidates), { topic, partition })
  let isBalanced = shares.length === 0
  while (!isBalanced) isBalanced = !moveOne(shares, subscribers)
  return new Map(
    shares.map(({ member, partitions }) => [
      member.memberId,
      {
        partitions: [...partitions].flatMap(([topic, all]) => all.map((partition) => ({ topic, partition }))),
      },
    ]),
  )
}

export const cooperativeSticky: Assignor = {
  name: 'cooperative-sticky',
  cooperative: true,
  userData({ generation }) {
    const bytes = Buffer.alloc(4)
    bytes.writeInt32BE(generation)
    return bytes
  },
  assign,
}
