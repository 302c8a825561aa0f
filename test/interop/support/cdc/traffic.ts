/** Records what PostgreSQL sends to the connector, and plays it back in place of a server. Each connector has its own user. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib'
import pg from 'pg'

const FILE = join(import.meta.dirname, 'recording.json.br')
const { prototype } = pg.Client

export const saveRecording = (recording) => writeFileSync(FILE, brotliCompressSync(JSON.stringify(recording)))
export const loadRecording = () => JSON.parse(String(brotliDecompressSync(readFileSync(FILE))))

/** Returns the traffic by user, which grows from now on: the results of each statement in order, and the stream's messages. */
export function recordTraffic(users: string[]) {
  const traffic = Object.fromEntries(users.map((user) => [user, { results: {}, messages: [] }]))
  const { query } = prototype
  prototype.query = async function (request) {
    const { results = {}, messages = [] } = traffic[this.user] ?? {}
    const text = request.text ?? request
    if (text.startsWith('START_REPLICATION'))
      this.connection.on('copyData', ({ chunk }) => messages.push(chunk.toString('base64')))

    const result = await query.call(this, request)
    const { fields, rows } = [result].flat().at(-1)
    results[text] = [...(results[text] ?? []), { fields: fields.map(({ name }) => ({ name })), rows }]
    return result
  }
  return traffic
}

/**
 * Returns the methods for `pg.Client.prototype`. A statement's last result repeats. `onStatus` receives what a connector reports
 * to the server.
 */
export function playTraffic(traffic, onStatus = (_user: string, _message: Buffer) => {}) {
  const remaining = structuredClone(traffic)
  return {
    async connect() {},
    async end() {},
    async query(request) {
      const { results, messages } = remaining[this.user]
      const text = request.text ?? request
      if (text.startsWith('START_REPLICATION')) {
        this.connection.sendCopyFromChunk = (message) => onStatus(this.user, message)
        for (const message of messages)
          this.connection.emit('copyData', { chunk: Buffer.from(message, 'base64') })
        return await new Promise(() => {})
      }
      if (!results[text])
        throw new Error(`Run npm run interop -- cdc --record, because the recording lacks: ${text}`)
      return results[text].length > 1 ? results[text].shift() : results[text][0]
    },
  }
}
