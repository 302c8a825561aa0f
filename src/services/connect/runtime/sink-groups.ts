/** The consumer groups of sinks, whose offsets must last for as long as their connectors exist. */

import { assignors } from '../../../client/index.ts'
import { OffsetKeeper } from '../../common/offset-keeper.ts'
import { sinkGroupIdOf } from '../config/client-configs.ts'
import type { StoredConnector } from '../storage/config-state.ts'
import type { WorkerContext } from './worker-context.ts'

const GROUP_OVERRIDE = 'consumer.override.group.id'

/** It reads no other config, because a sink may be down for a missing plugin or secret. */
async function findGroupId(
  { plugins, providers, config }: WorkerContext,
  { name, properties }: StoredConnector,
): Promise<string | null> {
  if (plugins.entry(properties['connector.class']?.trim() ?? '', 'connector')?.type === 'source') return null
  const groupId = properties[GROUP_OVERRIDE] ?? config.consumer['group.id'] ?? ''
  // The connector's status reports a placeholder that cannot be resolved.
  const resolved = await providers.resolve({ groupId }).catch(() => null)
  return resolved && sinkGroupIdOf(name, resolved.properties.groupId?.trim())
}

export function keepSinkOffsets(context: WorkerContext, isLeader: () => boolean): OffsetKeeper {
  const { world, log, connections, config, configs } = context
  return new OffsetKeeper({
    world,
    log,
    connection: connections.consumer,
    assignors: Object.values(assignors).map(({ name }) => name),
    sessionTimeoutMs: config.sessionTimeoutMs,
    async listGroupIds() {
      const connectors = isLeader() ? [...configs.connectors.values()] : []
      const groupIds = await Promise.all(connectors.map((stored) => findGroupId(context, stored)))
      return groupIds.filter((groupId) => groupId !== null)
    },
  })
}
