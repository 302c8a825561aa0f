/** Calls the REST API of a Connect worker, whether Sluice's or Kafka's. */
import type { Command } from 'commander'
import type { HttpRequest } from '../../runtime/http-client.ts'
import type { CliContext } from '../context.ts'

export interface ConnectFlags {
  readonly connect?: string
  readonly connectCa?: string
}

/** Takes and returns JSON as text, because offsets have integers that a double would round. */
export type CallConnect = (method: HttpRequest['method'], path: string, body?: string) => Promise<string>

const CONNECT_DEFAULT = 'http://127.0.0.1:8083'
/** Longer than a worker waits for its leader. */
const TIMEOUT_MS = 90_000
const RESPONSE_BYTES_MAX = 100_000_000

export function withConnectFlags(command: Command): Command {
  return command
    .option(
      '--connect <url>',
      `any worker, with USER:PASSWORD@ if needed (default: $SLUICE_CONNECT or ${CONNECT_DEFAULT})`,
    )
    .option('--connect-ca <file>', "PEM file with the authority of the worker's certificate")
}

function messageIn(body: string): string | undefined {
  try {
    return JSON.parse(body).message
  } catch {
    return undefined
  }
}

export function connectOf({ terminal, world }: CliContext, flags: ConnectFlags): CallConnect {
  const { http, readFile } = world
  if (!http) throw new Error('HTTP is not available in a simulation')
  const { SLUICE_CONNECT, SLUICE_CONNECT_TOKEN: token } = terminal.environment
  const address = flags.connect ?? (SLUICE_CONNECT || CONNECT_DEFAULT)
  if (!/^https?:\/\//.test(address) || !URL.canParse(address))
    throw new Error(`--connect: expected a URL such as ${CONNECT_DEFAULT}`)
  const { origin, pathname, username, password } = new URL(address)
  const login = Buffer.from(decodeURIComponent(`${username}:${password}`)).toString('base64')
  const authorization = token ? `Bearer ${token}` : username && `Basic ${login}`
  const ca = flags.connectCa === undefined ? undefined : readFile?.(flags.connectCa)
  if (ca === null) throw new Error(`cannot read ${flags.connectCa}: no such file`)
  return async (method, path, body) => {
    const response = await http
      .request({
        url: origin + pathname.replace(/\/$/, '') + path,
        method,
        headers: { 'content-type': 'application/json', ...(authorization && { authorization }) },
        ...(body !== undefined && { body }),
        ...(ca && { tls: { ca: ca.toString() } }),
        timeoutMs: TIMEOUT_MS,
        responseBytesMax: RESPONSE_BYTES_MAX,
      })
      .catch((error: Error) => {
        throw new Error(
          `cannot reach Connect at ${origin}: ${error.message}. Run sluice connect start, or pass --connect`,
        )
      })
    if (response.status >= 300)
      throw new Error(messageIn(response.body) ?? `${origin} responded with status ${response.status}`)
    return response.body
  }
}
