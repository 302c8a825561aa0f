/** Assembles the Schema Registry. It serves reads once it has loaded `_schemas`, and writes once there is a leader. */

import { Gauge } from '@prometheus-io/client'
import { Client } from '../../client/index.ts'
import { messageOf } from '../../common/errors.ts'
import { Resources } from '../../common/resources.ts'
import { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import { timeoutSignal } from '../../runtime/scheduling/waiting.ts'
import { ensureCompactedTopic, whenReachable } from '../common/compacted-topic.ts'
import { FencedWriter } from '../common/fenced-writer.ts'
import * as s from '../common/http/api/schema.ts'
import { Forwarder } from '../common/http/forward.ts'
import { createHttpServer } from '../common/http/server.ts'
import { LeaderElection } from '../common/leader-election.ts'
import {
  kafkaConnection,
  type RunningService,
  runService,
  type ServiceContext,
  type ServiceDefinition,
} from '../common/service.ts'
import { watchReplicas } from '../common/state-replicas.ts'
import { TopicReader } from '../common/topic-reader.ts'
import { registryOptionsOf } from './config.ts'
import { mapRegistryError } from './errors.ts'
import { registryLimits } from './limits.ts'
import { rewriteContextPath } from './routes/context-path.ts'
import { type RouteContext, routeContext } from './routes/route-context.ts'
import { addSchemaRoutes } from './routes/schemas.ts'
import { addSettingsRoutes } from './routes/settings.ts'
import { addSubjectRoutes } from './routes/subjects.ts'
import { RegistryParser } from './schema-parser.ts'
import { Settings } from './settings.ts'
import { RegistryState } from './store/state.ts'
import { RegistryStore } from './store/store.ts'

/** A record that no registry can have written is skipped, because nothing could remove it while the registry is down. */
function readInto(
  state: RegistryState,
  client: Client,
  topic: string,
  { world, log }: ServiceContext,
): TopicReader {
  return new TopicReader(client, world.clock, topic, ({ key, value, offset }) => {
    try {
      state.apply(key?.toString() ?? '', value?.toString() ?? null)
    } catch (error) {
      const reason = error instanceof SyntaxError ? 'it is not JSON' : messageOf(error)
      log.error(`Skipped the record at offset ${offset} of ${topic}: ${reason}`)
    }
  })
}

function addRoutes(context: RouteContext, { admin }: Client, isModeMutable: boolean): void {
  const general = context.routes.requiring('login')
  general.add(
    'GET /',
    { id: 'ping', summary: 'Check that the registry responds', response: s.object({}) },
    () => ({}),
  )
  const clusters = s.object({ 'kafka-cluster': s.nullable(s.string) })
  general.add(
    'GET /v1/metadata/id',
    {
      id: 'getIds',
      summary: 'Get the id of the cluster that stores the schemas',
      response: s.object({ scope: s.object({ path: s.array(s.string), clusters }) }),
    },
    async () => ({
      scope: { path: [], clusters: { 'kafka-cluster': (await admin.describeCluster()).clusterId } },
    }),
  )
  // Confluent's serializers look a topic's subject up here, and fall back to the subject name strategy.
  general.add(
    'GET /associations/resources/:namespace/:name',
    {
      id: 'listAssociations',
      summary: 'List associations, of which there are none',
      response: s.array(s.unknown),
    },
    () => [],
  )
  addSubjectRoutes(context)
  addSchemaRoutes(context)
  addSettingsRoutes(context, isModeMutable)
}

export function startRegistry(context: ServiceContext): Promise<RunningService> {
  return runService(async (resources) => {
    const { config, log, world } = context
    const { clock } = world
    const { topic, groupId, ...options } = registryOptionsOf(config)
    const connection = await kafkaConnection(context, 'kafkastore.')
    const cluster = resources.add(world.connect({ ...connection, clientId: 'sluice-registry' }))
    const client = resources.add(new Client(cluster))
    // Closed after the server, so that requests in progress still have a leader and a reader.
    const background = resources.add(new Resources())
    let election: LeaderElection | null = null
    const server = resources.add(
      await createHttpServer(context, {
        title: 'Sluice Schema Registry',
        defaultPort: 8081,
        bodyBytesMax: registryLimits.bodyBytesMax,
        connection,
        rewriteUrl: rewriteContextPath,
        mapError: mapRegistryError,
      }),
    )
    server.checkConfigs()
    const stateTopic = { name: topic, replicationFactor: options.replicationFactor }
    await whenReachable(
      () => ensureCompactedTopic(client, stateTopic, log),
      options.startTimeoutMs,
      clock,
      log,
    )
    background.add(watchReplicas({ client, clock, log, metrics: server.metrics }, [stateTopic]))
    const state = new RegistryState()
    const reader = background.add(readInto(state, client, topic, context))
    await reader.catchUp(timeoutSignal(clock, options.startTimeoutMs))
    const store = new RegistryStore({
      reader,
      // The id follows the topic and not the group, so that instances in different groups fence each other too.
      writer: background.add(
        new FencedWriter(client, reader, { topic, transactionalId: `schema-registry-${topic}` }),
      ),
      forwarder: new Forwarder(world.http, server.listener),
      clock,
      election: () => election,
      writeTimeoutMs: options.writeTimeoutMs,
    })
    const view = {
      state,
      settings: new Settings(state, options),
      parser: new RegistryParser(state),
      slicer: new TimeSlicer(clock),
    }
    addRoutes(routeContext(server.app, view, store), client, options.isModeMutable)
    new Gauge({
      name: 'sluice_registry_leader',
      help: '1 if this instance is the leader.',
      registers: [server.metrics],
      collect() {
        this.set(election?.leader?.isSelf ? 1 : 0)
      },
    })
    const bound = await server.listen()
    election = background.add(
      new LeaderElection(cluster, { ...options, groupId, protocolType: 'sr', url: bound.url }, clock, log),
    )
    return { ...bound, failure: reader.failure }
  })
}

export const registryService: ServiceDefinition = {
  environmentPrefix: 'SCHEMA_REGISTRY_',
  bootstrapConfig: 'kafkastore.bootstrap.servers',
  start: startRegistry,
}
