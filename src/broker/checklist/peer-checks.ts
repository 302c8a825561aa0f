/** Connects to every other broker as a follower would. Health notices a wrong address only while a follower needs it. */

import { formatAddress } from '../../common/address.ts'
import { messageOf } from '../../common/errors.ts'
import type { Findings } from '../../protocol/extensions/check-node.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import { interBrokerEndpoint } from '../peers/inter-broker-endpoint.ts'

/** Leaves time for the response within the CLI's deadline. */
const TIMEOUT_MS = 2_500

export async function checkPeers(
  findings: Findings,
  { quorum, config, connectToBroker }: ChannelServices,
): Promise<void> {
  const options = {
    clientId: `broker-${config.nodeId}-doctor`,
    connectTimeoutMs: TIMEOUT_MS,
    responseTimeoutMs: TIMEOUT_MS,
  }
  const checks = [...quorum.image.brokers.values()].map(async ({ id, fenced, endPoints }) => {
    const endpoint = interBrokerEndpoint(endPoints, config.interBrokerListener)
    if (id === config.nodeId || fenced || endpoint === undefined) return
    try {
      const connection = await connectToBroker(endpoint.host, endpoint.port, { ...options, brokerId: id })
      connection.close()
    } catch (error) {
      findings.error(
        'health',
        `Cannot replicate from broker ${id} at ${formatAddress(endpoint)}: ${messageOf(error)}`,
        `Check ${endpoint.name} in that broker's advertised.listeners, its certificate and the firewall.`,
      )
    }
  })
  await Promise.all(checks)
}
