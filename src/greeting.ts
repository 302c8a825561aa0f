/** The lines that show a new user how to connect once the brokers are ready. */
import type { BrokerConfig } from './broker/config/broker-config.ts'
import { type Address, type Endpoint, formatAddress, isWildcardHost } from './broker/config/endpoints.ts'
import { shellCommand } from './runtime/node/invocation.ts'

function isLocal({ host }: Address): boolean {
  return isWildcardHost(host) || host === '127.0.0.1' || host === 'localhost'
}

function connectable(address: Address): string {
  return isLocal(address) ? `localhost:${address.port}` : formatAddress(address)
}

function commandHints(bootstrap: string): string {
  const produce = shellCommand(['produce', 'my-topic', '--bootstrap', bootstrap])
  const consume = shellCommand(['consume', 'my-topic', '--from-beginning', '--bootstrap', bootstrap])
  return `write lines with  ${produce}\nread them with    ${consume}\n`
}

export function brokerGreeting(
  { advertised, interBrokerListener }: BrokerConfig,
  bound: readonly Endpoint[],
): string {
  const endpoints = bound.map((endpoint) => advertised.get(endpoint.name) ?? endpoint)
  const internal = endpoints.find(({ name }) => name === interBrokerListener) ?? endpoints[0]
  if (internal === undefined) return ''
  const external = endpoints.filter(({ name }) => name !== internal.name)
  const main = [...external, internal].find(isLocal) ?? external[0] ?? internal
  const bootstrap = connectable(main)
  return [
    `point any Kafka client at ${bootstrap}, for instance new Kafka({ brokers: ['${bootstrap}'] })`,
    ...endpoints
      .filter(({ name }) => name !== main.name)
      .map((other) => `or at ${connectable(other)} (listener ${other.name})`),
    // The commands run beside the broker. In a container, only the inter-broker listener reaches the other brokers.
    commandHints(connectable(internal)),
  ].join('\n')
}

export function clusterGreeting(brokers: readonly Address[]): string {
  const bootstrap = brokers.map(connectable).join(',')
  return `point any Kafka client at ${bootstrap}\n${commandHints(bootstrap)}`
}
