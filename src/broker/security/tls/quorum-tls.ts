/** TLS on the quorum port. Clients may have certificates from the same authority, so a peer's principal is checked too. */
import type { PeerTls } from '../../../runtime/peers.ts'
import type { QuorumTlsMode } from '../../config/quorum-config.ts'
import type { AuditLog } from '../audit-log.ts'
import type { ListenerCertificates } from './listener-certificates.ts'

export interface QuorumGate {
  readonly audit: Pick<AuditLog, 'loginFailed'>
  readonly mayActAsNode: (principal: string, address: string) => boolean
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
        return refuse(address, null, (error as Error).message)
      }
    },
    onHandshakeFailed: (address, reason) => void refuse(address, null, reason),
  }
}
