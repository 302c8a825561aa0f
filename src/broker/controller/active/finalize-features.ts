/**
 * Sets the finalized feature levels when a controller becomes active.
 *
 * A new cluster gets the highest levels that all connected nodes support. In directories that Kafka wrote,
 * higher levels are lowered to those with a warning, because clients adapt their behaviour to them. Configs
 * that a level requires are added if missing. Only an operator raises an existing level, except that of a retired
 * feature: this node uses those anyway, and every peer that the handshake admits supports them.
 *
 * The same command creates the initial SCRAM users, so they exist before any broker can register.
 */
import type { NodeFacts } from '../../../coordination/metadata/config-layers.ts'
import {
  bootstrapRecords,
  firstUserRecords,
  newestFeatures,
} from '../../../coordination/metadata/decide/bootstrap.ts'
import type { MetadataDecision } from '../../../coordination/metadata/decision.ts'
import {
  areLevelsInUse,
  finalizedLevels,
  highestCommonLevel,
  missingRetiredLevels,
} from '../../../coordination/metadata/feature-support.ts'
import { type FeatureRange, runnableFeatures } from '../../../coordination/metadata/features.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import {
  elrConfigRecords,
  keepsEligibleLeaders,
} from '../../../coordination/metadata/partitions/eligible-leaders.ts'
import type { UserScramCredentialRecord } from '../../../protocol/stored/metadata/config-records.ts'
import type { Log } from '../../../runtime/log.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import { logFailedDuty } from './failed-duty.ts'

interface Lowered {
  readonly feature: string
  readonly from: number
  readonly to: number
}

/** `nodes` has the supported ranges of this node and its peers. */
function decideFeatures(
  image: MetadataImage,
  node: NodeFacts,
  nodes: readonly (readonly FeatureRange[])[],
  initialUsers: readonly UserScramCredentialRecord[],
): MetadataDecision<readonly Lowered[]> {
  if (image.features.size === 0) {
    const levels = newestFeatures.map(({ name }) => ({ name, level: highestCommonLevel(nodes, name) }))
    return { records: bootstrapRecords(node, levels, initialUsers), reply: [] }
  }
  const lowered = (areLevelsInUse(image) ? [] : finalizedLevels(image))
    .map(({ name, level }) => ({ feature: name, from: level, to: highestCommonLevel(nodes, name) }))
    .filter(({ from, to }) => from > to)
  const changed = [
    ...lowered.map(({ feature, to }) => ({ name: feature, level: to })),
    ...missingRetiredLevels(image),
  ]
  const levels = changed.map(({ name, level }) => ({
    type: 'FeatureLevelRecord' as const,
    value: { name, featureLevel: level },
  }))
  const settings = keepsEligibleLeaders(image) ? elrConfigRecords(image, node) : []
  return { records: [...settings, ...levels, ...firstUserRecords(image, initialUsers)], reply: lowered }
}

/** Must be the new controller's first command. If it fails, the next controller retries. */
export async function finalizeFeatures(
  quorum: ClusterQuorum,
  node: NodeFacts,
  log: Log,
  initialUsers: readonly UserScramCredentialRecord[] = [],
): Promise<void> {
  try {
    const lowered = await quorum.submit((image) => {
      const peers = [...quorum.peerVersions.values()].map(({ features }) => features)
      return decideFeatures(image, node, [runnableFeatures, ...peers], initialUsers)
    })
    for (const level of lowered)
      log.warn(
        `Lowered feature ${level.feature} from level ${level.from} to the supported level ${level.to}`,
        { ...level },
      )
  } catch (error) {
    logFailedDuty(log, 'Failed to finalize the feature levels; the next controller will retry', error)
  }
}
