/** Assembles `sluice mirror`: a Connect worker in the target of each flow, and one HTTP server for their metrics. */

import { isDeepStrictEqual } from 'node:util'
import { Client } from '../../../client/index.ts'
import { messageOf, reportedElsewhere } from '../../../common/errors.ts'
import { Resources } from '../../../common/resources.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import { ServiceConfig } from '../../common/config.ts'
import { createHttpServer } from '../../common/http/server.ts'
import type { ServiceContext } from '../../common/service.ts'
import { type RunningService, runService } from '../../common/service.ts'
import { watchReplicas } from '../../common/state-replicas.ts'
import { WorkerGroup } from '../cluster/worker-group.ts'
import { NO_FILES } from '../config/allowed-directories.ts'
import { ConfigProviders } from '../config/providers.ts'
import { workerConfigOf } from '../config/worker-config.ts'
import { entryOf, Plugins } from '../plugins/plugins.ts'
import { ConnectMetrics } from '../runtime/metrics.ts'
import { Worker } from '../runtime/worker.ts'
import type { WorkerContext } from '../runtime/worker-context.ts'
import { configRecords } from '../storage/config-state.ts'
import { openDistributedStores } from '../storage/stores.ts'
import { mirrorConnector } from './connector.ts'
import { type Flow, namesOf, STATE_REPLICAS, warningsOf } from './flow-config.ts'
import { ORIGIN_TOPIC } from './topics.ts'

const RETRY_MS = 1_000

/** There is no REST API, so the leader stores the connector itself. */
async function storeConnector(
  { configs, configLog, log, world }: WorkerContext,
  flow: Flow,
  term: AbortSignal,
): Promise<void> {
  const name = namesOf(flow).connector
  const properties = { name, 'connector.class': 'Mirror', 'tasks.max': String(flow.config['tasks.max']) }
  while (!term.aborted)
    try {
      return await configLog.write(term, () =>
        isDeepStrictEqual({ ...configs.connectors.get(name)?.properties }, properties)
          ? []
          : [configRecords.connector(name, properties)],
      )
    } catch (error) {
      if (!term.aborted) log.warn(`Cannot store the mirror's config yet: ${messageOf(error)}`)
      await pause(world.clock, RETRY_MS, term)
    }
}

/** Resolves to the promises that reject if the flow fails for good. */
async function startFlow(
  flow: Flow,
  url: URL,
  metrics: ConnectMetrics,
  { log, world }: Pick<ServiceContext, 'log' | 'world'>,
  resources: Resources,
): Promise<Promise<never>[]> {
  const own = {
    'offset.storage.partitions': '1',
    ...flow.worker,
    'group.id': namesOf(flow).groupId,
    'exactly.once.source.support': 'enabled',
  }
  const service = new ServiceConfig(Object.entries(own))
  const config = workerConfigOf(service)
  const { connection } = flow.target

  const cluster = resources.add(world.connect({ ...connection, clientId: 'sluice-mirror' }))
  const client = new Client(cluster)
  resources.add({ close: () => client.close({ signal: AbortSignal.abort() }) })
  const { failures, ...stores } = await openDistributedStores(
    { client, clock: world.clock, config, log },
    resources,
  )
  for (const warning of warningsOf(flow)) log.warn(warning)
  const { pageTopic, checkpointTopic } = namesOf(flow)
  const ownTopics = [ORIGIN_TOPIC, pageTopic, checkpointTopic].map((name) => ({
    name,
    replicationFactor: STATE_REPLICAS,
  }))
  const stateTopics = [config.configTopic, config.offsetTopic, config.statusTopic, ...ownTopics]
  resources.add(watchReplicas({ client, clock: world.clock, log, metrics: metrics.registry }, stateTopics))

  const context: WorkerContext = {
    ...stores,
    world,
    config,
    log,
    plugins: new Plugins([entryOf(mirrorConnector(flow, world))]),
    providers: new ConfigProviders(service, NO_FILES),
    files: NO_FILES,
    metrics,
    client,
    connections: { producer: connection, consumer: connection, admin: connection },
  }

  const worker = resources.add(new Worker(context, url.host))
  // No operator can restart a failed task here, so the process ends.
  const failure = new Promise<never>((_resolve, reject) => {
    worker.onFailed = (trace) => reject(new Error(trace.split('\n')[0]))
  })
  // The service takes this promise only when all flows have started.
  void reportedElsewhere(failure)
  worker.onElected = (term) => void storeConnector(context, flow, term)
  return [...failures, failure, resources.add(new WorkerGroup(cluster, context, worker, url.origin)).failure]
}

export function startMirror(
  flows: readonly Flow[],
  { config, log, world }: Omit<ServiceContext, 'connection'>,
): Promise<RunningService> {
  return runService(async (resources) => {
    const options = {
      title: 'Sluice Mirror',
      defaultPort: 8084,
      bodyBytesMax: 1_024,
      tlsPrefix: 'listeners.https.',
      mapError: () => null,
    }
    const server = resources.add(
      await createHttpServer({ config, log, world, connection: { bootstrap: [] } }, options),
    )
    server.checkConfigs()
    const metrics = new ConnectMetrics(server.metrics)
    const bound = await server.listen()

    const failures: Promise<never>[] = []
    for (const flow of flows) {
      for (const { connection } of [flow.source, flow.target]) server.reloader.watch(connection.ssl)
      const own = log.child({ flow: `${flow.source.alias}->${flow.target.alias}` })
      failures.push(
        ...(await startFlow(
          flow,
          new URL(bound.url),
          metrics,
          { log: own, world },
          resources.add(new Resources()),
        )),
      )
    }
    return { ...bound, failure: Promise.race(failures) }
  })
}
