/** Assembles the web console. It keeps no state in Kafka, and starts also while a cluster is unreachable. */

import { setFlagsFromString } from 'node:v8'
import { Gauge } from '@prometheus-io/client'
import { sum } from '../../admin-tools/partial-results.ts'
import { acceptJson } from '../common/http/json-body.ts'
import { createHttpServer, type HttpServer } from '../common/http/server.ts'
import { SubjectGuard } from '../common/security/subject-guard.ts'
import {
  type RunningService,
  runService,
  type ServiceContext,
  type ServiceDefinition,
} from '../common/service.ts'
import { addAssetRoutes } from './assets.ts'
import { loadClusters, type ServedCluster } from './clusters.ts'
import { CONSOLE_CONFIG } from './config.ts'
import { Connectors } from './connect/connectors.ts'
import { mapConsoleError, withHint } from './errors.ts'
import { consoleLimits } from './limits.ts'
import { ScanSlots } from './records/scan-slots.ts'
import { addAdministrationRoutes } from './routes/administration.ts'
import { addBackupRoutes } from './routes/backups.ts'
import { addClusterRoutes } from './routes/cluster.ts'
import { addConfigRoutes } from './routes/configs.ts'
import { addConnectRoutes } from './routes/connect.ts'
import { addDeadLetterRoutes } from './routes/dead-letters.ts'
import { addDenialsRoute } from './routes/denials.ts'
import { addGroupRoutes } from './routes/groups.ts'
import { addImportRoutes } from './routes/imports.ts'
import { addLoginRoutes } from './routes/login.ts'
import { addPipelinesRoute } from './routes/pipelines.ts'
import { addRecordRoutes } from './routes/records.ts'
import { Router } from './routes/router.ts'
import { addScanRoutes } from './routes/scans.ts'
import { addSchemaRoutes } from './routes/schemas.ts'
import { addSqlRoutes } from './routes/sql.ts'
import { addTopicSchemaRoutes } from './routes/topic-schemas.ts'
import { addTopicRoutes } from './routes/topics.ts'
import { addTransactionRoutes } from './routes/transactions.ts'
import { addTroubleRoute } from './routes/trouble.ts'
import { addUsageRoutes } from './routes/usage.ts'
import { SessionStore } from './sessions/session-store.ts'

function addGauge({ metrics }: HttpServer, name: string, help: string, read: () => number): void {
  const gauge: Gauge = new Gauge({ name, help, registers: [metrics], collect: () => gauge.set(read()) })
}

function addRoutes(
  router: Router,
  { registry, connect, sql, prices, masks }: ServedCluster,
  {
    log,
    world,
    slots,
    hint,
  }: ServiceContext & { readonly slots: ScanSlots; readonly hint: string | undefined },
): void {
  const asUser = router.requiring('kafka')
  const scans = { registry, masks, slots, log }
  const connectors = connect && new Connectors(connect)
  const guard = registry && new SubjectGuard(registry, world.clock)

  addClusterRoutes(asUser, [
    ...(registry ? (['registry'] as const) : []),
    ...(connect ? (['connect'] as const) : []),
    ...(sql ? (['sql'] as const) : []),
  ])
  addTroubleRoute(router, { registry, connectors, sql: sql?.asConsole ?? null, hint })
  addDenialsRoute(router)
  addConfigRoutes(asUser)
  addTopicRoutes(asUser, masks)
  addRecordRoutes(asUser, scans, guard)
  addImportRoutes(asUser)
  addScanRoutes(asUser, scans)
  addDeadLetterRoutes(asUser, scans, guard)
  addGroupRoutes(asUser, scans)
  addAdministrationRoutes(asUser)
  addTransactionRoutes(asUser)
  addUsageRoutes(asUser, prices)
  addBackupRoutes(asUser)

  if (registry && guard) {
    addSchemaRoutes(router, registry, guard)
    addTopicSchemaRoutes(router, registry, guard)
  }
  if (connect && connectors) addConnectRoutes(router, connect, connectors)
  if (sql !== null) addSqlRoutes(router, sql, scans)
  if (connectors !== null || sql !== null) addPipelinesRoute(router, connectors, sql)
}

export function startConsole(context: ServiceContext): Promise<RunningService> {
  return runService(async (resources) => {
    const { config, log, world } = context
    const clusters = await loadClusters(context)
    const hint = config.get(CONSOLE_CONFIG, 'unreachable.service.hint') ?? undefined

    const server = resources.add(
      await createHttpServer(context, {
        title: 'Sluice Console',
        defaultPort: 8080,
        bodyBytesMax: consoleLimits.bodyBytesMax,
        hasOwnLogin: clusters.every(({ access }) => access.needsLogin),
        connection: clusters[0].access.connection,
        mapError: (error) => withHint(mapConsoleError(error), hint),
      }),
    )
    server.checkConfigs()
    acceptJson(server.app, /^application\/json\b/)
    await addAssetRoutes(server.app, world.random)

    const slots = new ScanSlots()
    const stores = clusters.map((cluster) => {
      const clusterLog = clusters.length > 1 ? log.child({ cluster: cluster.name }) : log
      // Closed before the server, which would otherwise wait for the live tails.
      const sessions = resources.add(new SessionStore(cluster.access, world, clusterLog))
      const router = new Router(server.app, sessions, clusterLog, cluster)
      addLoginRoutes(router, sessions, clusters)
      addRoutes(router, cluster, { ...context, log: clusterLog, slots, hint })
      return sessions
    })

    addGauge(server, 'sluice_console_sessions', 'Sessions of logged-in users.', () =>
      sum(stores.map(({ loginCount }) => loginCount)),
    )
    addGauge(server, 'sluice_console_scans', 'Running scans, live tails and exports.', () => slots.count)
    return { ...(await server.listen()), failure: new Promise(() => {}) }
  })
}

export const consoleService: ServiceDefinition = {
  environmentPrefix: 'CONSOLE_',
  bootstrapConfig: 'kafka.bootstrap.servers',
  start(context) {
    // A scan makes V8 grow its young generation to 128 MiB. Its maximum can only be set before a process starts.
    setFlagsFromString('--semi-space-growth-factor=1')
    return startConsole(context)
  },
}
