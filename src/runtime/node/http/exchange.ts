/** Sends one HTTP request, and receives the head of its response. */
import { type Agent, request as httpRequest, type IncomingMessage, type RequestOptions } from 'node:http'
import { request as httpsRequest, Agent as TlsAgent } from 'node:https'
import type { SecureContext } from 'node:tls'
import { type HttpResponse, NotSentError, type StreamRequest } from '../../http-client.ts'
import type { TlsClientOptions } from '../../tls.ts'
import { secureContextOf } from '../tls/secure-context.ts'

/** Options get a new context when their stores are reloaded. */
const agents = new WeakMap<SecureContext, Agent>()

function tlsAgentOf(tls: TlsClientOptions, keepAlive: boolean): Agent {
  return new TlsAgent({
    secureContext: secureContextOf(tls),
    keepAlive,
    ...(tls.verifyHostName === false && { checkServerIdentity: () => undefined }),
  })
}

/** Undefined selects the global agent, which follows the proxy variables if Node.js is told to. */
function agentOf({ url, tls, isIsolated }: StreamRequest): RequestOptions['agent'] {
  if (tls === undefined || !/^https:/i.test(url)) return isIsolated ? false : undefined
  if (isIsolated) return tlsAgentOf(tls, false)

  const context = secureContextOf(tls)
  const agent = agents.get(context) ?? tlsAgentOf(tls, true)
  agents.set(context, agent)
  return agent
}

export function openExchange(
  request: StreamRequest,
  agent = agentOf(request),
): Promise<HttpResponse<IncomingMessage>> {
  const { url, method, body, signal, target, silenceMs } = request
  const length = body === undefined ? {} : { 'content-length': Buffer.byteLength(body) }
  const options = {
    method,
    headers: { 'user-agent': 'sluice', ...length, ...request.headers },
    ...(target !== undefined && { path: target }),
    ...(silenceMs !== undefined && { timeout: silenceMs }),
    signal,
    agent,
    // Explicit, so that NODE_TLS_REJECT_UNAUTHORIZED cannot disable it.
    rejectUnauthorized: true,
  }

  return new Promise((resolve, reject) => {
    let hasConnected = false
    const onConnected = (): void => {
      hasConnected = true
    }

    const send = /^https:/i.test(url) ? httpsRequest : httpRequest
    const outgoing = send(url, options, (response) => {
      // A server may respond before it has read the body, which the caller is then free to reuse.
      response.once('end', () => outgoing.writableFinished || outgoing.destroy())
      resolve({ status: response.statusCode ?? 0, headers: response.headers, body: response })
    })
    // The global agent has a timeout of its own, which is meant for idle connections.
    if (silenceMs !== undefined)
      outgoing.on('timeout', () => outgoing.destroy(new Error(`the server was silent for ${silenceMs} ms`)))
    outgoing
      .on('socket', (socket) => (socket.connecting ? socket.once('connect', onConnected) : onConnected()))
      .on('error', (cause: NodeJS.ErrnoException) => {
        // The error for a name with several addresses has only a code.
        const message = cause.message || cause.code
        reject(hasConnected ? new Error(message, { cause }) : new NotSentError(message, { cause }))
      })
      .end(body)
  })
}
