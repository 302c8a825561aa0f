/** Logs each config warning when it starts to apply. */

import {
  type ConfiguredNode,
  configWarnings,
  unreplicatedTopicWarnings,
} from '../../coordination/metadata/config-warnings.ts'
import { hostCount } from '../../coordination/metadata/hosts.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { Log } from '../../runtime/log.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'

/** `brokerEpoch` is -1 until this broker has registered. */
export function logConfigWarnings(
  quorum: ClusterQuorum,
  node: ConfiguredNode,
  brokerEpoch: () => bigint,
  log: Log,
): void {
  let checked: MetadataImage | null = null
  let logged: readonly string[] = []
  const check = (image: MetadataImage): void => {
    const hasResized = checked === null || hostCount(image) !== hostCount(checked)
    if (!hasResized && image.configs === checked?.configs) return
    checked = image
    const warnings = configWarnings(image, node)
    for (const warning of warnings) if (!logged.includes(warning)) log.warn(warning)
    logged = warnings
    if (hasResized) for (const warning of unreplicatedTopicWarnings(image, node)) log.warn(warning)
  }
  quorum.onLeadership({ lead: () => check(quorum.image), resign() {} })
  quorum.listen(async (image) => {
    // Images from before this broker's registration are history that the node is replaying.
    if (quorum.isActive || image.brokers.get(node.nodeId)?.epoch === brokerEpoch()) check(image)
  })
}
