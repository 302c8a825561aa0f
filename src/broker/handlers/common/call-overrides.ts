/** Derives a call that behaves like another except for some methods. */
import type { Call } from '../../requests/call.ts'

export function withOverrides<Response, Services>(
  call: Call<Response, Services>,
  overrides: Partial<Pick<Call<Response, Services>, 'reply' | 'keepFrame'>>,
): Call<Response, Services> {
  return {
    apiVersion: call.apiVersion,
    clientId: call.clientId,
    connection: call.connection,
    forwardedFor: call.forwardedFor,
    broker: call.broker,
    reply: overrides.reply ?? ((body, sent) => call.reply(body, sent)),
    sendInterim: (encode, sent) => call.sendInterim(encode, sent),
    completeWithoutResponse: () => call.completeWithoutResponse(),
    disconnect: (reason) => call.disconnect(reason),
    keepFrame: overrides.keepFrame ?? (() => call.keepFrame()),
    get memory() {
      return call.memory
    },
  }
}
