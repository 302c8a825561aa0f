/** Which failures of a forwarded request allow the caller to send it again. */

import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, it, onTestFinished } from 'vitest'
import { nodeHttpClient } from '../../../src/runtime/node/http/client.ts'
import { Forwarder } from '../../../src/services/common/http/forward.ts'

/** The peer never responds. */
async function forwardToSilentPeer() {
  const peer = createServer().listen(0, '127.0.0.1')
  await once(peer, 'listening')
  const forwarder = new Forwarder(nodeHttpClient, { tls: null })
  onTestFinished(() => void peer.close())
  const term = new AbortController()
  const request = { method: 'POST', url: '/subjects/a/versions', headers: {}, body: {} }
  const sent = forwarder.send(`http://127.0.0.1:${peer.address().port}`, request, [term.signal])
  return { peer, term, sent }
}

it('reports a request as unsent if the term ends while it connects', async () => {
  const { term, sent } = await forwardToSilentPeer()
  term.abort()
  expect(await sent).toBeNull()
})

it('rejects if the term ends after the request has arrived', async () => {
  const { peer, term, sent } = await forwardToSilentPeer()
  await once(peer, 'request')
  term.abort()
  await expect(sent).rejects.toThrow('aborted')
})
