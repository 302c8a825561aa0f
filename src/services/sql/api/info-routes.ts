/** The routes that describe the server. */

import { timeoutSignal } from '../../../runtime/scheduling/waiting.ts'
import { RESPONDED, type Routes } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { callerOf } from '../../common/http/caller.ts'
import { HttpError } from '../../common/http/errors.ts'
import type { Engine } from '../server/engine.ts'
import { isSettable } from '../session.ts'
import { fetchHosts } from './descriptions.ts'
import { commandStatus } from './entities.ts'

/** The version of ksqlDB whose API this is. Clients compare it. */
const API_VERSION = '8.0.0'
const HEALTH_TIMEOUT_MS = 5_000

const clusterId = s.nullable(s.string)
const serverInfo = s.object({
  version: s.string,
  kafkaClusterId: clusterId,
  ksqlServiceId: s.string,
  serverStatus: s.string,
})
const clusters = s.object({ 'kafka-cluster': clusterId, 'ksql-cluster': s.string })
const scope = s.named('Scope', s.object({ scope: s.object({ path: s.array(s.string), clusters }) }))
const health = s.object({
  isHealthy: s.boolean,
  details: s.record(s.object({ isHealthy: s.boolean })),
  serverState: s.string,
})
const hostStatus = s.object({ hostAlive: s.boolean, lastStatusUpdateMs: s.integer })

function addIdentityRoutes(routes: Routes, { client, config }: Engine): void {
  const fetchClusterId = async (): Promise<string | null> => (await client.admin.describeCluster()).clusterId
  const fetchScope = async (): Promise<s.Infer<typeof scope>> => ({
    scope: {
      path: [],
      clusters: { 'kafka-cluster': await fetchClusterId(), 'ksql-cluster': config.serviceId },
    },
  })

  routes.add(
    'GET /',
    { id: 'redirectToInfo', summary: 'Redirect to /info', statuses: [307] },
    ({ reply }) => {
      void reply.redirect('/info', 307)
      return RESPONDED
    },
  )
  routes.add(
    'GET /info',
    { id: 'getInfo', summary: 'Describe the server', response: s.object({ KsqlServerInfo: serverInfo }) },
    async () => ({
      KsqlServerInfo: {
        version: API_VERSION,
        kafkaClusterId: await fetchClusterId(),
        ksqlServiceId: config.serviceId,
        serverStatus: 'RUNNING',
      },
    }),
  )
  routes.add(
    'GET /v1/metadata',
    {
      id: 'getMetadata',
      summary: 'Get the version and the ids',
      response: s.object({ version: s.string, clusterId: scope }),
    },
    async () => ({ version: API_VERSION, clusterId: await fetchScope() }),
  )
  routes.add(
    'GET /v1/metadata/id',
    { id: 'getIds', summary: 'Get the ids of the cluster and the service', response: scope },
    fetchScope,
  )
  routes.add(
    'GET /is_valid_property/:name',
    { id: 'checkProperty', summary: 'Check that a session can set a property', response: s.boolean },
    ({ params }) => {
      if (isSettable(params.name)) return true
      throw new HttpError(40_000, 'A session cannot set this property.')
    },
  )
}

function addStatusRoutes(routes: Routes, engine: Engine, url: () => string): void {
  const { client, commands, world } = engine
  routes.add(
    'GET /healthcheck',
    { id: 'checkHealth', summary: 'Check that the cluster responds', response: health, statuses: [200, 503] },
    async ({ reply }) => {
      const signal = timeoutSignal(world.clock, HEALTH_TIMEOUT_MS)
      const isHealthy = await client.admin.describeCluster({ signal }).then(
        () => true,
        () => false,
      )
      if (!isHealthy) reply.code(503)
      const details = {
        metastore: { isHealthy: true },
        commandRunner: { isHealthy: true },
        kafka: { isHealthy },
      }
      return { isHealthy, details, serverState: 'READY' }
    },
  )
  // The ids of commands name every stream and table.
  routes.requiring('cluster:DESCRIBE_CONFIGS').add(
    'GET /status',
    {
      id: 'listCommands',
      summary: 'List the commands that took effect',
      response: s.object({ commandStatuses: s.record(s.string) }),
    },
    () => ({
      commandStatuses: Object.fromEntries([...commands.statuses.keys()].map((id) => [id, 'SUCCESS'])),
    }),
  )
  routes.add(
    'GET /status/:type/:entity/:action',
    { id: 'getCommand', summary: 'Get the status of a command', response: commandStatus },
    async ({ params: { type, entity, action }, request }) => {
      await commands.catchUp()
      const message =
        commands.statuses.get(`${type}/${entity}/${action}`) ??
        commands.statuses.get(`${type}/\`${entity}\`/${action}`)
      if (message === undefined) throw new HttpError(40_400, 'Command not found')
      // The statement names columns, and may quote data.
      const maySee = await callerOf(request).rights.hasOnCluster('ALTER')
      return { status: 'SUCCESS', message: maySee ? message : 'The statement took effect.' }
    },
  )
  routes.add(
    'GET /clusterStatus',
    {
      id: 'listServers',
      summary: 'List the servers that run queries',
      response: s.object({ clusterStatus: s.record(hostStatus) }),
    },
    async () => {
      const others = await fetchHosts([...engine.catalog.queries.values()], engine)
      const hosts = [url().replace(/^\w+:\/\//, ''), ...others.flat()]
      const status = { hostAlive: true, lastStatusUpdateMs: world.clock.wallMs() }
      return { clusterStatus: Object.fromEntries(hosts.map((host) => [host, status])) }
    },
  )
}

/** `url` is known once the server listens. */
export function addInfoRoutes(routes: Routes, engine: Engine, url: () => string): void {
  addIdentityRoutes(routes, engine)
  addStatusRoutes(routes, engine, url)
}
