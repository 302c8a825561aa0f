/** The sentences with which the CLI and the console say where clients and leaders are served. */

interface Places {
  readonly brokers: readonly {
    readonly brokerId: number
    readonly gatheredTopics: readonly string[]
    readonly clientShare: number
    readonly plannedClientShare: number
    readonly isBusyGateway: boolean
  }[]
}

const percent = (share: number): string => `${Math.max(1, Math.round(100 * share))} %`

function describeGateways({ brokers }: Places): string[] {
  const gateways = brokers.filter(({ clientShare }) => clientShare > 0)
  const [first] = gateways
  if (first === undefined || brokers.length === 1) return []
  const shares = gateways.map(({ brokerId, clientShare }) => `${percent(clientShare)} on broker ${brokerId}`)
  return [
    gateways.length === 1
      ? `Broker ${first.brokerId} is the gateway of all kafkajs clients.`
      : `The gateways of kafkajs clients are spread by client id: ${shares.join(', ')}.`,
    ...gateways.flatMap(({ brokerId, isBusyGateway }) =>
      isBusyGateway ? `Broker ${brokerId} is too busy as a gateway.` : [],
    ),
  ]
}

/** Says which brokers are gateways, and why the leaders are not spread evenly. */
export function describePlaces(places: Places): string[] {
  const gathered = places.brokers
    .filter(({ gatheredTopics }) => gatheredTopics.length > 0)
    .map(
      ({ brokerId, gatheredTopics }) =>
        `Broker ${brokerId} leads these topics because most of their writes arrive there: ${gatheredTopics.join(', ')}`,
    )
  return [...describeGateways(places), ...gathered]
}

/** What executing the plan does to running clients, or null if it moves none. */
export function describeClientMoves({ brokers }: Places): string | null {
  const share = brokers.reduce((sum, one) => sum + Math.max(0, one.clientShare - one.plannedClientShare), 0)
  if (share === 0) return null
  return `Executing the plan moves ${percent(share)} of the kafkajs client ids to other gateways, as a planned stop does. Their consumers rejoin and continue at their commits. Each producer retries a send, so sends that overlap can change their order.`
}
