/** Refuses a start whose configs do not fit what the metadata says of the node. */
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import type { BrokerConfig } from '../config/broker-config.ts'

export function checkRole(image: MetadataImage, { nodeId, quorum }: BrokerConfig): void {
  // Only a restore registers a broker without an address.
  const isRestored = image.brokers.get(nodeId)?.endPoints.length === 0
  if (isRestored && !quorum.roles.includes('broker'))
    throw new Error(
      `Node ${nodeId} has the only copy of the restored partitions. Start it with the roles broker and controller.`,
    )
}
