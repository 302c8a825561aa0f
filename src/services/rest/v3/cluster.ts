/** v3: the cluster and its brokers. */
import type { BrokerDetails } from '../../../client/admin/cluster-details.ts'
import type { AddRoute, Call } from '../router.ts'
import { type AddClusterRoute, type ClusterCall, clusterCall, found } from './resources.ts'

async function clusterBody({ admin, resource, link }: ClusterCall): Promise<object> {
  const { controllerId } = await admin.describeCluster()
  return resource('Cluster', [], {
    controller: controllerId === null ? null : link('brokers', controllerId),
    acls: link('acls'),
    brokers: link('brokers'),
    broker_configs: link('broker-configs'),
    consumer_groups: link('consumer-groups'),
    topics: link('topics'),
  })
}

function brokerBody({ resource, link }: ClusterCall, { id, host, port, rack }: BrokerDetails): object {
  return resource('Broker', ['brokers', id], {
    broker_id: id,
    host,
    port,
    rack,
    configs: link('brokers', id, 'configs'),
  })
}

async function liveBrokers({ admin }: Call): Promise<BrokerDetails[]> {
  return (await admin.describeCluster()).brokers.filter(({ isFenced }) => !isFenced)
}

export async function brokerOf(call: Call): Promise<BrokerDetails> {
  const wanted = call.path.requiredInteger('broker')
  return found(
    (await liveBrokers(call)).find(({ id }) => id === wanted),
    `Broker ${wanted}`,
  )
}

export function addClusterRoutes(
  root: AddRoute,
  route: AddClusterRoute,
  clusterIdOf: (call: Call) => Promise<string>,
): void {
  root('GET /v3/clusters', 'List clusters, of which there is one', async (call) => ({
    kind: 'KafkaClusterList',
    metadata: { self: `${call.baseUrl}/v3/clusters`, next: null },
    data: [await clusterBody(clusterCall(call, await clusterIdOf(call)))],
  }))
  route('GET ', 'Describe the cluster', clusterBody)
  route('GET /brokers', 'List brokers', async (call) =>
    call.list(
      'Broker',
      ['brokers'],
      (await liveBrokers(call)).map((broker) => brokerBody(call, broker)),
    ),
  )
  route('GET /brokers/:broker', 'Describe a broker', async (call) => brokerBody(call, await brokerOf(call)))
}
