/** Serves HTTP/2 on the port of an HTTP/1.1 server. Node can do that only with TLS, so the first bytes of a connection decide. */
import { createServer, type ServerHttp2Session } from 'node:http2'
import type { Socket } from 'node:net'
import type { FastifyInstance } from 'fastify'

/** No method of HTTP/1.1 starts like this. */
const PREFACE = Buffer.from('PRI ')
const FIRST_BYTES_TIMEOUT_MS = 60_000
const STREAMS_PER_CONNECTION_MAX = 1_000

export interface Http2Connections {
  /** Lets the requests in progress finish, and refuses new ones. */
  drain(): void
  destroy(): void
}

export function serveHttp2(app: FastifyInstance, isTls: boolean): Http2Connections {
  const event = isTls ? 'secureConnection' : 'connection'
  const http1Listeners = app.server.listeners(event)
  const http2 = createServer(
    { settings: { maxConcurrentStreams: STREAMS_PER_CONNECTION_MAX } },
    (request, response) => app.routing(request as never, response as never),
  )

  const sessions = new Set<ServerHttp2Session>()
  const undecided = new Set<Socket>()
  http2.on(
    'session',
    (session) => session.once('close', () => sessions.delete(session)) && sessions.add(session),
  )
  app.server.removeAllListeners(event).on(event, (socket: Socket) => {
    const drop = (): void => void socket.destroy()
    const decide = (): void => {
      const first: Buffer | null = socket.read(PREFACE.length)
      if (first === null) return
      undecided.delete(socket)
      socket.off('readable', decide).off('timeout', drop).off('end', drop).setTimeout(0).unshift(first)
      if (first.equals(PREFACE)) {
        // Otherwise a response that has nothing to send would never notice that its client has left.
        socket.allowHalfOpen = false
        http2.emit('connection', socket)
      } else {
        for (const listener of http1Listeners) listener.call(app.server, socket)
        socket.resume()
      }
    }
    undecided.add(socket)
    socket.setTimeout(FIRST_BYTES_TIMEOUT_MS, drop).on('readable', decide).on('end', drop).on('error', drop)
    socket.once('close', () => undecided.delete(socket))
  })
  return {
    drain() {
      for (const socket of undecided) socket.destroy()
      for (const session of sessions) session.close()
    },
    destroy() {
      for (const session of sessions) session.destroy()
    },
  }
}
