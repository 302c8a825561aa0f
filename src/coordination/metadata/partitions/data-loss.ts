/**
 * Determines which acknowledged records a restarted broker may have lost (KIP-966).
 *
 * Kafka acknowledges records before they reach the disk, so it assumes that any unclean shutdown lost the
 * tail of each log. Sluice counts a replica toward the high watermark only after it has synced, so SIGKILL or
 * a power failure loses nothing. Disqualifying such replicas would leave a cluster without leaders after a
 * power failure. Kafka's rule applies only where a topic or broker config relaxes flushing.
 *
 * A broker that was unregistered or lacks one of its log directories may have lost everything, whatever the
 * configs.
 *
 * The configs are read at registration. A flush config that changed while the broker was down is treated as
 * if it had applied before the shutdown.
 */

import { configResourceType } from '../../configs/definition.ts'
import { relaxesFlushing } from '../../configs/flush-policy.ts'
import { type BrokerConfigLayers, type ConfigLookup, emptyLayers } from '../../configs/resolve.ts'
import { type BrokerImage, configsOf, type MetadataImage } from '../image/image.ts'

/** `tail`: the newest records may be missing. `everything`: the log directory may have been replaced. */
export type Loss = 'none' | 'tail' | 'everything'

/** What a registering broker reports about itself and its previous incarnation. */
export interface BrokerRestart {
  readonly brokerId: number
  readonly logDirs: readonly string[]
  /** The broker epoch at the last clean shutdown, or -1 after an unclean shutdown. */
  readonly previousBrokerEpoch: bigint
  /** Whether its static configs relax flushing for all topics. */
  readonly relaxesFlushing: boolean
}

/** Returns the possible loss per topic. `before` is the broker's previous registration. */
export function lossAfterRestart(
  image: MetadataImage,
  before: BrokerImage | undefined,
  restart: BrokerRestart,
): (topic: string) => Loss {
  const hasItsDirectories = before?.directories.every((directory) => restart.logDirs.includes(directory))
  if (before === undefined || hasItsDirectories !== true) return () => 'everything'
  if (restart.previousBrokerEpoch === before.epoch) return () => 'none'
  if (restart.relaxesFlushing) return () => 'tail'
  const layers: BrokerConfigLayers = {
    ...emptyLayers,
    dynamic: brokerConfigs(image, String(restart.brokerId)),
    dynamicDefault: brokerConfigs(image, ''),
  }
  return (topic) => {
    const own = configsOf(image, { type: configResourceType.topic, name: topic })
    return relaxesFlushing(own, layers) ? 'tail' : 'none'
  }
}

function brokerConfigs(image: MetadataImage, name: string): ConfigLookup {
  return configsOf(image, { type: configResourceType.broker, name })
}
