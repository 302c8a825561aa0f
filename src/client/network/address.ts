/** The address of a broker. */
import { ClientError } from '../client-error.ts'

export interface Address {
  readonly host: string
  readonly port: number
}

const DEFAULT_PORT = 9092

/** Accepts `host`, `host:port` and `[IPv6]:port`. */
export function parseAddress(text: string): Address {
  const match = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d+))?$/.exec(text.trim())
  if (match === null) throw new ClientError('UNSUPPORTED', `"${text}" is not host:port`, false)
  return { host: match[1] ?? match[2] ?? '', port: Number(match[3] ?? DEFAULT_PORT) }
}
