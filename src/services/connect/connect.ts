/** Assembles a Connect worker. */

import { Client, ClientError } from '../../client/index.ts'
import { isLoopback } from '../../common/address.ts'
import { parseProperties } from '../../common/config/properties.ts'
import { messageOf } from '../../common/errors.ts'
import { Resources } from '../../common/resources.ts'
import { decodeText } from '../../common/text-file.ts'
import { keepRecordsYoung } from '../../runtime/node/process/heap.ts'
import { readConfigFile } from '../common/config.ts'
import { TooManyWritesError, WriteError } from '../common/fenced-writer.ts'
import { HttpError } from '../common/http/errors.ts'
import { Forwarder } from '../common/http/forward.ts'
import { acceptJson } from '../common/http/json-body.ts'
import { createHttpServer } from '../common/http/server.ts'
import {
  kafkaConnection,
  type RunningService,
  runService,
  type ServiceContext,
  type ServiceDefinition,
} from '../common/service.ts'
import { watchReplicas } from '../common/state-replicas.ts'
import { ConfigError, validateConfig } from './api/index.ts'
import { WorkerGroup } from './cluster/worker-group.ts'
import type { FileRules } from './config/allowed-directories.ts'
import { ConfigProviders } from './config/providers.ts'
import { type WorkerConfig, workerConfigOf } from './config/worker-config.ts'
import { parseExactJson } from './converters/exact-json.ts'
import { loadPluginPath } from './plugins/plugin-path.ts'
import { Plugins } from './plugins/plugins.ts'
import { Connectors } from './rest/connectors.ts'
import { createRouter } from './rest/router.ts'
import { addRoutes } from './rest/routes.ts'
import { type Creation, readCreation } from './rest/schemas.ts'
import { ConnectMetrics } from './runtime/metrics.ts'
import { keepSinkOffsets } from './runtime/sink-groups.ts'
import { NO_ASSIGNMENT, Worker } from './runtime/worker.ts'
import type { WorkerContext } from './runtime/worker-context.ts'
import { openDistributedStores, openStandaloneStores } from './storage/stores.ts'

/** A config and those of its tasks must each fit in a record. */
const BODY_BYTES_MAX = 512 * 1024

function mapError(error: unknown): HttpError | null {
  if (error instanceof ConfigError) return new HttpError(400, error.message)
  if (error instanceof TooManyWritesError) return new HttpError(429, error.message)
  if (error instanceof WriteError)
    return new HttpError(503, `The change may not have been stored: ${error.message}`)
  if (error instanceof ClientError) return new HttpError(error.retriable ? 503 : 500, error.message)
  return null
}

async function loadConnections(context: ServiceContext) {
  const connection = await kafkaConnection(context, '')
  const inherited = { ...context, connection }
  const connections = {
    producer: await kafkaConnection(inherited, 'producer.'),
    consumer: await kafkaConnection(inherited, 'consumer.'),
    admin: await kafkaConnection(inherited, 'admin.'),
  }
  return { connection, connections }
}

function fileRulesOf({ configFiles = [] }: ServiceContext, config: WorkerConfig, host: string): FileRules {
  const { allowedDirectories, offsetFile } = config
  const presets = isLoopback(host) ? [process.cwd()] : []
  return {
    directories: allowedDirectories.length > 0 ? allowedDirectories : presets,
    ownFiles: offsetFile === null ? configFiles : [...configFiles, offsetFile],
  }
}

async function checkConverters({ converters }: WorkerConfig, plugins: Plugins): Promise<void> {
  for (const [role, { name, properties }] of Object.entries(converters)) {
    const plugin = await plugins.load('converter', name).catch((error: Error) => {
      throw new ConfigError(`${role}.converter`, error.message)
    })
    // A missing key may still come from a connector.
    for (const [key, problem] of validateConfig(plugin.config, properties).problems)
      if (key in properties && !key.startsWith('schema.registry.ssl.'))
        throw new ConfigError(`${role}.converter.${key}`, problem)
  }
}

function readConnectorFile(path: string): Creation {
  const text = decodeText(readConfigFile(path))
  const parsed =
    path.endsWith('.json') || /^\s*\{/.test(text)
      ? (parseExactJson(text) as Record<string, unknown>)
      : Object.fromEntries(parseProperties(text).map(({ key, value }) => [key, value]))
  return readCreation(typeof parsed?.config === 'object' ? parsed : { name: parsed?.name, config: parsed })
}

/** A standalone worker leads for as long as it runs, and has every task. */
async function runStandalone(context: WorkerContext, worker: Worker, leaderUrl: string): Promise<void> {
  const { signal: term } = new AbortController()
  const { configs, config } = context
  configs.onChange = () =>
    void worker.assign({ generation: 0, taskKeys: new Set(configs.taskKeys), leaderUrl, term })
  configs.onChange()
  for (const path of config.connectorFiles)
    try {
      const { name, properties, state } = readConnectorFile(path)
      await new Connectors(context).put(term, name, properties, state)
    } catch (error) {
      throw new Error(`${path}: ${messageOf(error)}`)
    }
}

export function startConnect(service: ServiceContext): Promise<RunningService> {
  return runService(async (resources) => {
    const { log, world } = service
    const config = workerConfigOf(service.config)
    const { connection, connections } = await loadConnections(service)
    const cluster = resources.add(world.connect({ ...connection, clientId: 'sluice-connect' }))
    const client = new Client(cluster)
    // Tasks have waited for their own writes, and the cluster may be down.
    resources.add({ close: () => client.close({ signal: AbortSignal.abort() }) })

    // Closed after the server, so that requests in progress still have their stores.
    const background = resources.add(new Resources())
    const server = resources.add(
      await createHttpServer(service, {
        title: 'Sluice Connect',
        defaultPort: 8083,
        bodyBytesMax: BODY_BYTES_MAX,
        tlsPrefix: 'listeners.https.',
        connection,
        mapError,
      }),
    )
    const files = fileRulesOf(service, config, server.listener.host)
    const providers = new ConfigProviders(service.config, files)
    server.checkConfigs()

    const plugins = new Plugins(await loadPluginPath(config.pluginPath, log))
    await checkConverters(config, plugins)
    const { failures, ...stores } =
      config.offsetFile === null
        ? await openDistributedStores({ client, clock: world.clock, config, log }, background)
        : await openStandaloneStores(config.offsetFile)
    if (config.offsetFile === null) {
      const stateTopics = [config.configTopic, config.offsetTopic, config.statusTopic]
      background.add(watchReplicas({ client, clock: world.clock, log, metrics: server.metrics }, stateTopics))
    }
    const metrics = new ConnectMetrics(server.metrics)
    const parts = { ...stores, world, config, log, plugins, providers, files, metrics, client, connections }

    let worker: Worker | null = null
    const offsetKeeper = background.add(keepSinkOffsets(parts, () => Boolean(worker?.assignment.term)))
    const context = { ...parts, offsetKeeper }
    const forwarder = new Forwarder(world.http, server.listener)
    acceptJson(server.app, /^application\/json\b/, parseExactJson)
    addRoutes(
      createRouter(server.app, context, forwarder, () => worker?.assignment ?? NO_ASSIGNMENT),
      context,
    )
    const bound = await server.listen()
    const url = new URL(bound.url)
    url.hostname = config.advertisedHost || url.hostname
    url.port = String(config.advertisedPort || url.port)

    worker = background.add(new Worker(context, url.host))
    if (config.offsetFile !== null) await runStandalone(context, worker, url.origin)
    const group =
      config.offsetFile === null
        ? [background.add(new WorkerGroup(cluster, context, worker, url.origin)).failure]
        : []
    return { ...bound, failure: Promise.race([...failures, ...group]) }
  })
}

export const connectService: ServiceDefinition = {
  environmentPrefix: 'CONNECT_',
  bootstrapConfig: 'bootstrap.servers',
  start(context) {
    keepRecordsYoung()
    return startConnect(context)
  },
}
