import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, it } from 'vitest'
import { serveHttp } from '../../../src/runtime/node/http/server.ts'

it('responds to an invalid URL and keeps serving', async () => {
  const listener = await serveHttp('127.0.0.1', 0, (path) => ({
    status: 404,
    contentType: 'text/plain',
    body: `no ${path}`,
  }))
  const ask = (target: string): Promise<string> => {
    const socket = connect(listener.port, '127.0.0.1')
    socket.end(`GET ${target} HTTP/1.1\r\nhost: sluice\r\nconnection: close\r\n\r\n`)
    return text(socket)
  }
  try {
    expect(await ask('//')).toMatch(/^HTTP\/1\.1 404 /)
    expect(await ask('http://[')).toMatch(/^HTTP\/1\.1 404 /)
    expect(await ask('/metrics?name=a')).toMatch(/no \/metrics$/)
  } finally {
    await listener.close()
  }
})
