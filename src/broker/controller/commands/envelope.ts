/** Wraps a forwarded command together with the client that requested it (KIP-590). */
import { compile, encodeToBuffer } from '../../../protocol/codec/compile.ts'
import { envelope } from '../../../protocol/messages/envelope.ts'
import { string } from '../../../protocol/schema/field.ts'
import { message } from '../../../protocol/schema/message.ts'

export interface Requester {
  /** In Kafka's `type:name` form. */
  readonly principal: string
  readonly clientId: string | null
  readonly clientAddress: string
}

/** Commands have no request header, so the client id travels with the principal. */
const requesterData = message({
  name: 'RequesterData',
  versions: [0, 0],
  flexibleSince: 0,
  fields: { principal: string(), clientId: string({ nullable: true }) },
})

/** Returns the body of an Envelope. The controller responds as to the command itself. */
export function wrap(command: Buffer, { principal, clientId, clientAddress }: Requester): Buffer {
  return encodeToBuffer(envelope.request, 0, {
    requestData: command,
    requestPrincipal: encodeToBuffer(requesterData, 0, { principal, clientId }),
    clientHostAddress: Buffer.from(clientAddress),
  })
}

/** Throws if the body is malformed. */
export function unwrap(body: Buffer): { readonly command: Buffer; readonly requester: Requester } {
  const outer = compile(envelope.request, 0).decode(body)
  if (!outer.ok) throw new Error(`cannot decode an Envelope: ${outer.error.message}`)
  const { requestData, requestPrincipal, clientHostAddress } = outer.value
  const inner = compile(requesterData, 0).decode(requestPrincipal ?? Buffer.alloc(0))
  if (!inner.ok) throw new Error(`cannot decode the principal of an Envelope: ${inner.error.message}`)
  const { principal, clientId } = inner.value
  return {
    command: requestData,
    requester: { principal, clientId, clientAddress: clientHostAddress.toString() },
  }
}
