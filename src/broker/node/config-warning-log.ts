/** Logs each config warning when it starts to apply. */

import {
  needsRestartWarning,
  restartWarnings,
  type TopicReplication,
} from '../../common/reports/restart-impact.ts'
import { configResourceType } from '../../coordination/configs/definition.ts'
import {
  type ConfiguredNode,
  configWarnings,
  topicReplication,
} from '../../coordination/metadata/config-warnings.ts'
import { hostCount } from '../../coordination/metadata/hosts.ts'
import type { MetadataDelta } from '../../coordination/metadata/image/delta.ts'
import { type MetadataImage, topicByName } from '../../coordination/metadata/image/image.ts'
import { targetReplicas } from '../../coordination/metadata/partitions/reassignment.ts'
import { followsDefault } from '../../coordination/metadata/replication-defaults.ts'
import { isInternalTopic } from '../../coordination/metadata/topic-name.ts'
import type { Log } from '../../runtime/log.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'

/** The topics whose replication factor or min ISR may have changed. Null stands for all. */
function changedTopics({ configsChanged, partitionsChanged }: MetadataDelta): Set<string> | null {
  if (configsChanged.some(({ type }) => type === configResourceType.broker)) return null
  const names = new Set(
    configsChanged.filter(({ type }) => type === configResourceType.topic).map(({ name }) => name),
  )
  for (const { topicName, before, after } of partitionsChanged)
    if (!before || !after || targetReplicas(before).length !== targetReplicas(after).length)
      names.add(topicName)
  return names
}

/** The returned function logs those of the named topics that have lost their spare replica. Null names all topics. */
function restartWarningLog(
  node: ConfiguredNode,
  log: Log,
): (image: MetadataImage, names: Iterable<string> | null) => void {
  const logged = new Set<string>()
  return (image, names) => {
    const hosts = hostCount(image)
    const added: TopicReplication[] = []
    for (const name of names ?? [...image.topics.values()].map((topic) => topic.name)) {
      const topic = topicByName(image, name)
      // These topics get their replicas one by one while a cluster grows.
      const isGrowing = topic === undefined || isInternalTopic(name) || followsDefault(image, topic.id)
      const replication = isGrowing ? undefined : topicReplication(image, node, topic)
      if (replication === undefined || !needsRestartWarning(replication, hosts)) logged.delete(name)
      else if (!logged.has(name)) {
        logged.add(name)
        added.push(replication)
      }
    }
    for (const warning of restartWarnings(added, hosts)) log.warn(warning)
  }
}

/** `brokerEpoch` is -1 until this broker has registered. */
export function logConfigWarnings(
  quorum: ClusterQuorum,
  node: ConfiguredNode,
  brokerEpoch: () => bigint,
  log: Log,
): void {
  let checked: MetadataImage | null = null
  let logged: readonly string[] = []
  const logRestartWarnings = restartWarningLog(node, log)
  const check = (image: MetadataImage, delta?: MetadataDelta): void => {
    const hasResized = checked === null || hostCount(image) !== hostCount(checked)
    logRestartWarnings(image, hasResized || delta === undefined ? null : changedTopics(delta))
    if (!hasResized && image.configs === checked?.configs) return
    checked = image
    const warnings = configWarnings(image, node)
    for (const warning of warnings) if (!logged.includes(warning)) log.warn(warning)
    logged = warnings
  }
  quorum.onLeadership({ lead: () => check(quorum.image), resign() {} })
  quorum.listen(async (image, delta) => {
    // Images from before this broker's registration are history that the node is replaying.
    if (quorum.isActive || image.brokers.get(node.nodeId)?.epoch === brokerEpoch()) check(image, delta)
  })
}
