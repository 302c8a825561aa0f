/** The routes that every service has for its operators: health checks, metrics and the OpenAPI description. */

import { collectDefaultMetrics, Histogram, Registry } from '@prometheus-io/client'
import type { FastifyInstance } from 'fastify'
import { collectOpenApi, UNDOCUMENTED } from './api/openapi.ts'
import { callerOf } from './caller.ts'

export const HEALTH_PATHS: readonly string[] = ['/livez', '/readyz']

const LATENCY_BOUNDS_SECONDS = [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10]

let processMetrics: Registry | undefined

/** The collectors cannot be stopped, so services in one process share them, and they start with the first scrape. */
function processRegistry(): Registry {
  if (processMetrics === undefined) {
    processMetrics = new Registry()
    collectDefaultMetrics({ register: processMetrics })
  }
  return processMetrics
}

/** Returns the registry for the service's own metrics. Their labels name connectors and queries, which `guardsMetrics` protects. */
export function addOperationsRoutes(app: FastifyInstance, title: string, guardsMetrics: boolean): Registry {
  const buildDocument = collectOpenApi(app, title)
  const registry = new Registry()
  const durations = new Histogram({
    name: 'sluice_http_request_duration_seconds',
    help: 'Time to respond to a request.',
    labelNames: ['method', 'route', 'status'],
    buckets: LATENCY_BOUNDS_SECONDS,
    registers: [registry],
  })
  app.addHook('onResponse', ({ method, routeOptions }, reply, done) => {
    // The route's pattern, not its path, so that clients cannot create series.
    const labels = { method, route: routeOptions.url ?? 'unknown', status: reply.statusCode }
    durations.observe(labels, reply.elapsedTime / 1_000)
    done()
  })

  // A service listens only once it can serve, and returns 503 while it shuts down.
  for (const path of HEALTH_PATHS)
    app.get(path, UNDOCUMENTED, async (_request, reply) => reply.type('text/plain').send('ok\n'))
  app.get('/metrics', UNDOCUMENTED, async (request, reply) => {
    if (guardsMetrics) await callerOf(request).rights.requireOnCluster('DESCRIBE_CONFIGS', 'read the metrics')
    return reply
      .type(registry.contentType)
      .send(await Registry.merge([registry, processRegistry()]).metrics())
  })
  app.get('/openapi.json', UNDOCUMENTED, async () => buildDocument())
  return registry
}
