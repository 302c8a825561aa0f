/** The flags that name a Connect worker, and the client for them. */

import type { Command } from 'commander'
import { ConnectClient, type ConnectError, parseServerUrl } from '../../admin-tools/connect-client.ts'
import type { HttpRequest } from '../../runtime/http-client.ts'
import type { CliContext } from '../context.ts'
import type { ConnectionFlags } from '../profile.ts'
import { defaultServiceUrl, type LoginScope, serviceLogin } from '../service-login.ts'

export interface ConnectFlags extends ConnectionFlags {
  readonly connect?: string
  readonly connectCa?: string
}

/** Takes and returns JSON as text, because offsets have integers that a double would round. */
export type CallConnect = (method: HttpRequest['method'], path: string, body?: string) => Promise<string>

const CONNECT_DEFAULT = 'http://127.0.0.1:8083'
/** Longer than a worker waits for its leader. */
const TIMEOUT_MS = 90_000

export function withConnectFlags(command: Command): Command {
  return command
    .option(
      '--connect <url>',
      `any worker, with USER:PASSWORD@ if needed (default: $SLUICE_CONNECT, the profile's, or ${CONNECT_DEFAULT})`,
    )
    .option('--connect-ca <file>', "PEM file with the authority of the worker's certificate")
}

export async function connectOf(
  context: CliContext,
  flags: ConnectFlags,
  scope: LoginScope = 'named',
): Promise<CallConnect> {
  const { terminal, world } = context
  const { http, readFile } = world
  if (!http) throw new Error('HTTP is not available in a simulation')

  const { SLUICE_CONNECT, SLUICE_CONNECT_TOKEN: token } = terminal.environment
  const url =
    flags.connect ??
    (SLUICE_CONNECT || (await defaultServiceUrl(context, flags, 'connect', CONNECT_DEFAULT, scope)))
  const address = parseServerUrl(url)
  if (address === null) throw new Error(`--connect: expected a URL such as ${CONNECT_DEFAULT}`)
  const profile = await serviceLogin(context, flags, url, scope)
  const ca = flags.connectCa === undefined ? profile.ca : readFile?.(flags.connectCa)
  if (ca === null) throw new Error(`cannot read ${flags.connectCa}: no such file`)

  const authorization = token ? `Bearer ${token}` : address.authorization
  const client = new ConnectClient(profile.login?.wrap(http) ?? http, {
    ...address,
    authorization,
    tls: ca ? { ca: ca.toString() } : undefined,
  })
  return (method, path, body) =>
    client.call(method, path, body, TIMEOUT_MS).catch((error: ConnectError) => {
      if (error.status !== null) throw error
      throw new Error(
        `cannot reach Connect at ${client.origin}: ${error.message}. Run sluice connect start, or pass --connect`,
        { cause: error },
      )
    })
}
