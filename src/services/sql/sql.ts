/** Assembles a SQL server. */

import type { Registry } from '@prometheus-io/client'
import { Client } from '../../client/index.ts'
import { messageOf } from '../../common/errors.ts'
import type { Resources } from '../../common/resources.ts'
import type { Log } from '../../runtime/log.ts'
import { repeat } from '../../runtime/scheduling/waiting.ts'
import { ASSIGNOR_NAME } from '../../streams/runtime/assignor.ts'
import { ensureCompactedTopic, whenReachable } from '../common/compacted-topic.ts'
import { acceptJson } from '../common/http/json-body.ts'
import { createHttpServer } from '../common/http/server.ts'
import { OffsetKeeper } from '../common/offset-keeper.ts'
import { registryClientOf } from '../common/registry-client.ts'
import { SubjectGuard } from '../common/security/subject-guard.ts'
import {
  kafkaConnection,
  type RunningService,
  runService,
  type ServiceContext,
  type ServiceDefinition,
} from '../common/service.ts'
import { watchReplicas } from '../common/state-replicas.ts'
import { guardCallerPath, withoutCallerPath } from './api/caller-path.ts'
import { ConnectorStatements } from './api/connectors.ts'
import { createRoutes, mapError } from './api/errors.ts'
import { addInfoRoutes } from './api/info-routes.ts'
import { addInsertsRoute } from './api/inserts-route.ts'
import { addQueryRoutes } from './api/query-routes.ts'
import { addStatementRoute } from './api/routes.ts'
import { noSchemas, registrySchemas } from './formats/schema-store.ts'
import { FunctionLibrary } from './functions/library.ts'
import { loadFunctions } from './functions/user-defined.ts'
import { SQL_LENGTH_MAX } from './limits.ts'
import { Applications } from './server/applications.ts'
import { CommandLog } from './server/command-log.ts'
import { type SqlConfig, sqlConfigOf } from './server/config.ts'
import { Engine } from './server/engine.ts'
import { runQueriesFile } from './server/headless.ts'
import { addMetrics } from './server/metrics.ts'
import { PEER_PATH, Peers } from './server/peers.ts'
import { PersistentQueries } from './server/persistent-queries.ts'
import { TransientQueries } from './server/transient-queries.ts'

const START_TIMEOUT_MS = 60_000
const SWEEP_INTERVAL_MS = 300_000
const PEER_POLL_INTERVAL_MS = 5_000

const HTTP_OPTIONS = {
  title: 'Sluice SQL',
  defaultPort: 8088,
  bodyBytesMax: 2 * SQL_LENGTH_MAX,
  hasStreamedRequests: true,
  servesHttp2: true,
  internalPath: PEER_PATH,
  rewriteUrl: withoutCallerPath,
  mapError,
}

/** Reads the configs of the cluster, the registry and Connect, and loads the user's functions. It contacts no server. */
async function loadDependencies(context: ServiceContext, config: SqlConfig) {
  const { world } = context
  // Without `security.protocol`, the plain `ssl.*` configs are only the listener's.
  const clientPrefix = context.config.text('security.protocol') ? '' : 'ksql.streams.'
  const connection = await kafkaConnection(context, clientPrefix, '')
  const registryConfig = context.config.alsoWithout('ksql.', /^schema\.registry\.(url|basic\.auth\.|ssl\.)/)
  const registry = await registryClientOf(registryConfig, world)
  const connect = await ConnectorStatements.open(config.connectUrl, context)
  const userDefined = config.extensionDir === null ? [] : await loadFunctions(config.extensionDir)
  return { connection, registry, connect, functions: new FunctionLibrary(userDefined, world) }
}

async function loadCommands(
  client: Client,
  config: SqlConfig,
  { log, world, metrics }: ServiceContext & { readonly metrics: Registry },
  resources: Resources,
): Promise<CommandLog> {
  const topic = { name: `${config.prefix}commands`, replicationFactor: config.replicationFactor }
  await whenReachable(() => ensureCompactedTopic(client, topic, log), START_TIMEOUT_MS, world.clock, log)
  resources.add(watchReplicas({ client, clock: world.clock, log, metrics }, [topic]))
  const commands = resources.add(new CommandLog(client, world, topic.name))
  await commands.load()
  return commands
}

/** Keeps the running queries in line with the catalog, and removes what ended ones have left behind. */
function runQueries(
  { applications, commands, queries, world }: Engine,
  peers: Peers,
  log: Log,
  resources: Resources,
): void {
  commands.onChange = () => queries.follow(commands.catalog)
  commands.onChange()

  peers.localProblems = () => queries.localProblems
  const polls = repeat(world.clock, PEER_POLL_INTERVAL_MS, () => void queries.pollPeers(peers))
  resources.defer(() => polls.cancel())

  const sweep = (): void =>
    void applications
      .sweep(commands.catalog)
      .catch((error: unknown) =>
        log.debug(`Did not look for the topics of ended queries: ${messageOf(error)}`),
      )
  const timer = repeat(world.calendar, SWEEP_INTERVAL_MS, sweep)
  resources.defer(() => timer.cancel())
  sweep()
}

function keepQueryOffsets({ applications, commands, config }: Engine, context: ServiceContext): OffsetKeeper {
  return new OffsetKeeper({
    ...context,
    assignors: [ASSIGNOR_NAME],
    sessionTimeoutMs: config.sessionTimeoutMs,
    listGroupIds: () => [...commands.catalog.queries.values()].map((query) => applications.idOf(query)),
  })
}

async function open(
  context: ServiceContext,
  resources: Resources,
): Promise<Pick<RunningService, 'url' | 'addresses' | 'failure'>> {
  const { log, world } = context
  const config = sqlConfigOf(context.config)
  const { connection, registry, connect, functions } = await loadDependencies(context, config)
  const http = await createHttpServer(context, { ...HTTP_OPTIONS, connection })
  http.checkConfigs()
  if (config.storage === 'memory')
    log.info('State is kept in memory, and is restored from the cluster at each start')

  const cluster = resources.add(world.connect({ ...connection, clientId: 'sluice-sql' }))
  const client = resources.add(new Client(cluster))
  const commands = await loadCommands(client, config, { ...context, metrics: http.metrics }, resources)

  const { app } = http
  guardCallerPath(app)
  acceptJson(app, /^application\/(json|vnd\.ksql)/)
  const peers = new Peers(app, http.listener, world.http, () => commands.secret)
  const schemas = registry === null ? noSchemas : registrySchemas(registry)
  const applications = new Applications(client, config, peers, context)
  resources.defer(() => applications.cluster?.close())
  const queries = resources.add(
    new PersistentQueries({ applications, client, functions, schemas, clock: world.clock, log }),
  )
  const subjectGuard = registry && new SubjectGuard(registry, world.clock)
  const engine = resources.add(
    new Engine({ world, client, config, commands, functions, schemas, subjectGuard, applications, queries }),
  )
  const services = { engine, connect, transient: new TransientQueries(engine, registry, log) }

  const routes = createRoutes(app)
  addMetrics(http.metrics, queries, services.transient)
  addInfoRoutes(routes.requiring('login'), engine, () => peers.url)
  if (config.queriesFile === null) {
    addStatementRoute(routes.requiring('request'), services, log)
    addQueryRoutes(routes.requiring('request'), services, log)
    await addInsertsRoute(app, services, log)
  } else await runQueriesFile(config.queriesFile, engine)

  const bound = await resources.add(http).listen()
  // It closes before the listener, which would otherwise wait for push queries.
  resources.add(services.transient)

  // A query advertises this server's URL, so none starts earlier.
  peers.url = bound.url
  applications.cluster = world.connect({ ...connection, clientId: bound.url })
  runQueries(engine, peers, log, resources)
  resources.add(keepQueryOffsets(engine, { ...context, connection }))
  return { ...bound, failure: commands.failure }
}

export const sqlService: ServiceDefinition = {
  environmentPrefix: 'KSQL_',
  bootstrapConfig: 'bootstrap.servers',
  start: (context) => runService((resources) => open(context, resources)),
}
