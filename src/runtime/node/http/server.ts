/** `Network.serveHttp` on the Node.js HTTP server. It serves GET and HEAD, and reads no request bodies. */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { HttpHandler, Listener } from '../../network.ts'
import { listeningInterface } from '../network/listening-interface.ts'

export async function serveHttp(host: string, port: number, handle: HttpHandler): Promise<Listener> {
  const server = createServer(
    { keepAliveTimeout: 5_000, requestTimeout: 10_000 },
    async (request, response) => {
      // An invalid URL must not throw, which would end the process. It matches no path instead.
      const path = URL.parse(request.url ?? '/', 'http://localhost')?.pathname ?? ''
      const { status, contentType, body } =
        request.method === 'GET' || request.method === 'HEAD'
          ? await handle(path, request.headers)
          : { status: 405, contentType: 'text/plain', body: 'only GET is served\n' }
      response.writeHead(status, { 'content-type': contentType, 'content-length': Buffer.byteLength(body) })
      response.end(request.method === 'HEAD' ? undefined : body)
    },
  )
  server.maxConnections = 64
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject)
    server.listen({ ...listeningInterface(host), port }, () => {
      server.off('error', reject)
      resolve()
    })
  })
  return {
    host,
    port: (server.address() as AddressInfo).port,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve())
        server.closeAllConnections()
      }),
  }
}
