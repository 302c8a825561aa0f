/** SQL servers in virtual time. */
import { join } from 'node:path'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { sqlService } from '../../../src/services/sql/sql.ts'
import { conforming } from '../openapi.ts'
import { startVirtual } from '../virtual.ts'
import { statementsOver } from './api.ts'

export const stream = (name, columns, more = '') =>
  `CREATE STREAM ${name} (${columns}) WITH (KAFKA_TOPIC='${name}', PARTITIONS=1, VALUE_FORMAT='JSON'${more});`

export async function startSqlCluster(options = {}) {
  const virtual = await startVirtual(options)
  const directory = temporaryDirectory('sluice-sql-')
  const client = virtual.client()
  const producer = client.producer()
  let count = 0

  /** Sends a request whose response is streamed. `text` is what has arrived. */
  const open = async (url, body, headers = {}) => {
    const stop = new AbortController()
    const request = {
      url,
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
      signal: stop.signal,
    }
    const response = await virtual.run(virtual.world.http.open(request))
    const result = { text: '', hasEnded: false, leave: () => stop.abort() }
    void (async () => {
      for await (const chunk of response.body) result.text += chunk
      result.hasEnded = true
    })().catch((error) => Object.assign(result, { error }))
    return result
  }

  return {
    virtual,
    client,
    directory: directory.path,
    send: (topic, records) => virtual.run(producer.send(topic, records)),
    topicsWith: async (part: string) =>
      (await virtual.run(client.admin.listTopics({ includeInternal: true }))).filter((name) =>
        name.includes(part),
      ),
    async start(configs = {}, host?: string) {
      const defaults = {
        'ksql.streams.default.dsl.store': 'in_memory',
        'ksql.streams.state.dir': join(directory.path, `state-${++count}`),
      }
      const server = await virtual.start(sqlService.start, { ...defaults, ...configs }, host)
      return {
        ...server,
        ...statementsOver(conforming(server.call)),
        unchecked: server.call,
        open: (path, ...rest) => open(server.url + path, ...rest),
      }
    },
    async [Symbol.asyncDispose]() {
      await virtual[Symbol.asyncDispose]()
      directory.remove()
    },
  }
}
