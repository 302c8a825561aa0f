/** Refuses a connector that needs what another stored connector has, whether that one runs or not. */
import { type Claim, claimOf } from '../api/claims.ts'
import type { Connector, Properties } from '../api/index.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'

export interface Conflict {
  readonly key: string
  readonly message: string
  /** The stored config has it too. Refusing that would keep its user from changing any other config. */
  readonly isStored: boolean
}

/** `resolved` has the properties of stored connectors without their placeholders, where those are known. */
export function findConflict(
  { configs, plugins }: WorkerContext,
  plugin: Connector,
  properties: Properties,
  resolved: ReadonlyMap<Properties, Properties> = new Map(),
): Conflict | null {
  const claim = claimOf(plugin, properties)
  if (claim === null) return null
  const entryOf = (own: Properties): unknown =>
    plugins.entry(own['connector.class']?.trim() ?? '', 'connector')
  const storedClaim = (own: Properties): Claim | null =>
    entryOf(own) === entryOf(properties) ? claimOf(plugin, resolved.get(own) ?? own) : null

  const holders = [...configs.connectors.values()]
    .filter((stored) => storedClaim(stored.properties)?.resource === claim.resource)
    .map(({ name }) => name)
  const other = holders.find((name) => name !== properties.name)
  if (other === undefined) return null
  return {
    key: claim.key,
    message: `The connector ${other} uses ${claim.resource}. ${claim.advice}`,
    isStored: holders.includes(properties.name ?? ''),
  }
}

/** Omits a connector whose placeholders cannot be resolved now. Its properties are then compared as they are written. */
export async function resolveStored({
  configs,
  providers,
}: WorkerContext): Promise<Map<Properties, Properties>> {
  const stored = [...configs.connectors.values()].map(({ properties }) => properties)
  const results = await Promise.allSettled(stored.map((properties) => providers.resolve(properties)))
  return new Map(
    results.flatMap((result, index) =>
      result.status === 'fulfilled' ? [[stored[index] as Properties, result.value.properties] as const] : [],
    ),
  )
}
