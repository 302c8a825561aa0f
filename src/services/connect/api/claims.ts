/** What a built-in connector needs for itself alone, such as a replication slot. It is not part of the public API. */
import type { Properties } from '../../../common/config/keys.ts'
import type { Connector } from './connector.ts'

export interface Claim {
  /** The config that names it. */
  readonly key: string
  /** Equal for two connectors that would share it. */
  readonly resource: string
  /** Why it cannot be shared, and what to do. */
  readonly advice: string
}

export interface ClaimingConnector {
  /** `properties` may be invalid, or have placeholders. */
  claimOf(properties: Properties): Claim | null
}

export function claimOf(connector: Connector, properties: Properties): Claim | null {
  return (connector as Partial<ClaimingConnector>).claimOf?.(properties) ?? null
}
