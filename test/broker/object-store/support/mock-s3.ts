/** An S3 server on the loopback interface, whose responses a test can replace. It checks no signature. */
import { createServer } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { nodeObjectStores } from '../../../../src/runtime/node/objects/stores.ts'
import { createNodeClock } from '../../../../src/runtime/node/timers/clock.ts'
import { freePort } from '../../../cluster/support/free-port.ts'

export const KEYS = { accessKeyId: 'first', secretAccessKey: 'hunter2' }

export const refusal = (status: number, code: string, rest = '', headers = {}) => ({
  status,
  headers,
  body: `<Error><Code>${code}</Code>${rest}</Error>`,
})

export async function startMockS3(intercept = (_request) => undefined) {
  const objects = new Map<string, Buffer>()
  const requests = []
  const serve = ({ method, url, headers, body }) => {
    if (method === 'PUT') objects.set(url, body)
    if (method === 'DELETE') objects.delete(url)
    if (method !== 'GET') return {}
    if (!objects.has(url)) return refusal(404, 'NoSuchKey')
    if (headers.range === undefined) return { body: objects.get(url) }
    const [first, last] = headers.range.match(/\d+/g).map(Number)
    return { status: 206, body: objects.get(url).subarray(first, last + 1) }
  }
  const server = createServer(async (incoming, response) => {
    const { method, url, headers } = incoming
    const keyId = /Credential=(\w+)/.exec(headers.authorization)?.[1]
    const request = { method, url, headers, keyId, body: await buffer(incoming) }
    requests.push(request)
    const reply = intercept(request) ?? serve(request)
    response.writeHead(reply.status ?? 200, { etag: '"1"', ...reply.headers }).end(reply.body)
  })
  const port = await freePort()
  await new Promise((resolve) => server.listen(port, '127.0.0.1', resolve))

  const options = {
    url: 's3://lake/p',
    endpoint: `http://127.0.0.1:${port}`,
    region: 'us-east-1',
    keys: KEYS,
  }
  const clock = createNodeClock()
  const impatient = { ...clock, schedule: (_, callback) => clock.schedule(0, callback) }
  return {
    objects,
    requests,
    options,
    /** The store retries without a delay. */
    open: (changes = {}) => nodeObjectStores(impatient).open({ ...options, ...changes }),
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
}
