/** The default `socketFactory`. */
import { connect, isIP, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'

export type TlsOptions = ConnectionOptions

export interface ISocketFactoryArgs {
  host: string
  port: number
  /** The `ssl` option as it was given, so it may also be a boolean or null. */
  ssl: TlsOptions
  onConnect: () => void
}

export type ISocketFactory = (args: ISocketFactoryArgs) => Socket

const KEEP_ALIVE_MS = 60_000

export function openSocket({ host, port, ssl, onConnect }: ISocketFactoryArgs): Socket {
  // SNI must not name an IP address (RFC 6066).
  const sni = isIP(host) === 0 ? { servername: host } : {}
  const socket = ssl
    ? connectTls({ host, port, ...sni, ...ssl }, onConnect)
    : connect({ host, port }, onConnect)
  return socket.setKeepAlive(true, KEEP_ALIVE_MS)
}
