/** Starts services in the test's process or as child processes, and calls them. */

import { silentLog } from '../../src/runtime/log.ts'
import { ServiceConfig } from '../../src/services/common/config.ts'
import { nodeServiceWorld } from '../../src/services/common/world.ts'
import { spawnSluice } from '../support/sluice.ts'

/** The argument of `startRegistry` and the other services, for a cluster from `startCluster`. It listens on a free port. */
export function serviceContext(cluster, configs = {}, log = silentLog) {
  const { brokers, ssl, sasl } = cluster.clientOptions()
  const entries = Object.entries({ listeners: 'http://127.0.0.1:0', ...configs })
  const config = new ServiceConfig(entries.map(([name, value]) => [name, String(value)]))
  return { config, log, world: nodeServiceWorld, connection: { bootstrap: brokers, ssl, sasl } }
}

/** Returns a function that takes a request such as `GET /subjects`. A body that is not a string is sent as JSON. */
export function httpClient(url: string, defaultHeaders = {}, send = fetch) {
  return async (request: string, body?: unknown, headers = {}) => {
    const [method, path] = request.split(' ')
    const response = await send(url + path, {
      method,
      headers: { 'content-type': 'application/json', ...defaultHeaders, ...headers },
      body:
        body === undefined || typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body),
    })
    const text = await response.text()
    const isJson = response.headers.get('content-type')?.includes('json') && /^[[{"\d]/.test(text)
    return {
      status: response.status,
      headers: response.headers,
      text,
      body: isJson ? JSON.parse(text) : text,
    }
  }
}

export const basic = (username: string, password: string) => ({
  authorization: `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`,
})

export async function spawnService(name: string, bootstrap: readonly string[], ...words: string[]) {
  const start = [name, 'start', '--bootstrap', bootstrap.join(), '--listen', '127.0.0.1:0']
  const running = spawnSluice([...start, ...words])
  const [, address] = await running.line(/^listening on (.+)/)
  return { ...running, url: `http://${address}` }
}
