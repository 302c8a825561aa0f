/** TLS on the quorum port. Clients may have certificates from the same authority, so a peer's principal is checked too. */
import { messageOf } from '../../../common/errors.ts'
import type { PeerTls } from '../../../runtime/peers.ts'
import type { QuorumTlsMode } from '../../config/quorum-config.ts'
import type { AuditLog } from '../audit-log.ts'
import type { ListenerCertificates } from './listener-certificates.ts'

export interface QuorumGate {
  readonly audit: Pick<AuditLog, 'loginFailed'>
  readonly mayActAsNode: (principal: string, address: string) => boolean
}

/**
 * Without an authorizer, `super.users` still decides which certificates are nodes, provided that it lists this node.
 * A list that does not was written for clients only, and applying it would lock the nodes out after an upgrade.
 */
export function superUserGate(
  listener: ListenerCertificates,
  superUsers: ReadonlySet<string>,
  gate: QuorumGate,
): QuorumGate | null {
  try {
    if (!superUsers.has(listener.principalOfSubject(listener.material.identity.chain[0].subject))) return null
  } catch {
    // No mapping rule matches this node's certificate, which its peers report when it connects.
    return null
  }
  return { audit: gate.audit, mayActAsNode: (principal) => superUsers.has(principal) }
}

export function quorumTls(listener: ListenerCertificates, mode: QuorumTlsMode, gate: QuorumGate): PeerTls {
  const refuse = (address: string, user: string | null, reason: string): false => {
    gate.audit.loginFailed({ listener: listener.name, address, mechanism: 'SSL', user, reason })
    return false
  }
  return {
    get client() {
      return mode === 'allow' ? null : listener.material.client
    },
    get server() {
      return listener.material.server
    },
    acceptsPlaintext: mode !== 'require',
    admits(certificate, address) {
      try {
        const principal = listener.principalOf(certificate)
        return (
          gate.mayActAsNode(principal, address) ||
          refuse(
            address,
            principal,
            'the principal may not act as a node; if it is one, add it to super.users',
          )
        )
      } catch (error) {
        return refuse(address, null, messageOf(error))
      }
    },
    onHandshakeFailed: (address, reason) => void refuse(address, null, reason),
  }
}
