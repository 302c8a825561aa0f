/** Keeps the requests of an unauthenticated client from being decoded, and closes after a failed login. */
import { limits } from '../../runtime/limits.ts'
import type { ClientConnection } from '../network/client-connection.ts'
import type { Exchange } from '../network/exchange.ts'
import type { SaslSession } from '../security/sasl-session.ts'
import type { Call } from './call.ts'

/** Returns false if the frame was consumed here. */
export function passesSaslGate(
  session: SaslSession,
  connection: ClientConnection,
  exchange: Exchange,
): boolean {
  const { frame, receivedMs } = exchange
  if (session.expectsBareToken) serveBareToken(session, connection, exchange)
  else if (session.admits(frame.length < 2 ? -1 : frame.readInt16BE(0), receivedMs)) return true
  else connection.close('not authenticated')
  exchange.releaseFrame()
  return false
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
