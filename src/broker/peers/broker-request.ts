/** Sends a rare request to another broker, on a connection that lasts only as long as the request. */

import type { Fields, StructInput, StructValue } from '../../protocol/schema/field.ts'
import type { Api } from '../../protocol/schema/message.ts'
import type { BrokerConnection, ChannelServices } from './broker-channel.ts'
import { interBrokerEndpoint } from './inter-broker-endpoint.ts'

/** Rejects if there is no response. `timeoutMs` applies to each step. The response must have no `bytes` field. */
export type RequestToBroker = <Q extends Fields, R extends Fields>(
  brokerId: number,
  api: Api<Q, R>,
  body: StructInput<Q>,
  timeoutMs: number,
) => Promise<StructValue<R>>

/** `name` becomes part of the client id. */
export async function connectTo(
  { quorum, config, connectToBroker }: ChannelServices,
  brokerId: number,
  name: string,
  timeoutMs: number,
): Promise<BrokerConnection> {
  const endPoints = quorum.image.brokers.get(brokerId)?.endPoints ?? []
  const endpoint = interBrokerEndpoint(endPoints, config.interBrokerListener)
  if (endpoint === undefined) throw new Error(`broker ${brokerId} is not registered`)
  return await connectToBroker(endpoint.host, endpoint.port, {
    brokerId,
    clientId: `broker-${config.nodeId}-${name}`,
    connectTimeoutMs: timeoutMs,
    responseTimeoutMs: timeoutMs,
    resetsRequests: true,
    returnsLargeSlabs: true,
  })
}

export function brokerRequests(services: () => ChannelServices, name: string): RequestToBroker {
  return async (brokerId, api, body, timeoutMs) => {
    const connection = await connectTo(services(), brokerId, name, timeoutMs)
    try {
      return await connection.request(api, body, (response) => response)
    } finally {
      connection.close()
    }
  }
}
