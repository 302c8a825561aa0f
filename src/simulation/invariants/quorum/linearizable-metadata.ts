/**
 * Metadata changes are linearizable, in the order of the metadata log.
 *
 * Every confirmed change is in the log, after all changes that were confirmed before it was requested. At the
 * end every broker advertises the topics in the log.
 */
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { configsOf, emptyImage, topicByName } from '../../../coordination/metadata/image/image.ts'
import { USAGE_TOPIC } from '../../../coordination/metadata/topic-name.ts'
import type { History, MetadataChange } from '../../history.ts'

const TOPIC_CONFIG = 2

export function linearizableMetadata(history: History): string[] {
  return [...outOfOrder(history), ...wronglyAdvertised(history)]
}

function outOfOrder({ metadataChanges, metadataStates }: History): string[] {
  const violations: string[] = []
  const placed: { readonly confirmedMs: number; readonly at: number }[] = []
  for (const change of metadataChanges) {
    if (change.confirmedMs === Number.POSITIVE_INFINITY) continue
    const at = metadataStates.findIndex(({ image }, index) =>
      isAppliedBetween(change.what, metadataStates[index - 1]?.image ?? emptyImage, image),
    )
    const description = `${change.what.kind} of ${change.what.topic}, confirmed at ${change.confirmedMs} ms,`
    if (at < 0) violations.push(`${description} is not in the metadata log`)
    else if (placed.some((one) => one.confirmedMs < change.invokedMs && one.at > at))
      violations.push(`${description} precedes a change that was confirmed before it was requested`)
    placed.push({ confirmedMs: change.confirmedMs, at })
  }
  return violations
}

function isAppliedBetween(
  what: MetadataChange['what'],
  before: MetadataImage,
  after: MetadataImage,
): boolean {
  if (before.topics === after.topics && before.configs === after.configs) return false
  const [was, is] = [before, after].map((image) => topicByName(image, what.topic))
  const countOf = (topic: typeof was): number => (topic === undefined ? 0 : [...topic.partitions].length)
  switch (what.kind) {
    case 'create':
      return was === undefined && is !== undefined
    case 'delete':
      return was !== undefined && is === undefined
    case 'grow':
      return countOf(was) < what.partitions && countOf(is) >= what.partitions
    case 'set': {
      const [old, now] = [before, after].map((image) =>
        configsOf(image, { type: TOPIC_CONFIG, name: what.topic }).get('retention.ms'),
      )
      return now === what.value && old !== now
    }
  }
}

function wronglyAdvertised({ advertisedTopics, metadataStates }: History): string[] {
  const image = metadataStates.at(-1)?.image
  if (image === undefined) return []
  const wanted = [...image.topics.values()].map(({ name, partitions }) => `${name} ${[...partitions].length}`)
  // A broker may create the usage topic after the last query.
  const compared = (topics: readonly string[]): string =>
    topics
      .filter((topic) => !topic.startsWith(`${USAGE_TOPIC} `))
      .sort()
      .join()
  return [...advertisedTopics]
    .filter(([, topics]) => compared(topics) !== compared(wanted))
    .map(
      ([node, topics]) => `node ${node} advertises ${topics.join(', ')} but the log has ${wanted.join(', ')}`,
    )
}
