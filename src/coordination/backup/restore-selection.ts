/** Applies an operator's choice of topics and configs to the metadata of a restore point. */
import { assert } from '../../common/assert.ts'
import { nameMatcher } from '../../common/config/name-patterns.ts'
import { configResourceType } from '../configs/definition.ts'
import { topicConfigProblem } from '../configs/topic-rules.ts'
import { valueSizeProblem } from '../configs/value-size.ts'
import { replicaTargetRecord } from '../metadata/decide/grow-topics.ts'
import { topicTieringProblem } from '../metadata/decide/topic-tiering.ts'
import { apply } from '../metadata/image/apply.ts'
import { configsOf, type MetadataImage } from '../metadata/image/image.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import { isInternalTopic } from '../metadata/topic-name.ts'

export interface ConfigOverride {
  /** The topics to which it applies. */
  readonly pattern: string
  readonly name: string
  readonly value: string
}

/** Patterns have `*` and `?`. They never match an internal topic, which is always restored as it was. */
export interface TopicSelection {
  /** Without any, all topics are meant. */
  readonly topics?: readonly string[] | undefined
  readonly excludedTopics?: readonly string[] | undefined
  /** The last one that matches wins. */
  readonly configs?: readonly ConfigOverride[] | undefined
}

/** A misspelt pattern must not pass for a choice. */
function matching(flag: string, patterns: readonly string[], names: readonly string[]): Set<string> {
  const unused = patterns.find((pattern) => !names.some(nameMatcher([pattern])))
  if (unused !== undefined)
    throw new Error(
      `${flag}: no topic to restore matches ${unused}. Internal topics are always restored as they were`,
    )
  return new Set(names.filter(nameMatcher(patterns)))
}

function configRecords(
  image: MetadataImage,
  topic: string,
  changes: readonly ConfigOverride[],
): MetadataRecord[] {
  if (changes.length === 0) return []
  const after = new Map(configsOf(image, { type: configResourceType.topic, name: topic }))
  for (const { name, value } of changes) after.set(name, value)
  const problem =
    valueSizeProblem([...after.values()]) ??
    topicConfigProblem(after) ??
    topicTieringProblem(image, { nodeId: -1, statics: new Map() }, topic, after)
  if (problem !== undefined) throw new Error(`--config is invalid for ${topic}: ${problem.errorMessage}`)

  return changes.map(({ name, value }) => ({
    type: 'ConfigRecord',
    value: { resourceType: configResourceType.topic, resourceName: topic, name, value },
  }))
}

/** Throws if the selection is invalid. */
export function selectTopics(
  image: MetadataImage,
  { topics = [], excludedTopics = [], configs = [] }: TopicSelection,
): { readonly image: MetadataImage; readonly omittedTopics: string[] } {
  const names = [...image.topicIds.keys()].filter((name) => !isInternalTopic(name))
  const kept = topics.length === 0 ? new Set(names) : matching('--topic', topics, names)
  for (const name of matching('--exclude-topic', excludedTopics, names)) kept.delete(name)

  if (configs.some(({ name }) => name === 'remote.storage.enable'))
    throw new Error('--config cannot change remote.storage.enable. Change it in the restored cluster')
  const overrides = configs.map((one) => ({ ...one, topics: matching('--config', [one.pattern], [...kept]) }))

  const records = names.flatMap((name): MetadataRecord[] => {
    if (kept.has(name))
      return configRecords(
        image,
        name,
        overrides.filter((one) => one.topics.has(name)),
      )
    const topicId = image.topicIds.get(name) as string
    return [{ type: 'RemoveTopicRecord', value: { topicId } }, replicaTargetRecord(topicId, null)]
  })
  const applied = apply(image, records)
  assert(applied.ok, 'a selection changes only the topics of its point')
  return { image: applied.image, omittedTopics: names.filter((name) => !kept.has(name)) }
}
