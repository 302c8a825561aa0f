/**
 * Serves metrics and health checks on a separate port, which is off by default.
 *
 * The port has no authentication, so no response contains a secret or a topic name.
 */
import type { MetricsRegistry } from '../../runtime/metrics.ts'
import type { HttpResponse, Listener, Network } from '../../runtime/network.ts'
import type { Endpoint } from '../config/endpoints.ts'
import type { ClusterHealth, HealthReport, NodeHealth } from '../controller/cluster-health.ts'

const TEXT = 'text/plain; charset=utf-8'
const EXPOSITION = 'text/plain; version=0.0.4; charset=utf-8'
const NOT_READY = 'not ready'

/** Returns the reason why the check fails, or null. `self` is undefined for a controller that is not yet a voter. */
type Check = (report: HealthReport, self: NodeHealth | undefined) => string | null

const serving: Check = ({ quorumProblem }, self) => quorumProblem ?? (self?.isUp === false ? 'fenced' : null)

const CHECKS: ReadonlyMap<string, Check> = new Map<string, Check>([
  ['/health/serving', serving],
  [
    '/health/in-sync',
    (report, self) =>
      serving(report, self) ?? (self?.outOfSyncCount ? `replicas out of sync: ${self.outOfSyncCount}` : null),
  ],
  ['/health/safe-to-restart', (_report, self) => self?.restartObstacle ?? null],
])

function verdict(problem: string | null): HttpResponse {
  return { status: problem === null ? 200 : 503, contentType: TEXT, body: `${problem ?? 'ok'}\n` }
}

/** `healthIfReady` returns null while the node is starting or stopping. */
export function serveObservability(
  network: Network,
  endpoint: Endpoint,
  metrics: MetricsRegistry,
  nodeId: number,
  healthIfReady: () => ClusterHealth | null,
): Promise<Listener> {
  const respond = (path: string): HttpResponse => {
    if (path === '/metrics') return { status: 200, contentType: EXPOSITION, body: metrics.text() }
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
        report.nodes.find((node) => node.nodeId === nodeId),
      ),
    )
  }
  return network.serveHttp(endpoint.host, endpoint.port, respond)
}
