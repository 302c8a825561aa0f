/**
 * Serves metrics and health checks on a separate port, which is off by default.
 *
 * The port has no authentication, so no response contains a secret. Only the metrics name topics and groups, and
 * `observability.names.enable` turns that off.
 */
import type { MetricsRegistry } from '../../runtime/metrics.ts'
import type { HttpResponse, Listener } from '../../runtime/network.ts'
import type { World } from '../../runtime/world.ts'
import type { Endpoint } from '../config/endpoints.ts'
import type { Settings } from '../config/settings.ts'
import type { ClusterHealth, HealthReport, NodeHealth } from '../controller/cluster-health.ts'

const TEXT = 'text/plain; charset=utf-8'
const EXPOSITION = 'text/plain; version=0.0.4; charset=utf-8'
const NOT_READY = 'not ready'

/** Returns the reason why the check fails, or null. `self` is undefined for a controller that is not yet a voter. */
type Check = (report: HealthReport, self: NodeHealth | undefined) => string | null

const serving: Check = ({ quorumProblem }, self) => quorumProblem ?? (self?.isUp === false ? 'fenced' : null)

function catchingUp(self: NodeHealth | undefined): string | null {
  if (self?.isRejoining) return 'cannot vote yet with its new disk'
  return self?.outOfSyncCount ? `replicas out of sync: ${self.outOfSyncCount}` : null
}

const CHECKS: ReadonlyMap<string, Check> = new Map<string, Check>([
  ['/health/serving', serving],
  ['/health/in-sync', (report, self) => serving(report, self) ?? catchingUp(self)],
  ['/health/safe-to-restart', (_report, self) => self?.restartObstacle ?? null],
])

function verdict(problem: string | null): HttpResponse {
  return { status: problem === null ? 200 : 503, contentType: TEXT, body: `${problem ?? 'ok'}\n` }
}

export interface Observed {
  readonly nodeId: number
  readonly world: Pick<World, 'network' | 'metricsExporter' | 'log'>
  readonly metrics: MetricsRegistry
  readonly settings: Pick<Settings, 'number'>
}

/** Concurrent requests share one scrape, which bounds the work that this port can cause. */
async function metricsPage({ world, metrics, settings }: Observed): Promise<() => Promise<HttpResponse>> {
  const format = await world.metricsExporter?.start()
  const scrape = async (): Promise<HttpResponse> => {
    try {
      if (format === undefined) throw new Error('this world has no metrics exporter')
      const families = await metrics.scrape(settings.number('observability.series.max'))
      return { status: 200, contentType: EXPOSITION, body: await format(families) }
    } catch (error) {
      world.log.error('Failed to collect the metrics', { reason: String(error) })
      return { status: 500, contentType: TEXT, body: "The node's log says why the metrics are unavailable\n" }
    }
  }
  let pending: Promise<HttpResponse> | null = null
  return () => {
    pending ??= scrape().finally(() => {
      pending = null
    })
    return pending
  }
}

/** `healthIfReady` returns null while the node is starting or stopping. */
export async function serveObservability(
  endpoint: Endpoint,
  node: Observed,
  healthIfReady: () => ClusterHealth | null,
): Promise<Listener> {
  const scrape = await metricsPage(node)
  const respond = (path: string): HttpResponse | Promise<HttpResponse> => {
    if (path === '/metrics') return scrape()
    if (path === '/livez') return verdict(null)
    if (path === '/readyz') return verdict(healthIfReady() === null ? NOT_READY : null)
    const check = CHECKS.get(path)
    if (check === undefined) {
      const paths = ['/metrics', '/livez', '/readyz', ...CHECKS.keys()]
      return { status: 404, contentType: TEXT, body: `These paths are served here: ${paths.join(', ')}\n` }
    }
    const report = healthIfReady()?.report()
    if (report === undefined) return verdict(NOT_READY)
    return verdict(
      check(
        report,
        report.nodes.find(({ nodeId }) => nodeId === node.nodeId),
      ),
    )
  }
  return node.world.network.serveHttp(endpoint.host, endpoint.port, respond)
}
