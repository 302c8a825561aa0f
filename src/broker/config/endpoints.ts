/** Parses and formats `[NAME://]HOST:PORT`, the syntax of `listeners` and related configs. */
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

const ENDPOINT = /^(?:([A-Za-z0-9_.-]+):\/\/)?(?:\[([0-9a-fA-F:.%]+)\]|([^:[\]/]*)):(\d{1,5})$/

export const DEFAULT_LISTENER: Endpoint = { name: 'PLAINTEXT', host: '127.0.0.1', port: 9092 }

/** One endpoint; a missing name means PLAINTEXT. */
export function parseEndpoint(text: string): Parsed<Endpoint> {
  const match = ENDPOINT.exec(text.trim())
  const port = Number(match?.[4])
  if (match === null || port > 65_535)
    return {
      ok: false,
      message: `"${text}" is not an endpoint; write NAME://HOST:PORT, HOST:PORT or [IPV6]:PORT`,
    }
  return {
    ok: true,
    value: {
      name: (match[1] ?? DEFAULT_LISTENER.name).toUpperCase(),
      host: match[2] ?? match[3] ?? '',
      port,
    },
  }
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
