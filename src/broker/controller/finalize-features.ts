/**
 * Sets the finalized feature levels when a controller becomes active. A new cluster gets the highest
 * supported levels.
 *
 * A level above the supported range, as in a log directory written by Kafka, is lowered with a warning,
 * because clients adapt their behaviour to it. Configs that a level requires are added if missing. Only an
 * operator raises an existing level.
 */
import type { NodeFacts } from '../../coordination/metadata/config-layers.ts'
import { bootstrapRecords } from '../../coordination/metadata/decide/bootstrap.ts'
import type { MetadataDecision } from '../../coordination/metadata/decision.ts'
import { supportedFeatures } from '../../coordination/metadata/features.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import {
  elrConfigRecords,
  keepsEligibleLeaders,
} from '../../coordination/metadata/partitions/eligible-leaders.ts'
import type { Log } from '../../runtime/log.ts'
import type { ClusterQuorum } from '../quorum/metadata-quorum.ts'

interface Lowered {
  readonly feature: string
  readonly from: number
  readonly to: number
}

function decideFeatures(image: MetadataImage, node: NodeFacts): MetadataDecision<readonly Lowered[]> {
  if (image.features.size === 0) return { records: bootstrapRecords(node), reply: [] }
  const lowered = supportedFeatures.flatMap(({ name, max }) => {
    const from = image.features.get(name) ?? 0
    return from > max ? [{ feature: name, from, to: max }] : []
  })
  const levels = lowered.map(({ feature, to }) => ({
    type: 'FeatureLevelRecord' as const,
    value: { name: feature, featureLevel: to },
  }))
  const settings = keepsEligibleLeaders(image) ? elrConfigRecords(image, node) : []
  return { records: [...settings, ...levels], reply: lowered }
}

/** Must be the new controller's first command. If it fails, the next controller retries. */
export async function finalizeFeatures(quorum: ClusterQuorum, node: NodeFacts, log: Log): Promise<void> {
  try {
    const lowered = await quorum.submit((image) => decideFeatures(image, node))
    for (const level of lowered)
      log.warn(
        `Lowered feature ${level.feature} from level ${level.from} to the supported level ${level.to}`,
        { ...level },
      )
  } catch (error) {
    log.warn('Failed to finalize the feature levels; the next controller will retry', {
      reason: String(error),
    })
  }
}
