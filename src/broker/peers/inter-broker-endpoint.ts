/** Chooses the address at which other brokers reach a broker. */

/** A broker that lacks the inter-broker listener is reached on its first listener. */
export function interBrokerEndpoint<Endpoint extends { readonly name: string }>(
  endpoints: readonly Endpoint[],
  listenerName: string,
): Endpoint | undefined {
  return endpoints.find(({ name }) => name === listenerName) ?? endpoints[0]
}
