/** Assembles the REST Proxy. */

import type { ServiceConfig } from '../common/config.ts'
import { acceptJson } from '../common/http/json-body.ts'
import { createHttpServer } from '../common/http/server.ts'
import { registryClientOf } from '../common/registry-client.ts'
import {
  type RunningService,
  runService,
  type ServiceContext,
  type ServiceDefinition,
} from '../common/service.ts'
import { openCallers } from './callers.ts'
import { REST_CONFIG } from './config.ts'
import { mapRestError } from './errors.ts'
import { loadKafkaAccess } from './kafka-access.ts'
import { restLimits } from './limits.ts'
import { parseExactly } from './records/formats.ts'
import { addReadingRoutes } from './records/reading.ts'
import { SchemaEncoders } from './records/schema-encoder.ts'
import { callerRoutes } from './router.ts'
import { ConsumerInstances } from './v2/consumer-instances.ts'
import { addConsumerRoutes, type ConsumerDefaults } from './v2/consumers.ts'
import { addMetadataRoutes } from './v2/metadata.ts'
import { addProduceRoutes } from './v2/produce.ts'
import { addAclRoutes } from './v3/acls.ts'
import { addClusterRoutes } from './v3/cluster.ts'
import { addConfigRoutes } from './v3/configs.ts'
import { addGroupRoutes } from './v3/groups.ts'
import { addStreamingProduce } from './v3/produce.ts'
import { clusterIdLookup, clusterRoutes } from './v3/resources.ts'
import { addTopicRoutes } from './v3/topics.ts'

const V2_TYPE = 'application/vnd.kafka.v2+json'
const V3_TYPE = 'application/json'
const BODY_TYPES =
  /^application\/(json|vnd\.kafka(\.(binary|json|string|avro|jsonschema|protobuf))?\.v2\+json)\b/

function consumerDefaultsOf(config: ServiceConfig): ConsumerDefaults {
  return {
    timeoutMs: config.get(REST_CONFIG, 'consumer.request.timeout.ms'),
    offsetReset: config.get(REST_CONFIG, 'consumer.auto.offset.reset'),
    isolation: config.get(REST_CONFIG, 'consumer.isolation.level'),
  }
}

export function startRestProxy(context: ServiceContext): Promise<RunningService> {
  return runService(async (resources) => {
    const { config, log, world } = context
    const access = await loadKafkaAccess(context)
    const registry = await registryClientOf(config, world)
    const encoders = registry && new SchemaEncoders(registry, world.clock)
    const callers = resources.add(openCallers(access, world))
    const instances = resources.add(
      new ConsumerInstances(world, {
        countMax: config.get(REST_CONFIG, 'consumer.instances.max'),
        idleTimeoutMs: config.get(REST_CONFIG, 'consumer.instance.timeout.ms'),
      }),
    )
    const defaults = consumerDefaultsOf(config)

    const server = resources.add(
      await createHttpServer(context, {
        title: 'Sluice REST Proxy',
        defaultPort: 8082,
        bodyBytesMax: restLimits.bodyBytesMax,
        hasOwnLogin: access.callerMechanism !== null,
        connection: access.connection,
        hasStreamedRequests: true,
        // Confluent Server has the same v3 under this prefix.
        rewriteUrl: (url) => url.replace(/^\/kafka(?=\/v3\/)/, ''),
        mapError: mapRestError,
      }),
    )
    // Tails and long polls end before the server waits for its requests.
    const stopping = new AbortController()
    resources.add({ close: () => stopping.abort() })

    const parts = {
      callers,
      stopping: stopping.signal,
      advertisedUrl: config.get(REST_CONFIG, 'advertised.listeners')[0]?.replace(/\/$/, ''),
    }
    const fetchClusterId = clusterIdLookup()
    await server.app.register(async (scope) => {
      acceptJson(scope, BODY_TYPES, parseExactly)
      const v2 = callerRoutes(scope, parts, V2_TYPE)
      addMetadataRoutes(v2)
      addProduceRoutes(v2, encoders)
      addConsumerRoutes(v2, instances, defaults, registry)
      addReadingRoutes(v2, registry, world.clock)

      const v3 = callerRoutes(scope, parts, V3_TYPE)
      const inCluster = clusterRoutes(v3, fetchClusterId)
      addClusterRoutes(v3, inCluster, fetchClusterId)
      for (const add of [addTopicRoutes, addConfigRoutes, addGroupRoutes, addAclRoutes]) add(inCluster)
    })
    await server.app.register(async (scope) => {
      scope.addContentTypeParser(V3_TYPE, (_request, stream, done) => done(null, stream))
      addStreamingProduce(clusterRoutes(callerRoutes(scope, parts, V3_TYPE), fetchClusterId), encoders, log)
    })

    server.checkConfigs()
    return { ...(await server.listen()), failure: new Promise<never>(() => {}) }
  })
}

export const restService: ServiceDefinition = {
  environmentPrefix: 'KAFKA_REST_',
  bootstrapConfig: 'bootstrap.servers',
  start: startRestProxy,
}
