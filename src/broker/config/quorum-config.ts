/**
 * The metadata quorum, from `process.roles`, `controller.quorum.*` and the controller listener.
 *
 * Without voters or bootstrap servers the node is standalone. The default cluster id is derived from the voter list, so nodes
 * need nothing but the same list to form a cluster.
 */

import { splitAddress } from '../../common/address.ts'
import { staticDefault } from '../../coordination/configs/supported-configs.ts'
import { crc32c } from '../../protocol/records/crc32c.ts'
import { configList } from './config-list.ts'
import { type Address, type Endpoint, endpointsOf, type Parsed } from './endpoints.ts'
import type { SecurityProtocols } from './security-protocols.ts'
import { type ListenerTlsSettings, listenerPrefix, tlsSettings } from './tls-settings.ts'

export type NodeRole = 'broker' | 'controller'

/**
 * The steps from PLAINTEXT to SSL, each of which can talk to the previous one. `allow` accepts both and connects
 * in plaintext, `prefer` accepts both and connects with TLS, and `require` accepts only TLS.
 */
export type QuorumTlsMode = (typeof TLS_MODES)[number]

export interface VoterEntry {
  readonly id: number
  readonly host: string
  readonly port: number
}

export interface QuorumConfig {
  readonly roles: readonly NodeRole[]
  /** The initial voters: empty with `bootstrapServers`, and only this node when neither is configured. */
  readonly voters: readonly VoterEntry[]
  /** Controllers to discover the quorum from (KIP-853). Empty when `controller.quorum.voters` is set. */
  readonly bootstrapServers: readonly Address[]
  /** The controller listener to bind, if any. */
  readonly listener: Endpoint | null
  readonly listenerName: string
  /** Mutual TLS between nodes; null for PLAINTEXT. */
  readonly tls: ListenerTlsSettings | null
  readonly tlsMode: QuorumTlsMode
  /** Derived from the voter list; null without one. */
  readonly clusterId: string | null
}

const TLS_MODES = ['allow', 'prefer', 'require'] as const
const TLS_MODE = 'controller.quorum.tls.mode'
const DEFAULT_TLS_MODE = staticDefault(TLS_MODE) as QuorumTlsMode
const DEFAULT_LISTENER_NAME = staticDefault('controller.listener.names')
const VOTER = /^(\d{1,10})@(.*)$/
/** Placeholder for a standalone voter, to which no node connects. */
const STANDALONE_ADDRESS = { host: 'localhost', port: 0 }

/** `1@HOST:PORT,2@HOST:PORT`; ids must differ. */
export function parseVoters(text: string): Parsed<VoterEntry[]> {
  const voters: VoterEntry[] = []
  for (const part of configList(text)) {
    const match = VOTER.exec(part)
    const id = Number(match?.[1])
    const address = splitAddress(match?.[2] ?? '')
    if (!address?.host) return { ok: false, message: `"${part}" is not ID@HOST:PORT` }
    if (voters.some((voter) => voter.id === id)) return { ok: false, message: `node ${id} is listed twice` }
    voters.push({ id, ...address })
  }
  return { ok: true, value: voters.sort((a, b) => a.id - b.id) }
}

/** `listeners` includes the client listeners. */
export function quorumConfig(
  statics: ReadonlyMap<string, string>,
  nodeId: number,
  listeners: readonly Endpoint[],
  protocols: SecurityProtocols,
  problems: string[],
): QuorumConfig {
  const parsed = parseVoters(statics.get('controller.quorum.voters') ?? '')
  if (!parsed.ok) problems.push(`controller.quorum.voters: ${parsed.message}`)
  const voters = parsed.ok ? parsed.value : []
  const self = voters.find(({ id }) => id === nodeId)
  const roles = rolesOf(statics.get('process.roles'), voters.length === 0 || self !== undefined, problems)
  if (voters.length > 0 && roles.includes('controller') !== (self !== undefined)) {
    const is = self === undefined ? 'is not' : 'is'
    problems.push(
      `process.roles: "${roles.join(',')}", but node ${nodeId} ${is} among controller.quorum.voters`,
    )
  }

  const bootstrapServers =
    voters.length > 0
      ? []
      : endpointsOf(statics, 'controller.quorum.bootstrap.servers', problems).map(({ host, port }) => ({
          host,
          port,
        }))
  const isStandalone = voters.length === 0 && bootstrapServers.length === 0
  if (isStandalone && roles.length === 1)
    problems.push(
      `process.roles: a ${roles[0]}-only node needs controller.quorum.voters or controller.quorum.bootstrap.servers`,
    )

  const [listenerName = DEFAULT_LISTENER_NAME] = configList(statics.get('controller.listener.names') ?? '')
  const opened = listeners.find(({ name }) => name === listenerName.toUpperCase())
  const ownEntry = self === undefined ? null : { name: listenerName, host: self.host, port: self.port }
  const protocol = isStandalone ? null : protocols.resolve(listenerName)
  return {
    roles,
    voters: isStandalone ? [{ id: nodeId, ...STANDALONE_ADDRESS }] : voters,
    bootstrapServers,
    listener: isStandalone ? null : (opened ?? ownEntry),
    listenerName,
    tls: protocol === null ? null : quorumTls(statics, listenerName, protocol, problems),
    tlsMode: tlsModeOf(statics, protocol, problems),
    clusterId: voters.length > 0 ? clusterIdOf(voters) : null,
  }
}

/** TLS in the quorum is always mutual, regardless of Kafka's default for clients. */
function quorumTls(
  statics: ReadonlyMap<string, string>,
  listenerName: string,
  protocol: string,
  problems: string[],
): ListenerTlsSettings | null {
  if (protocol === 'PLAINTEXT') return null
  if (protocol !== 'SSL') {
    problems.push(
      `listener.security.protocol.map: ${listenerName} uses ${protocol}, but the quorum supports only PLAINTEXT and SSL; map it to SSL, where nodes authenticate with their certificates`,
    )
    return null
  }
  const settings = tlsSettings(statics, listenerName, 'quorum')
  if (!settings.ok) {
    problems.push(settings.message)
    return null
  }
  const name = `${listenerPrefix(listenerName)}ssl.client.auth`
  const clientAuth = statics.get(name)?.trim() ?? 'required'
  if (clientAuth !== 'required')
    problems.push(`${name}: TLS in the quorum is mutual, so it must be required, not ${clientAuth}`)
  return settings.value
}

function tlsModeOf(
  statics: ReadonlyMap<string, string>,
  protocol: string | null,
  problems: string[],
): QuorumTlsMode {
  const text = statics.get(TLS_MODE)?.trim()
  if (!text) return DEFAULT_TLS_MODE
  const mode = TLS_MODES.find((known) => known === text)
  if (mode === undefined) problems.push(`${TLS_MODE}: "${text}" is not one of ${TLS_MODES.join(', ')}`)
  else if (protocol === 'PLAINTEXT')
    problems.push(
      `${TLS_MODE} is set, but the controller listener uses PLAINTEXT; map it to SSL in listener.security.protocol.map`,
    )
  return mode ?? DEFAULT_TLS_MODE
}

function rolesOf(text: string | undefined, votes: boolean, problems: string[]): NodeRole[] {
  const roles: NodeRole[] = []
  for (const role of configList(text ?? (votes ? 'broker,controller' : 'broker'))) {
    if (role === 'broker' || role === 'controller') roles.push(role)
    else
      problems.push(
        `process.roles: "${role}" is not a role; write "broker", "controller" or "broker,controller"`,
      )
  }
  return roles
}

/** Stored in `meta.properties`, so the derivation must never change. */
export function clusterIdOf(voters: readonly VoterEntry[]): string {
  const text = voters.map(({ id, host, port }) => `${id}@${host}:${port}`).join(',')
  const bytes = Buffer.alloc(16)
  for (let part = 0; part < 4; part++) {
    const input = Buffer.from(`${part} ${text}`)
    bytes.writeUInt32BE(crc32c(input, 0, input.length), part * 4)
  }
  return bytes.toString('base64url')
}
