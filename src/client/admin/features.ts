/** Admin operations on the cluster's feature levels (KIP-584). */
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import { updateFeatures } from '../../protocol/messages/update-features.ts'
import { brokerError } from '../client-error.ts'
import type { Cluster } from '../cluster.ts'

const TIMEOUT_MS = 30_000
const UPGRADE = 1
const SOFTWARE = { clientSoftwareName: 'sluice', clientSoftwareVersion: '0.1.0' }

export interface FeatureDescription {
  readonly name: string
  readonly finalizedLevel: number
  /** The highest level that each live broker supports, by broker id. */
  readonly maxLevels: ReadonlyMap<number, number>
}

/** Sorted by name. The brokers may run different versions, so each is queried. */
export async function describeFeatures(cluster: Cluster): Promise<FeatureDescription[]> {
  const brokers = await cluster.retrying(async () => {
    await cluster.refresh([])
    return Promise.all(
      cluster.nodes.map(async ({ nodeId }) => {
        const response = await cluster.request(nodeId, apiVersions, SOFTWARE)
        if (response.errorCode !== 0) throw brokerError(response.errorCode, `broker ${nodeId}`)
        return { nodeId, ...response }
      }),
    )
  })
  const [newest] = [...brokers].sort((a, b) => Number(b.finalizedFeaturesEpoch - a.finalizedFeaturesEpoch))
  const names = new Set(brokers.flatMap(({ supportedFeatures }) => supportedFeatures.map(({ name }) => name)))
  return [...names].sort().map((name) => ({
    name,
    finalizedLevel: newest?.finalizedFeatures.find((feature) => feature.name === name)?.maxVersionLevel ?? 0,
    maxLevels: new Map(
      brokers.map(({ nodeId, supportedFeatures }) => [
        nodeId,
        supportedFeatures.find((feature) => feature.name === name)?.maxVersion ?? 0,
      ]),
    ),
  }))
}

/** Raises all of the levels or none. With `validateOnly`, the controller only checks that it could. */
export async function upgradeFeatures(
  cluster: Cluster,
  levels: readonly { readonly feature: string; readonly target: number }[],
  validateOnly: boolean,
): Promise<void> {
  const featureUpdates = levels.map(({ feature, target }) => ({
    feature,
    maxVersionLevel: target,
    upgradeType: UPGRADE,
  }))
  // A repeated request is harmless, because finalizing the current level changes nothing.
  await cluster.retrying(async () => {
    const response = await cluster.request(null, updateFeatures, {
      timeoutMs: TIMEOUT_MS,
      featureUpdates,
      validateOnly,
    })
    if (response.errorCode !== 0) throw brokerError(response.errorCode, 'the upgrade', response.errorMessage)
  })
}
