/** Validates the topic configs of tiered storage (KIP-405, KIP-950) against each other and the broker's defaults. */

import type { ResolvedConfig } from './resolve.ts'
import { booleanValue, listValue, numberValue } from './typed-value.ts'

/** A local retention of this value is that of the topic. */
export const SAME_AS_TOTAL = -2
const UNLIMITED = -1

export interface TieringFacts {
  /** Resolves a config of the topic as it would be after the change. */
  configOf(name: string): ResolvedConfig
  readonly wasEnabled: boolean
  /** Why the cluster cannot tier this topic, or null. */
  obstacle(): string | null
}

export function tieringProblem({ configOf, wasEnabled, obstacle }: TieringFacts): string | null {
  if (!booleanValue(configOf('remote.storage.enable'))) {
    if (!wasEnabled || booleanValue(configOf('remote.log.delete.on.disable'))) return null
    return 'Disabling remote.storage.enable deletes the records that are only in tiered storage. To do that, also set remote.log.delete.on.disable=true. To keep them and only stop uploading, set remote.log.copy.disable=true.'
  }

  const compacts = listValue(configOf('cleanup.policy')).includes('compact')
  return (
    (wasEnabled ? null : obstacle()) ??
    (compacts ? 'Tiered storage is not supported for compacted topics.' : null) ??
    retentionProblem(configOf, 'retention.bytes') ??
    retentionProblem(configOf, 'retention.ms')
  )
}

function retentionProblem(configOf: TieringFacts['configOf'], name: string): string | null {
  const total = numberValue(configOf(name))
  const local = numberValue(configOf(`local.${name}`))
  if (local === SAME_AS_TOTAL || local === total) return null
  if (total > UNLIMITED && (local === UNLIMITED || local > total))
    return `local.${name} (${local}) must not exceed ${name} (${total}).`
  return booleanValue(configOf('remote.log.copy.disable'))
    ? `With remote.log.copy.disable=true, local.${name} (${local}) must equal ${name} (${total}), or be -2.`
    : null
}
