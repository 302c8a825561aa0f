/** Admin operations on the cluster's feature levels (KIP-584). */

import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { updateFeatures as updateFeaturesApi } from '../../../protocol/messages/update-features.ts'
import { brokerError } from '../../client-error.ts'
import type { Cluster } from '../../cluster.ts'
import { SOFTWARE } from '../../network/connection.ts'
import { type ChangeOptions, checked, TIMEOUT_MS } from '../batch.ts'

const UPGRADE = 1
const SAFE_DOWNGRADE = 2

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
  const offered = new Set(
    brokers.flatMap(({ supportedFeatures }) => supportedFeatures.map(({ name }) => name)),
  )
  // Sluice's controller finalizes some levels by itself. Brokers do not offer those, and cannot register without them.
  const levels = new Map(
    newest?.finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]),
  )
  return [...new Set([...offered, ...levels.keys()])].sort().map((name) => ({
    name,
    finalizedLevel: levels.get(name) ?? 0,
    maxLevels: new Map(
      brokers.map(({ nodeId, supportedFeatures }) => [
        nodeId,
        (offered.has(name)
          ? supportedFeatures.find((feature) => feature.name === name)?.maxVersion
          : levels.get(name)) ?? 0,
      ]),
    ),
  }))
}

export interface FeatureUpdate {
  readonly name: string
  readonly level: number
  /** Permits a lower level if no metadata is lost. */
  readonly allowDowngrade?: boolean
}

/** Applies all of the updates or none. */
export async function updateFeatures(
  cluster: Cluster,
  updates: readonly FeatureUpdate[],
  { validateOnly, retryMs, signal }: ChangeOptions = {},
): Promise<void> {
  const featureUpdates = updates.map(({ name, level, allowDowngrade }) => ({
    feature: name,
    maxVersionLevel: level,
    upgradeType: allowDowngrade ? SAFE_DOWNGRADE : UPGRADE,
  }))
  // A repeated request is harmless, because finalizing the current level changes nothing.
  const send = async (): Promise<void> => {
    const body = { timeoutMs: TIMEOUT_MS, featureUpdates, validateOnly }
    const { results } = checked(await cluster.request(null, updateFeaturesApi, body), 'the upgrade')
    // Before version 2, each update has its own result.
    for (const result of results) checked(result, `feature ${result.feature}`)
  }
  await cluster.retrying(send, retryMs, signal)
}
