/** Records what a server sends to the connector, and plays it back without the server. */
import { mysqlDialect } from '../../../../src/services/connect/connectors/jdbc/database/mysql.ts'

/** The responses to each call, in order. It can be stored as JSON. */
export type Tape = Record<string, unknown[]>

const COM_BINLOG_DUMP = 0x12

const encode = (value) =>
  JSON.parse(JSON.stringify(value ?? null), (_, one) =>
    one?.type === 'Buffer' ? { base64: Buffer.from(one.data).toString('base64') } : one,
  )
const decode = (value) =>
  JSON.parse(JSON.stringify(value), (_, one) =>
    one?.base64 === undefined ? one : Buffer.from(one.base64, 'base64'),
  )

/** The dump request holds the reader's id, which differs between runs. With the id 0, it only identifies a file. */
function callOf(method: string, parameters): string {
  if (method !== 'readBinlog') return JSON.stringify([method, ...parameters]).replace(/(\\n| )+/g, ' ')
  const [request] = parameters
  return request[0] === COM_BINLOG_DUMP && request.readUInt32LE(7) === 0 ? 'identifyFile' : method
}

/** `open` returns the function that responds to the calls of a new session. */
export function intercept(open): Disposable {
  const { connect } = mysqlDialect
  mysqlDialect.connect = async (...login) => {
    const respond = await open(() => connect(...login))
    const methods = ['query', 'openCursor', 'fetch', 'readBinlog']
    return Object.fromEntries(methods.map((name) => [name, (...parameters) => respond(name, parameters)]))
  }
  return { [Symbol.dispose]: () => void Object.assign(mysqlDialect, { connect }) }
}

export function record(tape: Tape): Disposable {
  return intercept(async (connect) => {
    const session = await connect()
    return async (method, parameters) => {
      const response = await session[method](...parameters)
      const call = callOf(method, parameters)
      tape[call] = [...(tape[call] ?? []), encode(response)]
      return response
    }
  })
}

/** A query keeps its last response. The binlog stays silent after its end. */
export function play(tape: Tape): Disposable {
  const left = structuredClone(tape)
  return intercept(async () => async (method, parameters) => {
    const call = callOf(method, parameters)
    const responses = left[call]
    if (responses === undefined)
      throw new Error(`The tape lacks ${call}. Run: npm run interop -- cdc-mysql --record`)
    if (responses.length === 0) return await new Promise(() => {})
    return decode(method === 'readBinlog' || responses.length > 1 ? responses.shift() : responses[0])
  })
}
