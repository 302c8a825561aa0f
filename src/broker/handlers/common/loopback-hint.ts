/** Logs when a client on another machine or in another container is told to connect to localhost. Its own error never reaches the broker. */
import { formatAddress, isLoopback } from '../../../common/address.ts'
import type { Connection } from '../../../runtime/network.ts'
import { RateLimitedWarning } from '../../../runtime/rate-limited-warning.ts'
import type { World } from '../../../runtime/world.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'

interface Caller {
  readonly listenerName: string
  readonly socket: Pick<Connection, 'localAddress' | 'remoteAddress'>
}

/** Such a client retries for as long as it runs. */
const RATE = { linesMax: 1, windowMs: 60_000 }
const EVENT =
  'A client from another host or container was told to connect to a loopback address, which it cannot reach without a tunnel. Point it at another listener, or correct advertised.listeners'

export class LoopbackHint {
  readonly #config: BrokerConfig
  readonly #warning: RateLimitedWarning

  constructor(config: BrokerConfig, { clock, log }: Pick<World, 'clock' | 'log'>) {
    this.#config = config
    this.#warning = new RateLimitedWarning(clock, log, EVENT, RATE)
  }

  onMetadataRequest({ listenerName, socket }: Caller): void {
    const { advertised, hostGateways, containerGateways } = this.#config
    const endpoint = advertised.get(listenerName)
    if (endpoint === undefined || !isLoopback(endpoint.host)) return

    // A client on the container's host arrives from a gateway, and reaches localhost through the published port.
    const peer = socket.remoteAddress
    const isLocal = isLoopback(peer) || peer === socket.localAddress
    if (isLocal || hostGateways.includes(peer) || containerGateways.includes(peer)) return

    const others = [...advertised].filter(([, { host }]) => !isLoopback(host))
    this.#warning.warn({
      peer,
      listener: listenerName,
      advertised: formatAddress(endpoint),
      otherListeners: others.map(([name, other]) => `${name}://${formatAddress(other)}`).join(),
    })
  }
}
