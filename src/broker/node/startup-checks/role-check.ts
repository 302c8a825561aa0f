/** Refuses a start whose configs do not fit what the metadata says of the cluster and the node. */
import { booleanValue } from '../../../coordination/configs/typed-value.ts'
import { topicConfig } from '../../../coordination/metadata/config-layers.ts'
import { TIERING_FEATURE } from '../../../coordination/metadata/features.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'

/** Where Kafka keeps track of what its plugin has uploaded. */
const KAFKA_TIER_TOPIC = '__remote_log_metadata'

export function checkRole(image: MetadataImage, config: BrokerConfig): void {
  const { nodeId, quorum } = config
  if (quorum.roles.includes('broker')) checkTiering(image, config)
  // Only a restore registers a broker without an address.
  else if (image.brokers.get(nodeId)?.endPoints.length === 0)
    throw new Error(
      `Node ${nodeId} has the only copy of the restored partitions. Start it with the roles broker and controller.`,
    )
}

function checkTiering(image: MetadataImage, config: BrokerConfig): void {
  const isInUse = image.features.has(TIERING_FEATURE.name)
  if (isInUse && !config.tiersLogs)
    throw new Error(
      'The cluster has records in tiered storage, so every broker needs remote.log.storage.system.enable=true and its object.store.url.',
    )
  if (isInUse || !config.tiersLogs || !image.topicIds.has(KAFKA_TIER_TOPIC)) return

  const isEnabled = (topic: string): boolean =>
    booleanValue(topicConfig(image, config, topic, 'remote.storage.enable'))
  const topic = [...image.topicIds.keys()].find(isEnabled)
  if (topic !== undefined)
    throw new Error(
      `A plugin of Kafka has tiered the topic ${topic}, and Sluice cannot read its objects. Copy the topic with \`sluice mirror\`. To keep only its local records, start without remote.log.storage.system.enable and delete ${KAFKA_TIER_TOPIC}.`,
    )
}
