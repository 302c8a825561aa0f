/** v3: the cluster and its brokers. */
import type { BrokerDetails } from '../../../client/index.ts'
import type { Routes } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import type { Call } from '../router.ts'
import { type ClusterCall, type ClusterRoutes, clusterCall, found, kindOf, link } from './resources.ts'

const CLUSTER = kindOf('Cluster', {
  controller: s.nullable(link),
  acls: link,
  brokers: link,
  broker_configs: link,
  consumer_groups: link,
  topics: link,
})
const BROKER = kindOf('Broker', {
  broker_id: s.integer,
  host: s.string,
  port: s.integer,
  rack: s.nullable(s.string),
  configs: link,
})

async function clusterBody({ admin, resource, link }: ClusterCall) {
  const { controllerId } = await admin.describeCluster()
  return resource(CLUSTER, [], {
    controller: controllerId === null ? null : link('brokers', controllerId),
    acls: link('acls'),
    brokers: link('brokers'),
    broker_configs: link('broker-configs'),
    consumer_groups: link('consumer-groups'),
    topics: link('topics'),
  })
}

function brokerBody({ resource, link }: ClusterCall, { id, host, port, rack }: BrokerDetails) {
  return resource(BROKER, ['brokers', id], {
    broker_id: id,
    host,
    port,
    rack,
    configs: link('brokers', id, 'configs'),
  })
}

async function fetchLiveBrokers({ admin }: Call): Promise<BrokerDetails[]> {
  return (await admin.describeCluster()).brokers.filter(({ isFenced }) => !isFenced)
}

export async function fetchBroker(call: Call, wanted: number): Promise<BrokerDetails> {
  const brokers = await fetchLiveBrokers(call)
  return found(
    brokers.find(({ id }) => id === wanted),
    `Broker ${wanted}`,
  )
}

export function addClusterRoutes(
  root: Routes<Call>,
  routes: ClusterRoutes,
  fetchClusterId: (call: Call) => Promise<string>,
): void {
  root.add(
    'GET /v3/clusters',
    { id: 'listClusters', summary: 'List clusters, of which there is one', response: CLUSTER.list },
    async (call) => ({
      kind: 'KafkaClusterList',
      metadata: { self: `${call.baseUrl}/v3/clusters`, next: null },
      data: [await clusterBody(clusterCall(call, await fetchClusterId(call)))],
    }),
  )
  routes.add(
    'GET ',
    { id: 'getCluster', summary: 'Describe the cluster', response: CLUSTER.item },
    clusterBody,
  )
  routes.add(
    'GET /brokers',
    { id: 'listBrokers', summary: 'List brokers', response: BROKER.list },
    async (call) => {
      const data = (await fetchLiveBrokers(call)).map((broker) => brokerBody(call, broker))
      return call.list(BROKER, ['brokers'], data)
    },
  )
  routes.add(
    'GET /brokers/:broker',
    { id: 'getBroker', summary: 'Describe a broker', params: { broker: s.natural }, response: BROKER.item },
    async (call) => brokerBody(call, await fetchBroker(call, call.params.broker)),
  )
}
