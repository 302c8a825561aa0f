/** Starts services in the test's process or as child processes, and calls them. */

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { silentLog } from '../../src/runtime/log.ts'
import { ServiceConfig } from '../../src/services/common/config.ts'
import { nodeServiceWorld } from '../../src/services/common/world.ts'

const SLUICE = resolve(import.meta.dirname, '../../bin/sluice.js')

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

/** Runs the built CLI. `line` resolves to the first line of output that matches, and rejects if the process exits first. */
export function spawnSluice(words: readonly string[], environment = {}, program = SLUICE) {
  const child = spawn(process.execPath, [program, ...words], { env: { ...process.env, ...environment } })
  const lines: string[] = []
  let errors = ''
  const output = createInterface({ input: child.stdout }).on('line', (line) => lines.push(line))
  child.stderr.on('data', (chunk) => {
    errors += chunk
  })
  const exited = once(child, 'close').then(([code]) => ({ code, errors }))
  return {
    child,
    exited,
    async line(pattern: RegExp) {
      for (;;) {
        const match = lines.map((line) => pattern.exec(line)).find(Boolean)
        if (match) return match
        if (!Array.isArray(await Promise.race([once(output, 'line'), exited])))
          throw new Error(`sluice exited: ${errors}`)
      }
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await exited
    },
  }
}

export async function spawnService(name: string, bootstrap: readonly string[], ...words: string[]) {
  const running = spawnSluice([
    name,
    'start',
    '--bootstrap',
    bootstrap.join(),
    '--listen',
    '127.0.0.1:0',
    ...words,
  ])
  const [, address] = await running.line(/^listening on (.+)/)
  return { ...running, url: `http://${address}` }
}
