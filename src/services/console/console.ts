/** Assembles the web console. It keeps no state in Kafka, and starts also while the cluster is unreachable. */

import { setFlagsFromString } from 'node:v8'
import { Gauge } from 'prom-client'
import { messageOf } from '../../common/errors.ts'
import { type PriceList, parsePriceList } from '../../formats/price-list.ts'
import { readConfigFile, type ServiceConfig } from '../common/config.ts'
import { acceptJson } from '../common/http/json-body.ts'
import { createHttpServer, type HttpServer } from '../common/http/server.ts'
import { registryClientOf } from '../common/registry-client.ts'
import { SubjectGuard } from '../common/security/subject-guard.ts'
import {
  type RunningService,
  runService,
  type ServiceContext,
  type ServiceDefinition,
} from '../common/service.ts'
import { SqlClient } from '../sql/console-entry.ts'
import { addAssetRoutes } from './assets.ts'
import { loadConnectClient } from './connect/connect-client.ts'
import { mapConsoleError, withHint } from './errors.ts'
import { consoleLimits } from './limits.ts'
import { ScanSlots } from './records/scan-slots.ts'
import { addAdministrationRoutes } from './routes/administration.ts'
import { addClusterRoutes } from './routes/cluster.ts'
import { addConnectRoutes } from './routes/connect.ts'
import { addGroupRoutes } from './routes/groups.ts'
import { addLoginRoutes } from './routes/login.ts'
import { addRecordRoutes } from './routes/records.ts'
import { Router } from './routes/router.ts'
import { addScanRoutes } from './routes/scans.ts'
import { addSchemaRoutes } from './routes/schemas.ts'
import { addSqlRoutes } from './routes/sql.ts'
import { addTopicRoutes } from './routes/topics.ts'
import { addUsageRoutes } from './routes/usage.ts'
import { loadServiceAddress } from './service-address.ts'
import { kafkaAccess } from './sessions/kafka-access.ts'
import { SessionStore } from './sessions/session-store.ts'

const PRICE_FILE = 'usage.price.file'

function readPrices(config: ServiceConfig): PriceList | null {
  const path = config.text(PRICE_FILE)
  try {
    return path ? parsePriceList(readConfigFile(path)) : null
  } catch (error) {
    throw new Error(`${PRICE_FILE}: ${path}: ${messageOf(error)}`)
  }
}

function addGauge({ metrics }: HttpServer, name: string, help: string, read: () => number): void {
  const gauge: Gauge = new Gauge({ name, help, registers: [metrics], collect: () => gauge.set(read()) })
}

export function startConsole(context: ServiceContext): Promise<RunningService> {
  return runService(async (resources) => {
    const { config, log, world } = context
    const access = await kafkaAccess(context)
    const registry = await registryClientOf(config, world)
    const connect = await loadConnectClient(config, world.http)
    const sql = await loadServiceAddress(config, 'sql', 8088)
    const prices = readPrices(config)
    const hint = config.text('unreachable.service.hint')
    const isReadOnly = config.boolean('read.only', false)

    const server = resources.add(
      await createHttpServer(context, {
        title: 'Sluice Console',
        defaultPort: 8080,
        bodyBytesMax: consoleLimits.bodyBytesMax,
        hasOwnLogin: access.needsLogin,
        connection: access.connection,
        mapError: (error) => withHint(mapConsoleError(error), hint),
      }),
    )
    server.checkConfigs()

    // Closed before the server, which would otherwise wait for the live tails.
    const sessions = resources.add(new SessionStore(access, world, log))
    const scans = { registry, slots: new ScanSlots(), log }
    acceptJson(server.app, /^application\/json\b/)
    await addAssetRoutes(server.app, world.random)

    const router = new Router(server.app, sessions, log, isReadOnly)
    const asUser = router.requiring('kafka')
    addLoginRoutes(router, sessions, access)
    addClusterRoutes(asUser, [
      ...(registry ? (['registry'] as const) : []),
      ...(connect ? (['connect'] as const) : []),
      ...(sql ? (['sql'] as const) : []),
    ])
    addTopicRoutes(asUser)
    const guard = registry && new SubjectGuard(registry, world.clock)
    addRecordRoutes(asUser, scans, guard)
    addScanRoutes(asUser, scans)
    addGroupRoutes(asUser)
    addAdministrationRoutes(asUser)
    addUsageRoutes(asUser, prices)
    if (registry && guard) addSchemaRoutes(router, registry, guard)
    if (connect !== null) addConnectRoutes(router, connect)
    if (sql !== null) addSqlRoutes(router, new SqlClient(sql, world), scans)

    addGauge(server, 'sluice_console_sessions', 'Sessions of logged-in users.', () => sessions.loginCount)
    addGauge(
      server,
      'sluice_console_scans',
      'Running scans, live tails and exports.',
      () => scans.slots.count,
    )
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
