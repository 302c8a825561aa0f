/** TLS for all listeners of a node: handshakes, principals, and the rotation of certificates. */

import { messageOf } from '../../../common/errors.ts'
import { parseAuthorizerConfig } from '../../../coordination/configs/authorizer-config.ts'
import type { BrokerConfigLayers, ConfigLookup } from '../../../coordination/configs/resolve.ts'
import { isReconfigurableTlsConfig } from '../../../coordination/configs/supported-configs.ts'
import type { Timer } from '../../../runtime/clock.ts'
import { limits } from '../../../runtime/limits.ts'
import type { MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import type { Connection } from '../../../runtime/network.ts'
import type { PeerTls } from '../../../runtime/peers.ts'
import type { Tls } from '../../../runtime/tls.ts'
import type { World } from '../../../runtime/world.ts'
import { ANONYMOUS, type SecurityProtocol, usesTls } from '../../../security/security-protocol.ts'
import { findExpiring } from '../../../security/tls/expiry-monitor.ts'
import type { CertificateFacts } from '../../../security/tls/key-stores.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Parsed } from '../../config/endpoints.ts'
import { type ListenerTlsSettings, listenerPrefix, tlsSettings } from '../../config/tls-settings.ts'
import type { ListenerTls, TlsSession } from '../listener-security.ts'
import type { ListenerCertificates, ListenerPeers, TlsEnvironment } from './listener-certificates.ts'
import { type QuorumGate, quorumTls, superUserGate } from './quorum-tls.ts'

type TlsWorld = Pick<World, 'clock' | 'disk' | 'log' | 'tls'>

/** Rejects with a message for the operator. Does nothing for a node without TLS. */
export async function openBrokerTls(
  config: BrokerConfig,
  { clock, disk, log, tls }: TlsWorld,
  metrics: MetricsRegistry,
): Promise<BrokerTls> {
  const names = [...config.securityProtocols].flatMap(([name, protocol]) => (usesTls(protocol) ? name : []))
  if (config.quorum.tls !== null) names.push(config.quorum.listenerName.toUpperCase())
  if (names.length === 0) return new BrokerTls(config, null, [])
  if (tls === undefined) throw new Error(`Listener ${names[0]} uses TLS, which this runtime does not provide`)
  const { ListenerCertificates } = await import('./listener-certificates.ts')
  const environment = { clock, disk, log, tls, metrics }
  const listeners: ListenerCertificates[] = []
  for (const name of names) {
    const settings = settingsOf(config, name, config.statics)
    if (!settings.ok) throw new Error(settings.message)
    listeners.push(await ListenerCertificates.open(name, settings.value, peersOf(config, name), environment))
  }
  for (const listener of listeners) listener.siblings = listeners.filter((other) => other !== listener)
  return new BrokerTls(config, environment, listeners)
}

function useOf(config: BrokerConfig, name: string): SecurityProtocol | 'quorum' {
  return config.securityProtocols.get(name) ?? 'quorum'
}

/** Dynamic TLS configs are always per broker and per listener. */
function settingsOf(config: BrokerConfig, name: string, dynamic: ConfigLookup): Parsed<ListenerTlsSettings> {
  const get = (key: string): string | undefined =>
    (isReconfigurableTlsConfig(key) ? dynamic.get(key) : undefined) ?? config.statics.get(key)
  return tlsSettings({ get }, name, useOf(config, name))
}

function peersOf(config: BrokerConfig, name: string): ListenerPeers {
  const { listener, roles } = config.quorum
  if (useOf(config, name) === 'quorum') return listener === null ? 'quorum-outbound' : 'quorum'
  const isStandalone = listener === null && roles.includes('controller')
  return name === config.interBrokerListener && !isStandalone ? 'brokers' : 'none'
}

export class BrokerTls implements ListenerTls {
  readonly #config: BrokerConfig
  readonly #environment: TlsEnvironment | null
  readonly #listeners: ReadonlyMap<string, ListenerCertificates>
  #dynamic: ConfigLookup | null = null
  #timer: Timer | null = null

  constructor(
    config: BrokerConfig,
    environment: TlsEnvironment | null,
    listeners: readonly ListenerCertificates[],
  ) {
    this.#config = config
    this.#environment = environment
    this.#listeners = new Map(listeners.map((listener) => [listener.name, listener]))
    this.#schedulePoll()
  }

  async accept(listenerName: string, socket: Connection, timeoutMs: number): Promise<TlsSession> {
    const { listener, tls } = await this.#prepare(listenerName, socket)
    const { connection, certificate } = await tls.accept(socket, listener.material.server, timeoutMs)
    // With SASL a certificate only admits the client, and the login names it.
    if (certificate === null || useOf(this.#config, listenerName) === 'SASL_SSL')
      return { connection, principal: ANONYMOUS }
    try {
      return { connection, principal: listener.principalOf(certificate) }
    } catch (error) {
      connection.destroy()
      throw error
    }
  }

  /** Runs the client's handshake with another broker's inter-broker listener. See `Tls.connect`. */
  async connect(socket: Connection, host: string, timeoutMs: number): Promise<Connection> {
    const { listener, tls } = await this.#prepare(this.#config.interBrokerListener, socket)
    return await tls.connect(socket, host, listener.material.client, timeoutMs)
  }

  /** Null if the quorum uses PLAINTEXT. */
  forQuorum(gate: QuorumGate): PeerTls | null {
    const { listenerName, tlsMode } = this.#config.quorum
    const listener = this.#config.quorum.tls && this.#listeners.get(listenerName.toUpperCase())
    return listener ? quorumTls(listener, tlsMode, this.#gateFor(listener, gate)) : null
  }

  #gateFor(listener: ListenerCertificates, gate: QuorumGate): QuorumGate {
    const { policy, superUsers } = parseAuthorizerConfig(this.#config.statics)
    if (policy !== null) return gate
    const restricted = superUserGate(listener, superUsers, gate)
    if (restricted !== null) return restricted

    const trustStoreOf = ({ material }: ListenerCertificates) => JSON.stringify(material.settings.trustStore)
    const shared = [...this.#listeners.values()].find(
      (other) => other !== listener && trustStoreOf(other) === trustStoreOf(listener),
    )
    if (shared !== undefined && this.#config.quorum.listener !== null)
      this.#environment?.log.warn(
        `The quorum shares its trust store with listener ${shared.name}, so any certificate from those authorities can read and change the cluster's metadata. List the nodes in super.users, or give the quorum its own authority (see docs/secure/tls.md)`,
      )
    return gate
  }

  /** Applies the dynamic configs. Those that a node finds at startup need not be compatible with its static ones. */
  follow({ dynamic }: BrokerConfigLayers, isStartup = false): void {
    if (dynamic === this.#dynamic) return
    this.#dynamic = dynamic
    for (const listener of this.#listeners.values()) {
      const settings = settingsOf(this.#config, listener.name, dynamic)
      if (settings.ok) listener.configure(settings.value, !isStartup)
      else listener.refuse(settings.message)
    }
  }

  /**
   * Why these changes of this broker's dynamic configs would be refused, or null. A null value deletes a config.
   * Never rejects.
   */
  async validate(changes: ReadonlyMap<string, string | null>): Promise<string | null> {
    const changed = [...changes.keys()].filter(isReconfigurableTlsConfig)
    const get = (key: string): string | undefined =>
      changes.has(key) ? (changes.get(key) ?? undefined) : this.#dynamic?.get(key)
    for (const listener of this.#listeners.values()) {
      if (!changed.some((key) => key.startsWith(listenerPrefix(listener.name)))) continue
      const settings = settingsOf(this.#config, listener.name, { get })
      try {
        if (!settings.ok) return settings.message
        await listener.validate(settings.value)
      } catch (error) {
        return `Listener ${listener.name} refuses the TLS stores: ${messageOf(error)}`
      }
    }
    const prefixes = [...this.#listeners.keys()].map(listenerPrefix)
    const stray = changed.find(
      (key) => changes.get(key) !== null && !prefixes.some((own) => key.startsWith(own)),
    )
    return stray === undefined ? null : `${stray} names no TLS listener of broker ${this.#config.nodeId}`
  }

  get refusals(): string[] {
    return [...this.#listeners.values()].flatMap(({ refusal }) => refusal ?? [])
  }

  expiringCertificates(nowMs: number): CertificateFacts[] {
    return [...this.#listeners.values()].flatMap(({ material }) => findExpiring(material, nowMs) ?? [])
  }

  close(): void {
    this.#timer?.cancel()
  }

  /** Waits for a replacement in flight, so that the first clients already see the dynamic configs. */
  async #prepare(name: string, socket: Connection): Promise<{ listener: ListenerCertificates; tls: Tls }> {
    const listener = this.#listeners.get(name)
    if (listener === undefined || this.#environment === null) {
      socket.destroy()
      throw new Error(`Listener ${name} does not use TLS`)
    }
    await listener.settled
    return { listener, tls: this.#environment.tls }
  }

  #schedulePoll(): void {
    if (this.#environment === null) return
    this.#timer = this.#environment.clock.schedule(limits.tlsPollMs, () => {
      for (const listener of this.#listeners.values()) listener.poll()
      this.#schedulePoll()
    })
  }
}
