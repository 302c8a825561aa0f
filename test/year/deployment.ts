/** Three nodes with TLS, backups and tiering, every service, and a second cluster for the mirror. */
import { temporaryDirectory } from '../../src/runtime/node/files/temporary-directory.ts'
import { MemoryStore } from '../../src/runtime/objects/memory-store.ts'
import { SeededRandom } from '../../src/runtime/seeded-random.ts'
import { startMirror } from '../../src/services/connect/mirror/mirror.ts'
import { readMirrorConfig } from '../../src/services/connect/mirror/mirror-config.ts'
import { startConsole } from '../../src/services/console/console.ts'
import { startRegistry } from '../../src/services/registry/registry.ts'
import { startRestProxy } from '../../src/services/rest/rest.ts'
import { sqlService } from '../../src/services/sql/sql.ts'
import { EPOCH_MS } from '../../src/simulation/virtual-clock.ts'
import { startWorker } from '../services/connect/virtual.ts'
import { statementsOver } from '../services/sql/api.ts'
import { recordingLog, startVirtual } from '../services/virtual.ts'
import { SkippingCalendar } from './calendar.ts'
import { Certificates, TLS_CONFIGS, virtualTls } from './certificates.ts'

export const DAY_MS = 86_400_000

/** Every expiry of an hour or more has its default. */
const TIME_CONFIGS = {
  // These do not follow the calendar, and a year has only minutes besides its skips.
  'backup.interval.ms': 2_000,
  'log.segment.delete.delay.ms': 1_000,
  'remote.log.manager.task.interval.ms': 300,
  'usage.flush.interval.ms': 5_000,
  'connections.max.idle.ms': 20_000,
}

/** Time alone expires no group, and a year abandons far fewer than the default of 100,000. */
const GROUP_CONFIGS = { 'offsets.topic.num.partitions': 3, 'offsets.retention.groups.max': 9 }

const CONFIGS = {
  ...TLS_CONFIGS,
  'observability.listener': 'localhost:9404',
  'transaction.state.log.num.partitions': 3,
  'log.journal.bytes': 262_144,
  'usage.metering.enable': true,
  'object.store.url': 's3://memory',
  'remote.log.storage.system.enable': true,
  'backup.enable': true,
  'backup.unencrypted.enable': true,
  ...GROUP_CONFIGS,
  ...TIME_CONFIGS,
}
/** The copy gets only four new groups in a quarter. */
const COPY_CONFIGS = { ...GROUP_CONFIGS, ...TIME_CONFIGS, 'offsets.retention.groups.max': 3 }

export async function deploy(seed: number) {
  const calendar = new SkippingCalendar()
  let virtual = null
  const nowMs = () => virtual?.clock.wallMs() ?? EPOCH_MS
  const certificates = new Certificates(nowMs)
  const tls = virtualTls(nowMs)
  /** The metrics port of each node, by its disk. */
  const ports = new Map()
  const logLines: string[] = []
  let bucket = null

  const hooks = {
    wrapClocks: calendar.clocksOver,
    objects: (clock) => {
      // The first node is never restarted, so its clock can be the store's.
      bucket ??= new MemoryStore(clock, new SeededRandom(seed))
      return { open: ({ url }) => bucket.connect(clock, url) }
    },
    wrapWorld: (world, nodeId) => {
      certificates.install(world.disk)
      const serveHttp = async (host, port, handle) => {
        ports.set(world.disk, handle)
        return { host, port, close: async () => {} }
      }
      const format = async (families) =>
        Buffer.from(families.flatMap(({ samples }) => samples).length.toString())
      return {
        ...world,
        tls,
        log: recordingLog(logLines, `node-${nodeId} `),
        network: { ...world.network, serveHttp },
        metricsExporter: { start: async () => format },
      }
    },
  }

  virtual = await startVirtual({ seed, nodes: 3, configs: CONFIGS }, { hooks, tls, ssl: certificates.ssl })
  await virtual.addCluster('copy', { seed, configs: COPY_CONFIGS })
  const directory = temporaryDirectory('sluice-year-')

  const registry = await virtual.start(startRegistry, {}, 'registry')
  const withRegistry = { 'schema.registry.url': registry.url }
  const rest = await virtual.start(startRestProxy, withRegistry, 'rest')
  const startConnect = (host) =>
    startWorker(virtual, { 'exactly.once.source.support': 'enabled', 'status.storage.partitions': 1 }, host)
  const connect = await startConnect('connect')
  const sqlConfigs = {
    'ksql.streams.default.dsl.store': 'in_memory',
    'ksql.streams.state.dir': directory.path,
  }
  const sql = await virtual.start(sqlService.start, sqlConfigs, 'sql')
  const console = await virtual.start(startConsole, {}, 'console')

  const clusters = { source: virtual.connection, target: { bootstrap: ['copy:9092'] } }
  const { flows } = await virtual.run(
    readMirrorConfig({ configFile: null, overrides: [['topics', 'orders']], clusters }, virtual.world),
  )
  const mirror = await virtual.start((context) => startMirror(flows, context), {}, 'mirror')

  const services = { registry, rest, connect, sql: { ...sql, ...statementsOver(sql.call) }, console, mirror }

  return {
    virtual,
    calendar,
    certificates,
    bucket,
    services,
    /** Each starts with its process and its level. */
    takeLogLines: () => [
      ...logLines.splice(0),
      ...Object.entries(services).flatMap(([name, { logs }]) =>
        logs.splice(0).map((line) => `${name} ${line}`),
      ),
    ],
    startConnect,
    countSeries: async ({ disk }) => Number((await virtual.run(ports.get(disk)('/metrics', {}))).body),
    async [Symbol.asyncDispose]() {
      await virtual[Symbol.asyncDispose]()
      directory.remove()
    },
  }
}
