/** Keeps the requests of an unauthenticated client from their handlers, and closes after a failed login. */

import { peekApiKey } from '../../protocol/header.ts'
import { limits } from '../../runtime/limits.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Exchange } from '../network/exchange.ts'
import type { SaslSession } from '../security/sasl-session.ts'
import type { Call } from './call.ts'

/**
 * `refused`: the client is in the middle of a login, and may take a challenge for its success. As in Kafka, the request
 * gets ILLEGAL_SASL_STATE before the connection closes. `consumed`: the frame was dealt with here.
 */
export type GateVerdict = 'passed' | 'refused' | 'consumed'

export function checkSaslGate(
  session: SaslSession,
  connection: ClientConnection,
  exchange: Exchange,
): GateVerdict {
  const { frame, receivedMs } = exchange
  const { isAuthenticating } = session
  if (session.expectsBareToken) serveBareToken(session, connection, exchange)
  else if (session.admits(peekApiKey(frame), receivedMs)) return 'passed'
  else if (isAuthenticating) return 'refused'
  else connection.close('not authenticated')
  exchange.releaseFrame()
  return 'consumed'
}

/** A bare token has no error code, so a failure only closes the connection. */
function serveBareToken(session: SaslSession, connection: ClientConnection, exchange: Exchange): void {
  void session.authenticate(exchange.frame).then(({ authBytes }) => {
    if (session.hasFailed) {
      connection.close('authentication failed')
      return
    }
    const size = Buffer.alloc(4)
    size.writeInt32BE(authBytes.length)
    exchange.complete([Buffer.concat([size, authBytes])])
  })
}

export function replyToSasl<Response>(call: Call<Response>, response: Response): void {
  const { connection } = call
  if (connection.sasl?.hasFailed !== true) {
    call.reply(response)
    return
  }
  // A pipelined request would close the connection before the client learns the reason.
  connection.mute(limits.authenticationMs)
  call.reply(response, () => connection.close('authentication failed'))
}
