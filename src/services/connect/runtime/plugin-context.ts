/** Prepares what a connector or a task needs to start. */

import { Client } from '../../../client/index.ts'
import { closeQuietly } from '../../../common/resources.ts'
import type { KafkaConnection } from '../../common/service.ts'
import type { OffsetReader, PluginContext, Properties } from '../api/index.ts'
import { resolveAllowedPath } from '../config/allowed-directories.ts'
import { checkAllowedHost } from '../config/allowed-hosts.ts'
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
  run: Pick<Run, 'secrets'>,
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
  const cluster = worker.world.connect(connection)
  const client = new Client(cluster)
  // An abandoned task must not write any more.
  const disconnect = (): void => void closeQuietly(cluster, log)
  abandon.addEventListener('abort', disconnect)

  try {
    return await work({
      connectorName: common.name,
      properties,
      clock: worker.world.clock,
      http: worker.world.http,
      random: worker.world.random,
      log,
      signal,
      client,
      resolvePath: async (path, use = 'data') => resolveAllowedPath(path, use, worker.files),
      checkHost: (url) => checkAllowedHost(url, worker.config.allowedHosts),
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
    await closeQuietly({ close: () => client.close({ signal: AbortSignal.abort() }) }, log)
    abandon.removeEventListener('abort', disconnect)
    await cluster.close()
  }
}
