/** SaslHandshake (17) and SaslAuthenticate (36). As in Kafka, a listener without SASL responds ILLEGAL_SASL_STATE. */
import { saslAuthenticate } from '../../../protocol/messages/sasl-authenticate.ts'
import { saslHandshake } from '../../../protocol/messages/sasl-handshake.ts'
import { replyToSasl } from '../../requests/sasl-gate.ts'
import { unexpectedHandshake, unexpectedToken } from '../../security/sasl-session.ts'
import { publicAccess } from '../common/access.ts'
import { continueAfter, type Handler, serve } from '../common/handler.ts'

export const saslHandlers: readonly Handler[] = [
  serve(saslHandshake, publicAccess(), ({ mechanism }, call) => {
    const { sasl } = call.connection
    if (sasl === null) call.reply(unexpectedHandshake)
    else
      continueAfter(call, sasl.handshake(mechanism, call.apiVersion), (response) =>
        replyToSasl(call, response),
      )
  }),
  serve(saslAuthenticate, publicAccess(), ({ authBytes }, call) => {
    const { sasl } = call.connection
    if (sasl === null) call.reply(unexpectedToken)
    else
      continueAfter(call, sasl.authenticate(authBytes), (response) => {
        // Clients treat every error code in this response as final, but most reconnect after a disconnect.
        if (sasl.isFailureRetriable) call.connection.close('too many logins are waiting')
        replyToSasl(call, response)
      })
  }),
]
