/** Calls a console as its pages do. */

import { linesOf } from '../../../src/services/console/web/lib/lines.ts'
import { conforming } from '../openapi.ts'
import { httpClient } from '../support.ts'

/** `path` is that of a cluster. */
export async function consoleClient(url: string, path = '') {
  const headers = { 'content-type': 'application/json' }
  const call = conforming(httpClient(url, headers))
  headers['x-csrf-token'] = (await call(`GET ${path}/api/session`)).body.csrfToken
  const get = (name: string, input = {}) => call(`GET ${path}/api/${name}?${new URLSearchParams(input)}`)
  const post = (name: string, input = {}) => call(`POST ${path}/api/${name}`, input)
  /** Resolves when the response has started. */
  async function stream(input: object) {
    const abort = new AbortController()
    const response = await fetch(`${url}${path}/api/records/scan`, {
      method: 'POST',
      headers,
      body: JSON.stringify(input),
      signal: abort.signal,
    })
    const lines = linesOf(response.body)
    return {
      // Node.js cancels a body that is not being read yet when its response is collected.
      response,
      status: response.status,
      next: async () => JSON.parse((await lines.next()).value ?? 'null'),
      [Symbol.dispose]: () => abort.abort(),
    }
  }
  return {
    call,
    headers,
    get,
    post,
    stream,
    async logIn(username: string, password: string, mechanism = 'scram-sha-512') {
      const response = await post('login', { mechanism, username, password })
      if (response.status === 200)
        Object.assign(headers, {
          cookie: response.headers.get('set-cookie').split(';')[0],
          'x-csrf-token': response.body.csrfToken,
        })
      return response
    },
    /** The final state of a scan, or its `message` if it failed. */
    async scan(input: object) {
      using events = await stream({ from: 'oldest', ...input })
      let result = {}
      for (let event = await events.next(); event !== null; event = await events.next())
        result = { ...result, ...event }
      return result
    },
    async scanCount() {
      return Number(/^sluice_console_scans (\d+)/m.exec((await call('GET /metrics')).text)[1])
    },
  }
}

export const textsOf = ({ records }) => records.map(({ value }) => value?.text ?? null)
