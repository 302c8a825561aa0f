/** Assembles a SQL server. */
import { Client } from '../../client/client.ts'
import type { Resources } from '../../common/resources.ts'
import { ensureCompactedTopic, whenReachable } from '../common/compacted-topic.ts'
import { acceptJson } from '../common/http/json-body.ts'
import { createHttpServer } from '../common/http/server.ts'
import { registryClientOf } from '../common/registry-client.ts'
import {
  kafkaConnection,
  type RunningService,
  runService,
  type ServiceContext,
  type ServiceDefinition,
} from '../common/service.ts'
import { ConnectClient } from './api/connectors.ts'
import { mapError } from './api/errors.ts'
import { addInsertsRoute } from './api/inserts-route.ts'
import { addQueryRoutes } from './api/query-routes.ts'
import { addInfoRoutes, addStatementRoute } from './api/routes.ts'
import { noSchemas, registrySchemas } from './formats/schema-store.ts'
import { FunctionLibrary } from './functions/library.ts'
import { loadFunctions } from './functions/user-defined.ts'
import { SQL_LENGTH_MAX } from './limits.ts'
import { Applications } from './server/applications.ts'
import { CommandLog } from './server/command-log.ts'
import { sqlConfigOf } from './server/config.ts'
import { Engine } from './server/engine.ts'
import { runQueriesFile } from './server/headless.ts'
import { addMetrics } from './server/metrics.ts'
import { PEER_PATH, Peers } from './server/peers.ts'
import { PersistentQueries } from './server/persistent-queries.ts'
import { TransientQueries } from './server/transient-queries.ts'

const START_TIMEOUT_MS = 60_000
const SWEEP_INTERVAL_MS = 300_000

async function open(
  context: ServiceContext,
  resources: Resources,
): Promise<Pick<RunningService, 'url' | 'addresses' | 'failure'>> {
  const { log, world } = context
  const config = sqlConfigOf(context.config)
  // Without `security.protocol`, the plain `ssl.*` configs are only the listener's.
  const clientPrefix = context.config.text('security.protocol') ? '' : 'ksql.streams.'
  const connection = await kafkaConnection(context, clientPrefix, 'bootstrap.servers')
  const registry = await registryClientOf(
    context.config.alsoWithout('ksql.', /^schema\.registry\.(url|basic\.auth\.|ssl\.)/),
    world,
  )
  const connect = new ConnectClient(config.connectUrl)
  const functions = new FunctionLibrary(
    config.extensionDir === null ? [] : await loadFunctions(config.extensionDir),
  )
  const options = {
    title: 'Sluice SQL',
    defaultPort: 8088,
    bodyBytesMax: 2 * SQL_LENGTH_MAX,
    hasStreamedRequests: true,
    servesHttp2: true,
    internalPath: PEER_PATH,
    mapError,
  }
  const http = await createHttpServer(context, options)
  http.checkConfigs()
  if (config.storage === 'memory')
    log.info('State is kept in memory, and is restored from the cluster at each start')
  const client = resources.add(
    new Client(resources.add(world.connect({ ...connection, clientId: 'sluice-sql' }))),
  )
  const topic = { name: `${config.prefix}commands`, replicationFactor: config.replicationFactor }
  await whenReachable(() => ensureCompactedTopic(client, topic, log), START_TIMEOUT_MS, world.clock, log)
  const commands = resources.add(new CommandLog(client, world.clock, topic.name))
  await commands.load()
  const { app } = http
  acceptJson(app, /^application\/(json|vnd\.ksql)/)
  const peers = new Peers(app, http.listener, () => commands.secret)
  const schemas = registry === null ? noSchemas : registrySchemas(registry)
  const applications = new Applications(client, config, peers, log)
  resources.add({ close: () => applications.cluster?.close() })
  const queries = resources.add(new PersistentQueries(applications, { functions, schemas }, log))
  const engine = resources.add(
    new Engine({ client, config, commands, functions, schemas, applications, queries }),
  )
  const services = { engine, connect, transient: new TransientQueries(engine, registry, log) }
  addMetrics(http.metrics, queries, services.transient)
  addInfoRoutes(app, services, () => peers.url)
  if (config.queriesFile === null) {
    addStatementRoute(app, services, log)
    addQueryRoutes(app, services, log)
    await addInsertsRoute(app, services, log)
  } else await runQueriesFile(config.queriesFile, engine)
  const bound = await resources.add(http).listen()
  // It closes before the listener, which would otherwise wait for push queries.
  resources.add(services.transient)
  peers.url = bound.url
  applications.cluster = world.connect({ ...connection, clientId: bound.url })
  commands.onChange = () => queries.follow(commands.catalog)
  commands.onChange()
  const sweep = (): void =>
    void applications
      .sweep(commands.catalog)
      .catch((error: Error) => log.debug(`Did not look for the topics of ended queries: ${error.message}`))
  const timer = setInterval(sweep, SWEEP_INTERVAL_MS)
  resources.add({ close: () => clearInterval(timer) })
  sweep()
  return { ...bound, failure: commands.failure }
}

export const sqlService: ServiceDefinition = {
  environmentPrefix: 'KSQL_',
  bootstrapConfig: 'bootstrap.servers',
  start: (context) => runService((resources) => open(context, resources)),
}
