/** The HTTP client on real sockets. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, it } from 'vitest'
import { nodeHttpClient } from '../../../src/runtime/node/http/client.ts'

it('ends a request to a silent server before its deadline', async () => {
  await using server = createServer(() => {}).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const url = `http://127.0.0.1:${server.address().port}`
  const limits = { silenceMs: 20, timeoutMs: 3_600_000, responseBytesMax: 1 }
  await expect(nodeHttpClient.request({ url, method: 'GET', headers: {}, ...limits })).rejects.toThrow(
    'the server was silent for 20 ms',
  )
})
