/** Parses and formats `[NAME://]HOST:PORT`, the syntax of `listeners` and related configs. */

import { splitAddress } from '../../common/address.ts'
import { staticDefault } from '../../coordination/configs/supported-configs.ts'
import { configList } from './config-list.ts'

export interface Address {
  /** Empty for all interfaces. */
  readonly host: string
  readonly port: number
}

export interface Endpoint extends Address {
  readonly name: string
}

export type Parsed<T> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly message: string }

const ENDPOINT = /^(?:([\w.-]+):\/\/)?(.*)$/s

const parsedDefault = parseEndpoint(staticDefault('listeners'))
if (!parsedDefault.ok) throw new Error(parsedDefault.message)
export const DEFAULT_LISTENER: Endpoint = parsedDefault.value

/** One endpoint; a missing name means PLAINTEXT. */
export function parseEndpoint(text: string): Parsed<Endpoint> {
  const [, name = 'PLAINTEXT', rest = ''] = ENDPOINT.exec(text.trim()) ?? []
  const address = splitAddress(rest)
  if (address === null)
    return {
      ok: false,
      message: `"${text}" is not an endpoint; write NAME://HOST:PORT, HOST:PORT or [IPV6]:PORT`,
    }
  return { ok: true, value: { name: name.toUpperCase(), ...address } }
}

/** A comma-separated list of endpoints. */
export function parseEndpoints(text: string): Parsed<Endpoint[]> {
  const endpoints: Endpoint[] = []
  for (const part of configList(text)) {
    const parsed = parseEndpoint(part)
    if (!parsed.ok) return parsed
    if (
      endpoints.some(
        (endpoint) =>
          endpoint.name === parsed.value.name &&
          endpoint.port === parsed.value.port &&
          endpoint.host === parsed.value.host,
      )
    )
      return { ok: false, message: `${part} is listed twice` }
    endpoints.push(parsed.value)
  }
  return { ok: true, value: endpoints }
}

/** The endpoints in the config `name`. Empty if it is unset or malformed; the latter is added to `problems`. */
export function endpointsOf(
  statics: ReadonlyMap<string, string>,
  name: string,
  problems: string[],
): Endpoint[] {
  const parsed = parseEndpoints(statics.get(name) ?? '')
  if (parsed.ok) return parsed.value
  problems.push(`${name}: ${parsed.message}`)
  return []
}

export function isWildcardHost(host: string): boolean {
  return host === '' || host === '0.0.0.0' || host === '::'
}
