/**
 * Refuses to start a node without the security that it last ran with. The defaults have none, so a forgotten `--config`
 * would serve protected data to anyone.
 *
 * A protection counts while any listener has it, because an operator adds and removes single listeners on purpose.
 */
import { parseAuthorizerConfig } from '../../../coordination/configs/authorizer-config.ts'
import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import { allCredentials } from '../../../coordination/scram/credentials.ts'
import { DiskError } from '../../../runtime/disk.ts'
import type { Log } from '../../../runtime/log.ts'
import {
  type SecurityProtocol,
  securityProtocols,
  usesSasl,
  usesTls,
} from '../../../security/security-protocol.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { tlsSettings } from '../../config/tls-settings.ts'
import { type BrokerStorage, updateProperties } from '../broker-storage.ts'
import type { StoredNode } from './directory-check.ts'

const DOWNGRADE_CONFIG = 'security.downgrade.enable'

/** The names are stored in `meta.properties`. */
const PROTECTIONS = [
  { name: 'authorizer', description: 'an authorizer', needsListeners: false },
  { name: 'authentication', description: 'client authentication', needsListeners: true },
  { name: 'tls', description: 'TLS for clients', needsListeners: true },
  { name: 'quorum-tls', description: 'TLS in the quorum', needsListeners: false },
] as const

type Protection = (typeof PROTECTIONS)[number]['name']

/** Runs before anything is written. */
export function checkStoredSecurity({ directories }: StoredNode, config: BrokerConfig): void {
  const stored = directories.flatMap(({ properties }) =>
    typeof properties === 'string' ? [] : (properties.security ?? []),
  )
  refuseDowngrade(new Set(stored), config)
}

/** Covers directories without a record: those of Kafka or an earlier release, and new disks. Must precede the registration. */
export function checkRegisteredSecurity(image: MetadataImage, config: BrokerConfig): void {
  const endPoints = image.brokers.get(config.nodeId)?.endPoints ?? []
  const protocols = endPoints.flatMap(({ securityProtocol }) => securityProtocols[securityProtocol] ?? [])
  refuseDowngrade(protocolProtections(protocols), config)
}

/** Runs when the start has succeeded, so that the operator can take back a config that never worked. */
export function recordSecurity({ manager }: BrokerStorage, config: BrokerConfig, log: Log): void {
  try {
    updateProperties(manager, { security: [...protectionsOf(config)].sort() })
  } catch (error) {
    // A node with a full disk must start, so that data can be deleted.
    if (!(error instanceof DiskError)) throw error
    log.warn(`Cannot record the node's security for the check at its next start: ${error.message}`)
  }
}

export function unenforcedSecurityWarnings(image: MetadataImage, config: BrokerConfig): string[] {
  const warnings: string[] = []
  if (allowsDowngrade(config))
    warnings.push(
      `Remove ${DOWNGRADE_CONFIG} after this start: while it is set, the node starts without the security that it last ran with`,
    )
  if (config.listeners.length === 0) return warnings

  const protections = protectionsOf(config)
  if (!protections.has('authorizer') && image.acls.size > 0)
    warnings.push(
      'The cluster has ACLs, but this node has no authorizer.class.name: its clients have full access',
    )
  if (!protections.has('authentication') && allCredentials(image).length > 0)
    warnings.push('The cluster has SCRAM users, but no listener of this node requires a login')
  return warnings
}

function refuseDowngrade(previous: ReadonlySet<string>, config: BrokerConfig): void {
  const current = protectionsOf(config)
  const lost = PROTECTIONS.filter(({ name }) => previous.has(name) && !current.has(name))
    .filter(({ needsListeners }) => !needsListeners || config.listeners.length > 0)
    .map(({ description }) => description)
  if (lost.length === 0 || allowsDowngrade(config)) return
  throw new Error(
    [
      `Node ${config.nodeId} last ran with ${new Intl.ListFormat('en').format(lost)}, which its config now lacks. Starting would expose the data in ${config.logDirectories.join(', ')}.`,
      `Pass its security configs, for example with --config. To run with less security on purpose, start it once with --set ${DOWNGRADE_CONFIG}=true.`,
    ].join('\n'),
  )
}

function allowsDowngrade({ statics }: BrokerConfig): boolean {
  return statics.get(DOWNGRADE_CONFIG)?.trim().toLowerCase() === 'true'
}

function protectionsOf(config: BrokerConfig): Set<Protection> {
  const protections = protocolProtections([...config.securityProtocols.values()])
  for (const [listener, protocol] of config.securityProtocols) {
    const tls = usesTls(protocol) ? tlsSettings(config.statics, listener, protocol) : null
    if (tls?.ok && tls.value.clientAuth === 'required') protections.add('authentication')
  }
  if (parseAuthorizerConfig(config.statics).policy !== null) protections.add('authorizer')
  if (config.quorum.tls !== null) protections.add('quorum-tls')
  return protections
}

function protocolProtections(protocols: readonly SecurityProtocol[]): Set<Protection> {
  const protections = new Set<Protection>()
  if (protocols.some(usesSasl)) protections.add('authentication')
  if (protocols.some(usesTls)) protections.add('tls')
  return protections
}
