/** `POST /ksql`, and the routes that describe the server. */
import type { FastifyInstance } from 'fastify'
import type { Log } from '../../../runtime/log.ts'
import { HttpError } from '../../common/http/errors.ts'
import { PROPERTIES, propertyName } from '../session.ts'
import { splitStatements } from '../syntax/lexer.ts'
import { openSession, type Services } from './context.ts'
import { type Entity, hostsOf } from './descriptions.ts'
import { errorBody } from './errors.ts'
import { executeStatement } from './statements.ts'
import { lifetimeOf } from './streaming.ts'

/** The version of ksqlDB whose API this is. Clients compare it. */
const API_VERSION = '8.0.0'
const HEALTH_TIMEOUT_MS = 5_000

/** A connector's properties have passwords. */
function masked(text: string): string {
  return /^CREATE\s+(SOURCE|SINK)\s+CONNECTOR/i.test(text)
    ? text.replace(/(=\s*)'(?:[^']|'')*'/g, "$1'[string]'")
    : text
}

export function addStatementRoute(app: FastifyInstance, services: Services, log: Log): void {
  app.post('/ksql', async (request, reply) => {
    const entities: Entity[] = []
    let statementText = ''
    try {
      const { sql, session } = await openSession(request.body, services)
      const context = { ...services, session, signal: lifetimeOf(reply).signal }
      const statements = splitStatements(sql)
      await services.engine.commands.catchUp()
      for (const { text: written } of statements) {
        statementText = masked(written)
        const { statement, text } = session.parse(written, services.engine.catalog)
        const entity = await executeStatement(statement, text, context)
        if (entity !== null) entities.push({ ...entity, statementText: masked(text), warnings: [] })
      }
      return entities
    } catch (error) {
      const { status, body } = errorBody(error, log)
      // The statements before it have taken effect.
      return await reply.code(status).send({ ...body, '@type': 'statement_error', statementText, entities })
    }
  })
}

export function addInfoRoutes(app: FastifyInstance, { engine }: Services, url: () => string): void {
  const { client, commands, config } = engine
  const clusterId = async (): Promise<string | null> => (await client.admin.describeCluster()).clusterId
  const scope = async (): Promise<Entity> => ({
    scope: { path: [], clusters: { 'kafka-cluster': await clusterId(), 'ksql-cluster': config.serviceId } },
  })
  app.get('/', async (_request, reply) => await reply.redirect('/info', 307))
  app.get('/info', async () => ({
    KsqlServerInfo: {
      version: API_VERSION,
      kafkaClusterId: await clusterId(),
      ksqlServiceId: config.serviceId,
      serverStatus: 'RUNNING',
    },
  }))
  app.get('/v1/metadata', async () => ({ version: API_VERSION, clusterId: await scope() }))
  app.get('/v1/metadata/id', scope)
  app.get('/healthcheck', async (_request, reply) => {
    const isHealthy = await client.admin
      .describeCluster({ signal: AbortSignal.timeout(HEALTH_TIMEOUT_MS) })
      .then(
        () => true,
        () => false,
      )
    const details = {
      metastore: { isHealthy: true },
      commandRunner: { isHealthy: true },
      kafka: { isHealthy },
    }
    return await reply.code(isHealthy ? 200 : 503).send({ isHealthy, details, serverState: 'READY' })
  })
  app.get('/status', async () => ({
    commandStatuses: Object.fromEntries([...commands.statuses.keys()].map((id) => [id, 'SUCCESS'])),
  }))
  app.get<{ Params: Record<string, string> }>(
    '/status/:type/:entity/:action',
    async ({ params: { type, entity, action } }) => {
      await commands.catchUp()
      const message =
        commands.statuses.get(`${type}/${entity}/${action}`) ??
        commands.statuses.get(`${type}/\`${entity}\`/${action}`)
      if (message === undefined) throw new HttpError(40_400, 'Command not found')
      return { status: 'SUCCESS', message }
    },
  )
  app.get('/clusterStatus', async () => {
    const hosts = [
      url().replace(/^\w+:\/\//, ''),
      ...(await hostsOf([...engine.catalog.queries.values()], engine)).flat(),
    ]
    return {
      clusterStatus: Object.fromEntries(
        hosts.map((host) => [host, { hostAlive: true, lastStatusUpdateMs: Date.now() }]),
      ),
    }
  })
  app.get<{ Params: { name: string } }>('/is_valid_property/:name', async ({ params: { name } }) => {
    if (!PROPERTIES.has(propertyName(name)))
      throw new HttpError(40_000, 'A session cannot set this property.')
    return true
  })
}
