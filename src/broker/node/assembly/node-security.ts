/** Opens a node's TLS and SASL, and presents them to its listeners and to its connections to other brokers. */

import type { MetadataImage } from '../../../coordination/metadata/image/image.ts'
import type { MetricsRegistry } from '../../../runtime/metrics/metrics.ts'
import type { World } from '../../../runtime/world.ts'
import { authenticate } from '../../../security/sasl/authenticate.ts'
import { type SecurityProtocol, usesTls } from '../../../security/security-protocol.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { Settings } from '../../config/settings.ts'
import { anyErrorResponse } from '../../handlers/any-error-response.ts'
import type { ListenerSecurity } from '../../network/acceptor.ts'
import { AccessLease } from '../../security/access-lease.ts'
import type { AuditLog } from '../../security/audit-log.ts'
import type { Authorizer } from '../../security/authorizer.ts'
import type { InterBrokerSecurity } from '../../security/inter-broker-security.ts'
import { OpenLogins } from '../../security/open-logins.ts'
import { type BrokerSasl, openBrokerSasl } from '../../security/sasl/broker-sasl.ts'
import type { SaslEnvironment } from '../../security/sasl-session.ts'
import { type BrokerTls, openBrokerTls } from '../../security/tls/broker-tls.ts'

export interface NodeSecurity {
  readonly tls: BrokerTls
  readonly logins: OpenLogins
  readonly access: AccessLease
  readonly listeners: ListenerSecurity
  readonly interBroker: InterBrokerSecurity
  readonly initialUsers: BrokerSasl['initialUsers']
  close(): void
}

export interface SecurityContext {
  readonly config: BrokerConfig
  readonly world: World
  readonly metrics: MetricsRegistry
  readonly settings: Settings
  readonly audit: AuditLog
  readonly authorizer: Authorizer
  readonly image: () => MetadataImage
}

const REAUTH_MS = 'connections.max.reauth.ms'

/** Resolves `connections.max.reauth.ms`, which can be set per listener and per mechanism. */
function sessionLifetimes(statics: ReadonlyMap<string, string>): SaslEnvironment['lifetimeMsMax'] {
  for (const [name, value] of statics)
    if (name.endsWith(REAUTH_MS) && !/^-?\d+$/.test(value.trim()))
      throw new Error(`${name}: "${value}" is not a number of milliseconds; 0 means no limit`)
  return (listenerName, mechanism) => {
    const prefix = `listener.name.${listenerName.toLowerCase()}.`
    const ofMechanism = statics.get(`${prefix}${mechanism.toLowerCase()}.${REAUTH_MS}`)
    return Math.max(0, Number(ofMechanism ?? statics.get(prefix + REAUTH_MS) ?? statics.get(REAUTH_MS) ?? 0))
  }
}

/** Rejects with a message for the operator if a config, a store or a key set is unusable. */
export async function openSecurity(context: SecurityContext): Promise<NodeSecurity> {
  const { config, world, metrics, settings, audit, authorizer, image } = context
  const lifetimeMsMax = sessionLifetimes(config.statics)
  const tls = await openBrokerTls(config, world, metrics)
  const sasl = await openBrokerSasl(config, world, image).catch((error: unknown) => {
    tls.close()
    throw error
  })

  const protocolOf = (listenerName: string): SecurityProtocol => {
    const protocol = config.securityProtocols.get(listenerName)
    if (protocol === undefined) throw new Error(`Listener ${listenerName} has no security protocol`)
    return protocol
  }
  const toBrokers =
    config.listeners.find(({ name }) => name === config.interBrokerListener) ?? config.listeners[0]
  const login = sasl.interBroker
  const logins = new OpenLogins(world.clock, image, login && 'username' in login ? login.username : null)
  const access = new AccessLease({
    clock: world.clock,
    log: world.log,
    authorizer,
    image,
    errorResponse: anyErrorResponse,
    brokerUser: logins.brokerUser,
    sessionMs: () => settings.number('broker.session.timeout.ms'),
  })

  return {
    tls,
    logins,
    access,
    listeners: {
      logins,
      protocolOf,
      audit,
      tls,
      sasl: {
        clock: world.clock,
        audit,
        sasl,
        failureDelayMs: settings.number('connection.failed.authentication.delay.ms'),
        frameSizeBytesMax: settings.number('sasl.server.max.receive.size'),
        lifetimeMsMax,
      },
    },
    interBroker: {
      encrypt:
        toBrokers !== undefined && usesTls(protocolOf(toBrokers.name))
          ? (socket, host, timeoutMs) => tls.connect(socket, host, timeoutMs)
          : null,
      logIn: login && ((request) => authenticate(request, login, world)),
    },
    initialUsers: sasl.initialUsers,
    close() {
      logins.close()
      sasl.close()
      tls.close()
    },
  }
}
