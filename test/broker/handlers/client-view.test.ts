/** The brokers, addresses and controller that clients see. */

import { expect, it } from 'vitest'
import { clientView } from '../../../src/broker/handlers/common/client-view.ts'
import type { Call } from '../../../src/broker/handlers/common/handler.ts'
import { unrestricted } from '../../../src/broker/security/authorizer.ts'
import { decideBrokerHeartbeat } from '../../../src/coordination/metadata/decide/broker-heartbeat.ts'
import { describeMetadata } from '../../../src/coordination/metadata/describe/describe-metadata.ts'
import { applied, cluster, heartbeat, node } from '../../coordination/metadata/support.ts'

it.each([
  ['the active one stops', 2],
  ['nobody is known to be it', -1],
])('reports a live broker as the controller while %s', (_case, leaderId) => {
  const before = cluster(null, null, null)
  const leaving = decideBrokerHeartbeat(before, heartbeat(2, 2n, { shutDown: true }), node)
  const image = applied(before, leaving.records)
  const call = {
    connection: { listenerName: 'PLAINTEXT', socket: { localAddress: '127.0.0.1', localPort: 9092 } },
    broker: {
      config: { nodeId: 1, advertised: new Map([['PLAINTEXT', {}]]) },
      quorum: { image, clusterId: 'cluster', status: { leaderId } },
    },
  } as unknown as Call<never>
  const request = {
    topics: [],
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  }
  const { brokers, controllerId } = describeMetadata(image, request, 6, clientView(call, unrestricted))
  expect(brokers?.map(({ nodeId }) => nodeId)).toContain(controllerId)
})

it.each([
  ['the Docker Desktop host', '172.17.0.1', 'localhost'],
  ['another container', '172.17.0.3', '172.17.0.2'],
])('advertises an address that %s can reach', (_client, remoteAddress, host) => {
  const call = {
    connection: {
      listenerName: 'PLAINTEXT',
      socket: { remoteAddress, localAddress: '172.17.0.2', localPort: 9092 },
    },
    broker: {
      config: { nodeId: 1, advertised: new Map(), hostGateways: ['172.17.0.1'] },
      quorum: { image: cluster(null), clusterId: 'cluster', status: { leaderId: 1 } },
    },
  } as unknown as Call<never>
  expect(clientView(call, unrestricted).dialled).toEqual({ host, port: 9092 })
})
