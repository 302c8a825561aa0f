/**
 * Serves metrics and health checks on a separate port, which is off by default.
 *
 * The port has no authentication, so no response contains a secret. Only the metrics and the restart check name topics
 * or groups, and `observability.names.enable` turns that off.
 */
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { HttpResponse, Listener } from '../../runtime/network.ts'
import type { World } from '../../runtime/world.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Endpoint } from '../config/endpoints.ts'
import type { Settings } from '../config/settings.ts'
import type { ClusterHealth } from '../controller/cluster-health.ts'
import { HEALTH_PATHS, HealthChecks, type Verdict } from '../health/health-checks.ts'

const TEXT = 'text/plain; charset=utf-8'
const EXPOSITION = 'text/plain; version=0.0.4; charset=utf-8'

function responseOf({ problem, note }: Verdict): HttpResponse {
  const body = `${problem ?? 'ok'}\n${note === undefined ? '' : `${note}\n`}`
  return { status: problem === null ? 200 : 503, contentType: TEXT, body }
}

export interface Observed {
  readonly config: Pick<BrokerConfig, 'nodeId' | 'hostSiblings'>
  readonly world: Pick<World, 'network' | 'metricsExporter' | 'log'>
  readonly metrics: MetricsRegistry
  readonly settings: Pick<Settings, 'number' | 'boolean'>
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
  const checks = new HealthChecks(node.config.nodeId, node.config.hostSiblings, node.settings)
  const respond = (path: string): HttpResponse | Promise<HttpResponse> => {
    if (path === '/metrics') return scrape()
    if (path === '/livez') return responseOf({ problem: null })
    const healthPath = HEALTH_PATHS.find((known) => known === path)
    if (healthPath !== undefined) return responseOf(checks.check(healthPath, healthIfReady()))
    const paths = ['/metrics', '/livez', ...HEALTH_PATHS]
    return { status: 404, contentType: TEXT, body: `These paths are served here: ${paths.join(', ')}\n` }
  }
  return node.world.network.serveHttp(endpoint.host, endpoint.port, respond)
}
