/** Raises the group epoch when subscriptions or topics have changed, and computes the target assignment for it. */

import type { GroupsContext, TopicLookup } from '../decision.ts'
import { hashOf } from '../metadata-hash.ts'
import { write } from '../record-draft.ts'
import { assignors } from './assignors/index.ts'
import { assignUniformly } from './assignors/uniform.ts'
import { type ConsumerGroup, subscribedTopicsOf, topicsOfMember } from './consumer-group.ts'
import type { ConsumerDraft } from './draft.ts'
import { isSameSet, noPartitions } from './partitions.ts'
import { assignmentEpochRecord, groupEpochRecord, regexRecord, targetRecord } from './records.ts'

/** By topic id, for the subscribed topics that exist. */
function partitionCounts(group: ConsumerGroup, topics: TopicLookup): Map<string, number> {
  const counts = new Map<string, number>()
  for (const name of subscribedTopicsOf(group)) {
    const topicId = topics.idOf(name)
    if (topicId !== undefined) counts.set(topicId, topics.partitionCount(name))
  }
  return counts
}

function metadataHash(group: ConsumerGroup, topics: TopicLookup): bigint {
  return hashOf([...partitionCounts(group, topics)].map(([topicId, count]) => `${topicId}:${count}`))
}

/**
 * Stores the topics that match a regex and that the heartbeating member may describe. Returns whether they changed.
 *
 * The coordinator checks authorization again only when the matching topics change or the refresh interval has passed.
 * Otherwise members with different ACLs would keep replacing each other's result.
 */
export function resolveRegex(
  draft: ConsumerDraft,
  regex: string,
  mayDescribe: (topic: string) => boolean,
): boolean {
  const { group, context } = draft
  const matching = context.patterns.matching(regex)
  const version = hashOf(matching)
  const before = group.regexes.get(regex)
  if (before?.version === version && context.nowMs - before.resolvedMs < context.consumer.regexRefreshMs)
    return false
  const topics = matching.filter(mayDescribe)
  write(draft, regexRecord(group.id, regex, { topics, version, resolvedMs: context.nowMs }))
  return hashOf(topics) !== hashOf(before?.topics ?? [])
}

/** `hasChanged` reports a change of the members or of their subscriptions. */
export function updateGroupEpoch(draft: ConsumerDraft, hasChanged: boolean): void {
  if (hasChanged)
    for (const regex of draft.group.regexes.keys())
      if (!draft.group.regexCounts.has(regex)) write(draft, regexRecord(draft.group.id, regex, null))
  const { group, context } = draft
  const hash = metadataHash(group, context.topics)
  if (hasChanged || hash !== group.metadataHash)
    write(draft, groupEpochRecord(group.id, group.epoch + 1, hash))
}

/** The enabled assignor that most members name. The order of `group.consumer.assignors` breaks a tie. */
export function preferredAssignor(group: ConsumerGroup, { consumer }: GroupsContext): string {
  const votes = (name: string): number =>
    [...group.members.values()].filter((member) => member.serverAssignor === name).length
  return consumer.assignors.reduce((best, name) => (votes(name) > votes(best) ? name : best))
}

export function updateTargetAssignment(draft: ConsumerDraft): void {
  const { group, context } = draft
  if (group.assignmentEpoch >= group.epoch) return
  const subscribers = [...group.members.values()].map((member) => ({
    id: member.id,
    instanceId: member.instanceId,
    topicIds: new Set(topicsOfMember(group, member).flatMap((name) => context.topics.idOf(name) ?? [])),
    previous: group.targets.get(member.id) ?? noPartitions,
  }))

  const assign = assignors.get(preferredAssignor(group, context)) ?? assignUniformly
  for (const [memberId, target] of assign(subscribers, partitionCounts(group, context.topics))) {
    const before = group.targets.get(memberId)
    if (before === undefined || !isSameSet(before, target))
      write(draft, targetRecord(group.id, memberId, target))
  }
  write(draft, assignmentEpochRecord(group.id, group.epoch, context.nowMs))
}
