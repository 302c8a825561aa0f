/** An HTTPS request with its own authorities or client certificate, for which `fetch` has no option. */
import type { IncomingMessage } from 'node:http'
import { Agent, request } from 'node:https'
import type { HttpRequest } from '../../http-client.ts'
import type { TlsClientOptions } from '../../tls.ts'

const agents = new WeakMap<TlsClientOptions, Agent>()

function agentOf(tls: TlsClientOptions): Agent {
  const { verifyHostName, ...context } = tls
  const agent =
    agents.get(tls) ??
    new Agent({
      ...context,
      keepAlive: true,
      // Explicit, so that NODE_TLS_REJECT_UNAUTHORIZED cannot disable it.
      rejectUnauthorized: true,
      ...(verifyHostName === false && { checkServerIdentity: () => undefined }),
    })
  agents.set(tls, agent)
  return agent
}

export function httpsRequest(
  { url, method, headers, body }: Pick<HttpRequest, 'url' | 'method' | 'headers' | 'body'>,
  tls: TlsClientOptions,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request(url, { method, headers, signal, agent: agentOf(tls) }, resolve)
      .on('error', reject)
      .end(body)
  })
}
