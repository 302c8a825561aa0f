/**
 * Adds a hint for the operator to gRPC's connection errors. A TLS mismatch in either direction otherwise
 * looks like a closed connection.
 */

/** The peer accepted the connection and closed it before the gRPC handshake. */
const CLOSED_EARLY =
  /Failed to connect|Connection dropped|EPIPE|ECONNRESET|socket disconnected before secure TLS connection/
const NO_TLS = /wrong version number|packet length too long/i
const ALERT = /alert|certificate required|unknown ca|bad certificate/i
const UNTRUSTED = /self.signed|unable to (get|verify)|certificate has expired|not yet valid|altnames/i

/** `usesTls`: whether this node connected with TLS. */
export function explainPeerError(message: string, usesTls: boolean): string {
  if (/ECONNREFUSED/.test(message)) return message
  if (!usesTls && CLOSED_EARLY.test(message))
    return `${message}; the peer closed the connection at once. If it uses TLS, enable TLS on this node (listener.security.protocol.map, ssl.*)`
  if (!usesTls) return message
  if (NO_TLS.test(message)) return `this node uses TLS and the peer does not: ${message}`
  if (UNTRUSTED.test(message))
    return `the peer's certificate is not trusted (check ssl.truststore): ${message}`
  if (ALERT.test(message) || CLOSED_EARLY.test(message))
    return `${message}; the peer rejected the TLS handshake. Check that it trusts this node's certificate (ssl.keystore), and that its super.users list this node`
  return message
}
