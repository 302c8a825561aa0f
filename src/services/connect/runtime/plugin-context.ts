/** Prepares what a connector or a task needs to start. */

import { Client } from '../../../client/client.ts'
import { connectCluster, type KafkaConnection } from '../../common/service.ts'
import type { OffsetReader, PluginContext, Properties } from '../api/index.ts'
import { resolveAllowedPath } from '../config/allowed-directories.ts'
import {
  type ConnectorConfig,
  type Inspection,
  inspectConnector,
  requireValid,
} from '../config/connector-config.ts'
import { Secrets } from '../config/secrets.ts'
import type { Run } from './supervisor.ts'
import type { WorkerContext } from './worker-context.ts'

export function secretsOf({ sections }: Inspection): Secrets {
  return new Secrets(sections.map(({ prefix, definition }) => [prefix, definition]))
}

/** Resolves placeholders anew, so that a restart picks up a rotated password. */
export async function loadConfig(
  worker: WorkerContext,
  stored: Properties,
  run: Run,
  isTask: boolean,
): Promise<ConnectorConfig> {
  const { properties, secrets } = await worker.providers.resolve(stored)
  const inspection = await inspectConnector(properties, worker, isTask)
  run.secrets.push(...secrets, ...secretsOf(inspection).valuesIn(properties))
  return requireValid(inspection)
}

/** Each user gets its own connections, so that its fetches and quotas delay no other. */
export async function withPluginContext<Result>(
  worker: WorkerContext,
  { common, properties }: ConnectorConfig,
  { signal, abandon, log }: Pick<Run, 'signal' | 'abandon' | 'log'>,
  connection: KafkaConnection & { readonly clientId: string },
  work: (context: PluginContext & OffsetReader) => Promise<Result>,
): Promise<Result> {
  const cluster = connectCluster(connection)
  const client = new Client(cluster)
  // An abandoned task must not write any more.
  const disconnect = (): void => void cluster.close().catch(() => {})
  abandon.addEventListener('abort', disconnect)
  try {
    return await work({
      connectorName: common.name,
      properties,
      log,
      signal,
      client,
      resolvePath: async (path) => resolveAllowedPath(path, worker.directories),
      async readOffset(partition) {
        await worker.offsetLog.catchUp(signal)
        return worker.offsets.get(common.name, partition)
      },
      async readOffsets(partitions) {
        await worker.offsetLog.catchUp(signal)
        return partitions.map((partition) => worker.offsets.get(common.name, partition))
      },
    })
  } finally {
    await client.close({ signal: AbortSignal.abort() }).catch(() => {})
    abandon.removeEventListener('abort', disconnect)
    await cluster.close()
  }
}
