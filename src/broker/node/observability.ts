/**
 * Serves metrics and health checks on a separate port, which is off by default.
 *
 * The port has no authentication, so no response contains a secret. Only the metrics and the restart check name topics
 * or groups, and `observability.names.enable` turns that off. A web page must not read them through a visitor's browser.
 */
import type { MetricsRegistry } from '../../runtime/metrics/metrics.ts'
import type { HttpHeaders, HttpResponse, Listener } from '../../runtime/network.ts'
import type { World } from '../../runtime/world.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { Endpoint } from '../config/endpoints.ts'
import type { Settings } from '../config/settings.ts'
import type { ClusterHealth } from '../controller/cluster-health.ts'
import { HEALTH_PATHS, HealthChecks, type Verdict } from '../health/health-checks.ts'

const TEXT = 'text/plain; charset=utf-8'
const EXPOSITION = 'text/plain; version=0.0.4; charset=utf-8'
const PATHS_WITH_NAMES = ['/metrics', '/health/safe-to-restart']
const FOREIGN_NAME: HttpResponse = {
  status: 403,
  contentType: TEXT,
  body: "A browser must use this node's IP address, its advertised host name or localhost\n",
}

/**
 * A page can change its User-Agent and omit its Origin, but can neither remove Accept-Language nor add Sec-Fetch-Mode.
 * The `fetch` of Node.js sends both of those, whereas a browser sends Sec-Fetch-Mode only together with Sec-Fetch-Site.
 */
function isFromBrowser(headers: HttpHeaders): boolean {
  if ('origin' in headers || 'sec-fetch-site' in headers) return true
  return 'accept-language' in headers && !('sec-fetch-mode' in headers)
}

/** Detects DNS rebinding. Scrapers and probes may use any name, because the node cannot know those of its services and proxies. */
function isRebound(headers: HttpHeaders, ownNames: ReadonlySet<string>): boolean {
  if (!isFromBrowser(headers)) return false
  const name = URL.parse(`http://${headers.host}`)?.hostname ?? ''
  const isAddress = /^(\[.*\]|[\d.]+)$/.test(name)
  return !isAddress && !ownNames.has(name)
}

function responseOf({ problem, note }: Verdict): HttpResponse {
  const body = `${problem ?? 'ok'}\n${note === undefined ? '' : `${note}\n`}`
  return { status: problem === null ? 200 : 503, contentType: TEXT, body }
}

export interface Observed {
  readonly config: Pick<BrokerConfig, 'nodeId' | 'hostSiblings' | 'advertised'>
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
  const hosts = [endpoint, ...node.config.advertised.values()].map(({ host }) => host.toLowerCase())
  const ownNames = new Set(['localhost', ...hosts.filter((host) => host !== '')])
  const respond = (path: string, headers: HttpHeaders): HttpResponse | Promise<HttpResponse> => {
    if (PATHS_WITH_NAMES.includes(path) && isRebound(headers, ownNames)) return FOREIGN_NAME
    if (path === '/metrics') return scrape()
    if (path === '/livez') return responseOf({ problem: null })
    const healthPath = HEALTH_PATHS.find((known) => known === path)
    if (healthPath !== undefined) return responseOf(checks.check(healthPath, healthIfReady()))
    const paths = ['/metrics', '/livez', ...HEALTH_PATHS]
    return { status: 404, contentType: TEXT, body: `These paths are served here: ${paths.join(', ')}\n` }
  }
  return node.world.network.serveHttp(endpoint.host, endpoint.port, respond)
}
